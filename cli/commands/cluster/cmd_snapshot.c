/* snapshot save, status and restore.
 *
 * save streams from one member to a new file and hashes each blob. The last blob is the SHA-256 of
 * all blobs before it, and must be equal to the computed hash. Only then is the file synced and
 * given its name. After any failure, Ctrl-C included, nothing is left behind.
 *
 * status and restore need the store's file format, which this program does not contain: decreed
 * does them. */
#include "cmd_snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "cluster_commands.h"
#include "file.h"
#include "new_file.h"
#include "store_user.h"
#include "table.h"

enum {
    STALL_MS = 30000,  /* without any bytes; longer than an election and a slow disk */
    PROGRESS_MS = 100, /* between two redraws of the bar */
    BAR_COLUMNS = 30,
};

/* ---- progress ---- */

static void progress_draw(uint64_t *next_ms, uint64_t done, uint64_t left)
{
    uint64_t now = clock_boot_ms(), total = done + left;
    int filled;

    if ((now < *next_ms && left != 0) || isatty(STDERR_FILENO) != 1) {
        return;
    }
    *next_ms = now + PROGRESS_MS;
    filled = total != 0 ? (int)(done * BAR_COLUMNS / total) : 0;
    (void)fprintf(stderr, "\r[%-*.*s] %3d %%  %s ", BAR_COLUMNS, filled,
        "##############################", total != 0 ? (int)(done * 100 / total) : 0,
        text_size(done).text);
}

/* ---- save ---- */

struct save {
    struct rpc_stream *stream; /* owned */
    const char *name;          /* the file written */
    int fd;                    /* of it */
    EVP_MD_CTX *sha;           /* owned; of everything but `held` */
    struct strbuf held;        /* the newest blob; the last blob of a snapshot is its digest */
    uint64_t bytes;
    int64_t revision;
    uint64_t redraw_ms; /* 0: no bar is drawn */
};

static int take_blob(struct save *s, const json_t *response, struct err *reterr)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes blob = v3_bytes(response, "blob", &memory);
    int r = EVP_DigestUpdate(s->sha, s->held.data, s->held.len) == 1 ? 0 : -EIO;

    if (r == 0) {
        r = file_write_all(s->fd, blob);
    }
    if (r < 0) {
        return err_set(reterr, -EIO, "%s: %s", s->name, strerror(-r));
    }
    strbuf_clear(&s->held);
    strbuf_append_bytes(&s->held, blob);
    s->bytes += blob.len;
    s->revision = v3_revision(response);
    progress_draw(&s->redraw_ms, s->bytes, v3_uint(response, "remaining_bytes"));
    return 0;
}

/* The stream has ended, for the reason `why`. Checks that the snapshot is complete and intact. */
static int check_whole(struct save *s, const char *why, struct err *reterr)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    unsigned n = 0;

    if (EVP_DigestFinal_ex(s->sha, digest, &n) != 1 || n != DIGEST_BYTES) {
        return err_set(reterr, -EIO, "libcrypto cannot compute a SHA-256");
    }
    if (s->held.len != DIGEST_BYTES) {
        return err_set(reterr, V3_ENDED, "the snapshot was cut short after %" PRIu64 " bytes: %s",
            s->bytes, why);
    }
    if (memcmp(digest, s->held.data, n) != 0) {
        return err_set(reterr, V3_REFUSED,
            "the snapshot is corrupt: the SHA-256 of its %" PRIu64
            " bytes is not the one that the member sent; save it again",
            s->bytes);
    }
    return 0;
}

static int receive(struct save *s, struct err *reterr)
{
    _cleanup_free_ char *why = NULL;
    int r = 0;

    while (r == 0) {
        json_auto_t *response = NULL;

        r = rpc_stream_next(s->stream, STALL_MS, &response, reterr);
        r = r != 0 ? r : take_blob(s, response, reterr);
    }
    why = xstrdup(reterr->text);
    return r == V3_ENDED ? check_whole(s, why, reterr) : r;
}

/* As in rpc_read_long, gRPC is cheaper to read, and JSON brings the member's advice. */
static int open_stream(struct cli *cli, struct save *s, struct err *reterr)
{
    int r;

    rpc_prefer_grpc(cli->rpc, true);
    r = rpc_stream_open(cli->rpc, "/maintenance/snapshot", json_object(), &s->stream, reterr);
    rpc_prefer_grpc(cli->rpc, false);
    if (r == 0 || !rpc_lacks_advice(reterr)) {
        return r;
    }
    return rpc_stream_open(cli->rpc, "/maintenance/snapshot", json_object(), &s->stream, reterr);
}

static int save_to(struct cli *cli, struct save *s, struct err *reterr)
{
    int r = open_stream(cli, s, reterr);

    if (r != 0) {
        return r;
    }
    s->sha = EVP_MD_CTX_new();
    if (s->sha == NULL || EVP_DigestInit_ex(s->sha, EVP_sha256(), NULL) != 1) {
        return err_set(reterr, -EIO, "libcrypto has no SHA-256");
    }
    r = receive(s, reterr);
    if (s->redraw_ms != 0) {
        (void)fputs("\r\x1b[K", stderr);
    }
    return r;
}

static void save_deinit(struct save *s)
{
    EVP_MD_CTX_free(s->sha);
    strbuf_deinit(&s->held);
    rpc_stream_free(s->stream);
}

int snapshot_receive(struct cli *cli, int fd, const char *name, struct err *reterr)
{
    _cleanup_(save_deinit) struct save s = {.name = name, .fd = fd};

    return save_to(cli, &s, reterr);
}

static void save_say(const struct cli *cli, const struct save *s, const char *path)
{
    const char *endpoint = rpc_stream_endpoint(s->stream);
    json_t *facts = json_pack("{s:s, s:I, s:I, s:s}", "file", path, "totalSize",
        (json_int_t)s->bytes, "revision", (json_int_t)s->revision, "endpoint", endpoint);

    (void)cmd_say(cli, facts, "%s saved from %s: %s\n", path, endpoint, text_size(s->bytes).text);
}

static int run_save(struct cli *cli, const struct args *args)
{
    const char *path = args->words[0];
    _cleanup_free_ char *part = xasprintf("%s.part", path);
    _cleanup_err_ struct err e = {0};
    _cleanup_new_file_ struct new_file file = {.fd = -1};
    struct save s = {.name = path};
    int r;

    rpc_catch_interrupts(cli->rpc);
    r = access(path, F_OK) < 0
        ? new_file_open(&file, path, part, &e)
        : err_set(&e, -EINVAL,
              "%s exists already: a backup never overwrites a file, choose another name", path);
    if (r < 0) {
        return cmd_fail(r, &e);
    }
    s.fd = file.fd;
    r = save_to(cli, &s, &e);
    if (r == 0) {
        r = new_file_publish(&file, &e);
    }
    if (r == 0) {
        save_say(cli, &s, path);
    }
    if (r == RPC_INTERRUPTED) {
        err_set(&e, r, "interrupted, nothing was saved");
    }
    save_deinit(&s);
    return r == 0 ? EXIT_DONE : cmd_fail(r, &e);
}

/* ---- what decreed does ---- */

json_t *snapshot_examine(char *path, int in, bool is_scratch, int *ret_code)
{
    int pipe_fds[2], status;
    json_t *reply;
    pid_t pid;

    if (pipe2(pipe_fds, O_CLOEXEC) < 0) {
        decree_fatal("pipe: %s", strerror(errno));
    }
    pid = fork();
    if (pid == 0) {
        (void)dup2(in, STDIN_FILENO);
        (void)dup2(pipe_fds[1], STDOUT_FILENO);
        if (is_scratch) {
            store_user_become((const char *const[]){"decreed", "snapshot", "status", path, NULL});
        }
        cmd_become("decreed", "snapshot", "status", &path, 1);
    }
    (void)close(pipe_fds[1]);
    reply = json_loadfd(pipe_fds[0], 0, NULL);
    (void)close(pipe_fds[0]);
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR) {}
    *ret_code = pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_INTERNAL;
    return reply;
}

static void print_status(const struct cli *cli, const json_t *info)
{
    _cleanup_strbuf_ struct strbuf members = {0};
    _cleanup_table_ struct table *t = table_new("HASH|REVISION|KEYS|LEASES|SIZE|CLUSTER|MEMBERS");
    const json_t *member;
    size_t i;

    json_array_foreach(json_object_get(info, "members"), i, member)
    {
        strbuf_printf(&members, "%s%s", i != 0 ? "," : "", v3_text(member, "name"));
    }
    if (!cmd_wants_table(cli)) {
        if (isatty(STDERR_FILENO) == 1) {
            (void)fprintf(stderr, "hash, revision, keys, size\n");
        }
        (void)printf("%08" PRIx64 ", %" PRId64 ", %" PRIu64 ", %s\n", v3_uint(info, "hash"),
            v3_int(info, "revision"), v3_uint(info, "totalKey"),
            text_size(v3_uint(info, "totalSize")).text);
        return;
    }
    table_addf(t, "%08" PRIx64, v3_uint(info, "hash"));
    table_addf(t, "%" PRId64, v3_int(info, "revision"));
    table_addf(t, "%" PRIu64, v3_uint(info, "totalKey"));
    table_addf(t, "%" PRIu64, v3_uint(info, "leases"));
    table_add(t, bytes_str(text_size(v3_uint(info, "totalSize")).text), 0);
    table_add(t, bytes_str(v3_text(info, "cluster")), 0);
    table_add(t, strbuf_bytes(&members), 0);
    table_print(t, stdout);
}

static int run_status(struct cli *cli, const struct args *args)
{
    int code;
    json_auto_t *info = snapshot_examine(args->words[0], STDIN_FILENO, false, &code);

    if (code == EXIT_DONE && json_is_object(info)) {
        if (cli->format == OUTPUT_JSON) {
            cmd_print_json(info);
        } else {
            print_status(cli, info);
        }
    }
    return code == EXIT_DONE && info == NULL ? EXIT_INTERNAL : code;
}

static int run_restore(struct cli *cli _unused_, const struct args *args)
{
    cmd_become("decreed", "snapshot", "restore", args->words, args->n_words);
}

const struct command cmd_snapshot_save = {
    .name = "snapshot save",
    .usage = "FILE",
    .summary = "save all keys and leases of one member to a file",
    .details = "Saves the data of one member at one revision, while it goes on serving, and\n"
               "checks it with the member's SHA-256. After a failure there is no FILE. An\n"
               "existing FILE is never overwritten. decree backup save adds the key of the CA.\n",
    .run = run_save,
};

const struct command cmd_snapshot_status = {
    .name = "snapshot status",
    .usage = "FILE",
    .summary = "check a saved file and show what is in it",
    .details =
        "Checks all checksums. Exits with 1 when the file is corrupt or cut short. HASH is\n"
        "the answer of HashKV at REVISION. A pipe gets hash, revision, keys and size, as from\n"
        "etcdctl; -o table and -o json add their names.\n",
    .run = run_status,
};

const struct command cmd_snapshot_restore = {
    .name = "snapshot restore",
    .usage = "FILE [--data-dir DIR] [--name NAME] [--initial-cluster LIST] …",
    .summary = "make the data directory of a new cluster's member from a saved file",
    .details = "Runs on the host of the member, without a server. For several members, restore\n"
               "the same file on each host, with the same --initial-cluster and the member's own\n"
               "--name. Cluster and members get new ids. The revision grows by --bump-revision\n"
               "and is compacted there, so that watchers read all keys again. \"decree snapshot\n"
               "restore --help\" lists the options.\n",
    .traits = COMMAND_RAW,
    .run = run_restore,
};
