/* watch: prints changes as they happen and survives lost connections.
 *
 * next_rev advances with each message. After a lost connection a new stream begins there, at the
 * next endpoint, so that no change is missing or printed twice. When the store has compacted this
 * revision, changes are lost: watch reports it and ends. */
#include "commands.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "alloc.h"
#include "backoff.h"
#include "denial.h"
#include "file.h"
#include "keys_commands.h"
#include "table.h"

static const struct backoff reconnect = {.min_ms = 100, .max_ms = 5000};
/* The kernel takes no longer environment string (MAX_ARG_STRLEN). */
enum { ENVIRONMENT_BYTES_MAX = 128 * 1024 };

struct watch {
    struct cli *cli;
    json_t *request;      /* owned; {"create_request":…} */
    char *const *command; /* borrowed; NULL = print */
    int64_t next_rev;     /* what a new stream begins with; 0 = after now */
};

static void set_variable(const char *name, struct bytes value)
{
    _cleanup_free_ char *text = NULL;

    /* The command reads a value unfit for the environment from its standard input. */
    if (value.len >= ENVIRONMENT_BYTES_MAX - 64 || memchr(value.data, 0, value.len) != NULL) {
        (void)unsetenv(name);
        return;
    }
    text = xstrndup((const char *)value.data, value.len);
    (void)setenv(name, text, 1);
}

_noreturn_ static void exec_child(
    char *const *command, struct bytes key, struct bytes value, const char *type, int64_t rev)
{
    _cleanup_free_ char *rev_text = xasprintf("%" PRId64, rev);
    int fd = file_in_memory(value);

    set_variable("DECREE_WATCH_KEY", key);
    set_variable("DECREE_WATCH_VALUE", value);
    (void)setenv("DECREE_WATCH_EVENT_TYPE", type, 1);
    (void)setenv("DECREE_WATCH_REVISION", rev_text, 1);
    if (fd >= 0 && dup2(fd, STDIN_FILENO) >= 0) {
        cmd_exec(command);
    }
    (void)fprintf(stderr, "decree: %s: %s\n", command[0], strerror(errno));
    _exit(EXIT_CANNOT_RUN);
}

/* Runs the command for an event and waits for its end: events keep their order. */
static void exec_event(
    struct watch *w, struct bytes key, struct bytes value, const char *type, int64_t rev)
{
    int status;
    pid_t pid;

    (void)fflush(stdout);
    pid = fork();
    if (pid == 0) {
        exec_child(w->command, key, value, type, rev);
    }
    if (pid < 0) {
        (void)fprintf(stderr, "decree: cannot start %s: %s\n", w->command[0], strerror(errno));
        return;
    }
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    if (rpc_pause(w->cli->rpc, 0) != 0) {
        return; /* Ctrl-C ends the command too */
    }
    if (WIFSIGNALED(status)) {
        (void)fprintf(
            stderr, "decree: %s was ended by signal %d\n", w->command[0], WTERMSIG(status));
    } else if (WEXITSTATUS(status) != 0) {
        (void)fprintf(stderr, "decree: %s ended with %d\n", w->command[0], WEXITSTATUS(status));
    }
}

static void show_event(struct watch *w, const json_t *event)
{
    const json_t *kv = json_object_get(event, "kv");
    const json_t *prev = json_object_get(event, "prev_kv");
    bool deleted = strcmp(v3_text(event, "type"), "DELETE") == 0;
    const char *type = deleted ? "DELETE" : "PUT";

    if (w->command != NULL) {
        _cleanup_free_ char *key_memory = NULL, *value_memory = NULL;

        exec_event(w, v3_bytes(kv, "key", &key_memory), v3_bytes(kv, "value", &value_memory), type,
            v3_int(kv, "mod_revision"));
        return;
    }
    (void)printf("%s\n", type);
    if (prev != NULL) {
        kv_print_pair(w->cli, prev);
    }
    kv_print_pair(w->cli, kv);
}

/* Prints one response and advances next_rev. Returns 0, or V3_REFUSED when the watch is over. */
static int take_response(struct watch *w, const json_t *response, struct err *reterr)
{
    int64_t header_rev = v3_revision(response);
    int64_t compacted = v3_int(response, "compact_revision");
    const json_t *events = json_object_get(response, "events");

    if (v3_bool(response, "canceled")) {
        const char *reason = v3_text(response, "cancel_reason");
        _cleanup_free_ char *shown = rpc_plain_error(reason);

        if (compacted != 0) {
            return err_set(reterr, V3_REFUSED,
                "changes before revision %" PRId64
                " have been compacted away; read the keys again, "
                "then watch with --rev %" PRId64,
                compacted, compacted);
        }
        (void)err_set(reterr, V3_REFUSED, "the server ended the watch%s%s",
            reason[0] != 0 ? ": " : "", shown);
        reterr->cause = v3_error_code(reason);
        return V3_REFUSED;
    }
    if (w->cli->format == OUTPUT_JSON && w->command == NULL && json_array_size(events) > 0) {
        cmd_print_json(response);
    } else {
        v3_for_each (event, events) {
            show_event(w, event);
        }
    }
    (void)fflush(stdout);
    if (json_array_size(events) > 0) {
        const json_t *last = json_array_get(events, json_array_size(events) - 1);

        w->next_rev = v3_int(json_object_get(last, "kv"), "mod_revision") + 1;
    } else if (v3_bool(response, "created")) {
        /* Without --rev the watch begins after this revision; with --rev, next_rev is set already.
         */
        w->next_rev = w->next_rev != 0 ? w->next_rev : header_rev + 1;
    } else {
        w->next_rev = MAX(w->next_rev, header_rev + 1);
    }
    return 0;
}

/* Follows one stream to its end. */
static int follow(struct watch *w, struct rpc_stream *s, struct err *reterr)
{
    for (;;) {
        json_t *response = NULL;
        int r = rpc_stream_next(s, -1, &response, reterr);

        if (r == 0) {
            r = take_response(w, response, reterr);
            json_decref(response);
        }
        if (r != 0 || ferror(stdout)) {
            return r != 0 ? r : RPC_INTERRUPTED; /* nobody reads any more */
        }
    }
}

static int open_stream(struct watch *w, struct rpc_stream **ret, struct err *reterr)
{
    if (w->next_rev != 0) {
        json_object_set_new(json_object_get(w->request, "create_request"), "start_revision",
            v3_from_int(w->next_rev));
    }
    return rpc_stream_open(w->cli->rpc, "/watch", json_incref(w->request), ret, reterr);
}

/* Watches until the server refuses or the user interrupts. The first connection must succeed, so
 * that a wrong address is reported at once. Later connections are tried again and again. */
static int watch_run(struct watch *w, struct err *reterr)
{
    struct rpc_stream *s;
    int r = open_stream(w, &s, reterr);

    while (r == 0) {
        unsigned failures = 0;

        r = follow(w, s, reterr);
        rpc_stream_free(s);
        if (r != V3_ENDED) {
            return r;
        }
        text_printf(stderr, "decree: lost %s; resuming at revision %" PRId64 "\n", reterr->text,
            w->next_rev);
        do {
            r = rpc_pause(w->cli->rpc, (int)backoff_ms(&reconnect, ++failures));
            r = r != 0 ? r : open_stream(w, &s, reterr);
        } while (r == V3_UNREACHABLE);
    }
    return r;
}

static int run_watch(struct cli *cli, const struct args *args)
{
    struct watch w = {.cli = cli, .command = args->rest};
    json_auto_t *create = json_object();
    _cleanup_err_ struct err e = {0};
    int r = kv_set_range(create, args, &e);

    r = r != 0 ? r : args_int64(args, FLAG_START_REV, &w.next_rev, &e);
    if (r == 0 && args->rest != NULL && args->n_rest == 0) {
        r = err_set(&e, -EINVAL, "there is no command behind --");
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    w.request = json_pack("{s:O}", "create_request", create);
    rpc_catch_interrupts(cli->rpc);
    r = watch_run(&w, &e);
    json_decref(w.request);
    return r == RPC_INTERRUPTED ? EXIT_DONE
                                : cmd_fail(denial_advise_range(cli, r, args, false, &e), &e);
}

const struct command cmd_watch = {
    .name = "watch",
    .usage = "KEY [RANGE_END] [-- COMMAND [ARG…]]",
    .summary = "show changes as they happen",
    .details = "For each change the lines PUT or DELETE, key, value. A lost connection is opened\n"
               "again and goes on with the next revision. Ctrl-C ends it with exit code 0.\n"
               "\n"
               "With -- the command is run for each change instead, one after the other and\n"
               "without a shell, with DECREE_WATCH_KEY, DECREE_WATCH_VALUE,\n"
               "DECREE_WATCH_EVENT_TYPE (PUT or DELETE) and DECREE_WATCH_REVISION set. Its\n"
               "standard input is the value, byte for byte; a value that an environment variable\n"
               "cannot hold (longer than 128 KiB, or with a zero byte) is there only.\n",
    .flags = {FLAG(PREFIX), FLAG(FROM_KEY), FLAG(START_REV), FLAG(PREV_KV)},
    .traits = COMMAND_TAKES_REST | COMMAND_KEY_OPTIONAL,
    .run = run_watch,
};
