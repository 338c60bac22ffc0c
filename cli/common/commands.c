/* Functions for several commands. */
#include "commands.h"

#include <errno.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>

#include "alloc.h"
#include "file.h"
#include "hint.h"
#include "release.h"
#include "table.h"

/* What to do when the store asks for a user. */
static const char *login_advice(int cause)
{
    return cause == DECREE_EUSER_EMPTY || cause == DECREE_EINVALID_TOKEN
        ? ": log in with decree login NAME, or add --user NAME"
        : "";
}

static bool has_failed, was_denied;

bool cmd_was_denied(void)
{
    return was_denied;
}

bool cmd_has_failed(void)
{
    return has_failed;
}

int cmd_fail(int outcome, const struct err *e)
{
    _cleanup_free_ char *text = hint_quote_arguments(e->text != NULL ? e->text : "failed");

    has_failed = true;
    was_denied = e->cause == DECREE_EPERMISSION_DENIED;
    (void)fflush(stdout);
    hint_printf(stderr, "decree: %s%s\n", text, login_advice(e->cause));
    switch (outcome) {
    case CMD_SAID_NO:
        return EXIT_SAID_NO;
    case V3_UNREACHABLE:
    case V3_ENDED:
        return EXIT_UNREACHABLE;
    case V3_REFUSED:
        return EXIT_REFUSED;
    case -EINVAL:
    case DECREE_EINVALID_CONFIG:
    case -EFBIG:
        return EXIT_USAGE;
    default:
        return EXIT_INTERNAL;
    }
}

bool cmd_read_yes(void)
{
    char answer[64];

    if (fgets(answer, sizeof(answer), stdin) == NULL) {
        return false;
    }
    return strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
}

int cmd_read_input(const char *path, struct strbuf *ret, struct err *reterr)
{
    bool is_file = strcmp(path, "-") != 0;
    struct stat st;

    if ((is_file ? stat(path, &st) : fstat(STDIN_FILENO, &st)) == 0 &&
        st.st_size > INPUT_BYTES_MAX) {
        return err_set(reterr, -EINVAL, "%s is longer than %d MiB",
            is_file ? path : "standard input", INPUT_BYTES_MAX >> 20);
    }
    if (is_file) {
        return file_read(path, INPUT_BYTES_MAX, ret, reterr) < 0 ? -EINVAL : 0;
    }
    if (isatty(STDIN_FILENO) == 1) {
        (void)fprintf(stderr, "decree: type the value, and end it with Ctrl-D in a new line\n");
    }
    /* Through stdio: after a line with a password, its buffer holds the next bytes. */
    while (feof(stdin) == 0) {
        uint8_t *room = strbuf_reserve(ret, BUFSIZ);

        ret->len += fread(room, 1, BUFSIZ, stdin);
        if (ferror(stdin) != 0) {
            return err_set(reterr, -EINVAL, "cannot read standard input: %s", strerror(errno));
        }
        if (ret->len > INPUT_BYTES_MAX) {
            return err_set(
                reterr, -EINVAL, "standard input is longer than %d MiB", INPUT_BYTES_MAX >> 20);
        }
    }
    return 0;
}

int cmd_call(
    struct cli *cli, enum v3_kind kind, const char *path, json_t *request_consume, json_t **ret)
{
    _cleanup_err_ struct err e = {0};
    int r = rpc_call(cli->rpc, kind, path, request_consume, ret, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(*ret);
    }
    return 0;
}

int cmd_call_print(struct cli *cli, enum v3_kind kind, const char *path, json_t *request_consume,
    void (*print)(const struct cli *cli, const json_t *reply))
{
    json_auto_t *reply = NULL;
    int r = cmd_call(cli, kind, path, request_consume, &reply);

    if (r == 0 && cli->format != OUTPUT_JSON) {
        print(cli, reply);
    }
    return r;
}

int cmd_run(const struct command *command, struct cli *cli, const struct args *args)
{
    const struct command_call *call = &command->call;
    json_auto_t *reply = NULL, *request = json_object();
    int r;

    if (command->run != NULL) {
        return command->run(cli, args);
    }
    for (int i = 0; i < args->n_words; i++) {
        if (json_object_set_new(request, call->fields[i], json_string(args->words[i])) < 0) {
            json_decref(TAKE_PTR(request)); /* rpc_call explains it */
        }
    }
    r = cmd_call(cli, call->kind, call->path, TAKE_PTR(request), &reply);
    if (r != 0 || cli->format == OUTPUT_JSON) {
        return r;
    }
    for (const char *p = call->says; p != NULL && *p != '\0'; p++) {
        if (*p == '$') {
            (void)fputs(args->words[*++p - '1'], stdout);
        } else {
            (void)putchar(*p);
        }
    }
    if (call->print != NULL) {
        call->print(cli, reply);
    }
    return EXIT_DONE;
}

int cmd_say(const struct cli *cli, json_t *value_consume, const char *fmt, ...)
{
    va_list ap;

    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(value_consume);
    } else {
        _cleanup_strbuf_ struct strbuf text = {0};
        _cleanup_free_ char *whole = NULL;

        va_start(ap, fmt);
        strbuf_vprintf(&text, fmt, ap);
        va_end(ap);
        whole = hint_complete(strbuf_cstr(&text));
        (void)fputs(whole, stdout);
    }
    json_decref(value_consume);
    return EXIT_DONE;
}

int cmd_change(struct cli *cli, const char *path, json_t *request_consume, const char *fmt, ...)
{
    json_auto_t *reply = NULL;
    int r = cmd_call(cli, V3_WRITE, path, request_consume, &reply);
    va_list ap;

    if (r == 0 && cli->format != OUTPUT_JSON) {
        va_start(ap, fmt);
        (void)vprintf(fmt, ap);
        va_end(ap);
    }
    return r;
}

void cmd_become(const char *name, const char *first, const char *second, char *const *words, int n)
{
    char *program = program_path(name);
    char **argv = xcalloc((size_t)n + 4, sizeof(*argv));
    int at = 0;

    argv[at++] = program;
    argv[at++] = xstrdup(first);
    if (second != NULL) {
        argv[at++] = xstrdup(second);
    }
    for (int i = 0; i < n; i++) {
        argv[at++] = words[i];
    }
    (void)execvp(program, argv);
    (void)fprintf(stderr, "decree: cannot run %s: %s; is it installed on this host?\n", program,
        strerror(errno));
    _exit(EXIT_INTERNAL);
}

int cmd_try_exec(char *const *argv)
{
    sigset_t none;
    int error;

    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)signal(SIGPIPE, SIG_DFL); /* log_open ignores it */
    (void)execvp(argv[0], argv);
    error = errno;
    (void)fprintf(stderr, "decree: cannot run %s: %s\n", argv[0], strerror(error));
    return error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN;
}

void cmd_exec(char *const *argv)
{
    _exit(cmd_try_exec(argv));
}

json_t *cmd_split(const char *list)
{
    _cleanup_str_list_ struct str_list l = str_list_split(list);
    json_t *parts = json_array();

    for (size_t i = 0; i < l.n; i++) {
        json_array_append_new(parts, json_string(l.items[i]));
    }
    return parts;
}

char *cmd_join(const json_t *strings, const char *separator)
{
    struct strbuf text = {0};

    v3_for_each (string, strings) {
        strbuf_printf(&text, "%s%s", text.len != 0 ? separator : "", json_string_value(string));
    }
    return strbuf_take_cstr(&text);
}

/* json_dumpf would lock the stream for each quote and comma, which is slow for many keys. */
void cmd_print_json(const json_t *value)
{
    _cleanup_free_ char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

    (void)puts(text != NULL ? text : "");
}

char *cmd_author(void)
{
    const struct passwd *account = getpwuid(getuid());
    const char *user = getenv("SUDO_USER");
    struct utsname machine = {0};
    _cleanup_free_ char *author = NULL;

    if (user == NULL) {
        user = account != NULL ? account->pw_name : "?";
    }
    (void)uname(&machine);
    author = xasprintf("%s@%s", user, machine.nodename);
    return text_escaped(bytes_str(author));
}
