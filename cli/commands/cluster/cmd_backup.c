/* backup save and status.
 *
 *     ask the member --> check the room --> snapshot --> read the CA's key --> check by decreed
 *       --> write FILE --> remove old files --> the hook --> record the outcome
 *
 * The key is read after the snapshot, since a newer CA fits an older snapshot. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>

#include "backup_dir.h"
#include "backup_disk.h"
#include "backup_file.h"
#include "backup_report.h"
#include "cert.h"
#include "child.h"
#include "clock.h"
#include "cluster_commands.h"
#include "cluster_options.h"
#include "cmd_snapshot.h"
#include "file.h"
#include "groups.h"
#include "member.h"
#include "new_file.h"
#include "table.h"
#include "this_host.h"

enum {
    KEEP_DEFAULT = 7,
    PATIENCE_MS = 60 * 1000, /* the units also run while a member starts */
    AGAIN_MS = 500,
    KEY_WAIT_MS = 5000, /* for a member to write a new CA into its file */
    ROUNDS_MAX = 3,
};

struct saving {
    struct cli *cli;
    const char *dir; /* NULL: the user has named the file */
    int64_t keep;
    json_t *members; /* owned */
    const json_t *self;
    uint64_t bytes;
    char *path; /* owned */
    int64_t saved_ms;
    struct backup backup;
};

static void saving_deinit(struct saving *s)
{
    json_decref(s->members);
    free(s->path);
    backup_deinit(&s->backup);
}

static const char *setting(const struct saving *s, enum host_setting id)
{
    return this_host_setting(s->cli->host, id);
}

/* ---- the parts of a backup ---- */

static int ask_member(struct saving *s, struct err *reterr)
{
    json_auto_t *status = NULL;
    int r = rpc_call(s->cli->rpc, V3_READ, "/maintenance/status", json_object(), &status, reterr);

    json_decref(TAKE_PTR(s->members));
    if (r == 0) {
        r = member_list(s->cli->rpc, &s->members, reterr);
    }
    s->self = member_by_id(s->members, v3_uint(json_object_get(status, "header"), "member_id"));
    s->bytes = v3_uint(status, "dbSize");
    if (r != 0) {
        return r;
    }
    return s->self == NULL ? err_set(reterr, V3_REFUSED, "this host is no longer a member") : 0;
}

static int await_member(struct saving *s, struct err *reterr)
{
    uint64_t until_ms = clock_boot_ms() + (s->dir != NULL && !s->cli->terminal ? PATIENCE_MS : 0);
    int r;

    while ((r = ask_member(s, reterr)) == V3_UNREACHABLE && clock_boot_ms() < until_ms &&
        rpc_pause(s->cli->rpc, AGAIN_MS) == 0) {}
    return r;
}

/* *ret is the file in base64, the caller's; or NULL if the cluster has no CA. */
static int read_authority(const struct saving *s, json_t **ret, struct err *reterr)
{
    uint64_t until_ms = clock_boot_ms() + KEY_WAIT_MS;

    do {
        _cleanup_strbuf_ struct strbuf file = {0};
        _cleanup_free_ char *ca = NULL;
        json_auto_t *reply = NULL;
        int r = rpc_call(s->cli->rpc, V3_READ, "/auth/ca", json_object(), &reply, reterr);

        if (r != 0) {
            return r == V3_REFUSED && reterr->cause == DECREE_ENO_CA ? 0 : r;
        }
        if (!this_host_read_credential(
                s->cli->host, s->cli->endpoints, CREDENTIALS_AUTHORITY, &file)) {
            break;
        }
        ca = cert_first(v3_text(reply, "cas"), 1);
        if (memmem(strbuf_cstr(&file), file.len, ca, strlen(ca)) != NULL &&
            memmem(file.data, file.len, "PRIVATE KEY", strlen("PRIVATE KEY")) != NULL) {
            *ret = v3_from_bytes(strbuf_bytes(&file));
            return 0;
        }
    } while (clock_boot_ms() < until_ms && rpc_pause(s->cli->rpc, AGAIN_MS) == 0);
    return err_set(reterr, -EINVAL,
        "this host or user has no key of the cluster's CA: run this as root on a member with a "
        "vote");
}

static json_t *endpoints_of(const json_t *members)
{
    json_t *urls = json_array();

    v3_for_each (member, members) {
        v3_for_each (url, json_object_get(member, "clientURLs")) {
            if (json_is_string(url) && groups_index(urls, json_string_value(url)) < 0) {
                (void)json_array_append(urls, url);
            }
        }
    }
    return urls;
}

static int collect(struct saving *s, struct err *reterr)
{
    static const enum host_setting kept[] = {
        HOST_DNS_NAME, HOST_BACKUP_RECIPIENT, HOST_BACKUP_HOOK, HOST_TAKES_SITE};
    bool is_complete;
    struct backup *b = &s->backup;
    json_t *options = cluster_options_read(s->cli, &is_complete), *authority = NULL;
    int r = backup_begin(b, reterr);

    for (size_t i = 0; i < ARRAY_SIZE(kept); i++) {
        (void)json_object_set_new(
            options, this_host_keys[kept[i]], json_string(setting(s, kept[i])));
    }
    b->head = json_pack("{s:I, s:s, s:o, s:o}", "saved_ms", (json_int_t)clock_wall_ms(), "member",
        v3_text(s->self, "name"), "endpoints", endpoints_of(s->members), "options", options);
    if (r != 0) {
        return r;
    }
    r = snapshot_receive(s->cli, b->fd, backup_scratch_dir(), reterr);
    if (r != 0) {
        return r;
    }
    r = read_authority(s, &authority, reterr);
    (void)json_object_set_new(b->head, "authority", authority);
    if (r != 0) {
        return r;
    }
    return backup_examine(b, reterr);
}

/* ---- save ---- */

static int write_file(struct saving *s, struct err *reterr)
{
    /* Members may share the directory over NFS, without a lock. */
    _cleanup_free_ char *part = s->dir != NULL
        ? xasprintf("%s/.part-%" PRIx64, s->dir, v3_uint(s->self, "ID"))
        : xasprintf("%s.part", s->path);
    _cleanup_new_file_ struct new_file file = {.fd = -1};
    int r;

    if (s->dir != NULL) {
        (void)unlink(part); /* of a backup that was killed */
    }
    r = new_file_open(&file, s->path, part, reterr);
    if (r != 0) {
        return r;
    }
    r = backup_write(&s->backup, setting(s, HOST_BACKUP_RECIPIENT), file.fd, reterr);
    if (r != 0) {
        return r;
    }
    return new_file_publish(&file, reterr);
}

static int save(struct saving *s, struct err *reterr)
{
    _cleanup_free_ char *place = xstrdup(s->dir != NULL ? s->dir : s->path);
    _cleanup_free_ char *cluster = NULL;
    int r = backup_disk_check_room(s->dir != NULL ? place : dirname(place), backup_scratch_dir(),
        setting(s, HOST_DATA_DIR), s->bytes, reterr);

    backup_deinit(&s->backup);
    if (r != 0) {
        return r;
    }
    r = collect(s, reterr);
    if (r != 0) {
        return r;
    }
    if (s->dir != NULL) {
        cluster = xasprintf("%s-%" PRIx64, v3_text(s->backup.head, "cluster"),
            (uint64_t)backup_report_series(s->cli->rpc));
        free(s->path);
        s->path = backup_dir_next(s->dir, cluster, setting(s, HOST_BACKUP_RECIPIENT) != NULL);
    }
    r = write_file(s, reterr);
    s->saved_ms = r == 0 ? v3_int(s->backup.head, "saved_ms") : s->saved_ms;
    if (r == 0 && s->dir != NULL) {
        backup_dir_prune(s->dir, cluster, s->path, s->keep);
    }
    return r;
}

static int run_hook(const struct saving *s, struct err *reterr)
{
    static const char *const yes[] = {"yes", "true", "True", "TRUE", "t", "T", "1"};
    const char *hook = setting(s, HOST_BACKUP_HOOK), *waiver = setting(s, HOST_BACKUP_UNENCRYPTED);
    int r;

    if (hook == NULL) {
        return 0;
    }
    r = s->backup.is_encrypted || (waiver != NULL && names_find(yes, ARRAY_SIZE(yes), waiver) >= 0)
        ? CHILD_RUN(reterr, hook, s->path)
        : err_set(reterr, -EINVAL,
              "the file has all secrets and the key of the CA. Set backup-recipient in %s, or "
              "backup-unencrypted = yes",
              this_host_file());
    if (r != 0) {
        err_prefix(reterr, "%s is saved, but backup-hook has not copied it", s->path);
    }
    return r;
}

static bool has_newer_ca(const struct saving *s)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *authority = NULL;

    return read_authority(s, &authority, &e) == 0 && authority != NULL &&
        !json_equal(authority, json_object_get(s->backup.head, "authority"));
}

/* systemd misses a new CA while the unit runs. */
static int save_rounds(struct saving *s, struct err *reterr)
{
    int r, n = 0;

    do {
        r = save(s, reterr);
        if (r == 0) {
            r = run_hook(s, reterr);
        }
    } while (++n < ROUNDS_MAX && s->saved_ms != 0 && has_newer_ca(s));
    return r;
}

static int save_in_dir(struct saving *s, struct err *reterr)
{
    _cleanup_close_ int lock = backup_dir_lock(s->dir, reterr);
    int r;

    if (lock < 0) {
        return lock;
    }
    /* A hook takes the file away in time, so it must go on getting backups. */
    if (setting(s, HOST_BACKUP_HOOK) != NULL) {
        return save_rounds(s, reterr);
    }
    r = backup_disk_check_lasting(s->dir, setting(s, HOST_DATA_DIR), reterr);
    if (r < 0) {
        err_prefix(reterr, "%s", this_host_file());
        return r;
    }
    return save_rounds(s, reterr);
}

static const char *backup_dir_of(const struct saving *s)
{
    const char *dir = setting(s, HOST_BACKUP_DIR);

    return dir != NULL ? dir : "/var/backups/decree";
}

static int read_settings(struct saving *s, const struct args *args, struct err *reterr)
{
    const char *keep = setting(s, HOST_BACKUP_KEEP);

    if (args->n_words > 0 && strcmp(args->words[0], "-") == 0) {
        return err_set(reterr, -EINVAL, "a backup does not go to standard output: name a file");
    }
    if (args->n_words > 0) {
        s->path = xstrdup(args->words[0]);
        return access(s->path, F_OK) < 0 ? 0
                                         : err_set(reterr, -EINVAL,
                                               "%s exists already: name a new file. Without a "
                                               "FILE, each backup gets a new name in backup-dir",
                                               s->path);
    }
    s->dir = backup_dir_of(s);
    if (keep != NULL && (number_parse(keep, 10, &s->keep) < 0 || s->keep < 0)) {
        return err_set(
            reterr, -EINVAL, "%s: backup-keep takes a number of files", this_host_file());
    }
    return 0;
}

/* Decree does not delete them: nobody may have tried the recipient's key yet. */
static size_t warn_of_plain_files(const struct saving *s)
{
    const char *dir = backup_dir_of(s);
    const size_t n = setting(s, HOST_BACKUP_RECIPIENT) != NULL ? backup_dir_count_plain(dir) : 0;

    if (n > 0) {
        text_printf(stderr,
            "decree: %s still has %zu backup%s without encryption. Test your key with decree "
            "backup "
            "status --identity, and then delete the files *.backup there\n",
            dir, n, n == 1 ? "" : "s");
    }
    return n;
}

static int run_save(struct cli *cli, const struct args *args)
{
    _cleanup_(saving_deinit) struct saving s = {
        .cli = cli, .keep = KEEP_DEFAULT, .backup = BACKUP_INIT};
    _cleanup_err_ struct err e = {0};
    json_t *facts;
    int r = read_settings(&s, args, &e);

    rpc_catch_interrupts(cli->rpc);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (s.keep != 0) {
        r = await_member(&s, &e);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (s.dir != NULL && (s.keep == 0 || member_is_relay(s.self))) {
        return cmd_say(cli, json_object(), "No backup is made: %s.\n",
            s.keep == 0 ? "backup-keep is 0" : "this host is a relay");
    }
    if (this_host_mistake(cli->host) != NULL) { /* it may hide the recipient */
        r = err_set(&e, -EINVAL, "%s", this_host_mistake(cli->host));
    } else {
        r = s.dir != NULL ? save_in_dir(&s, &e) : save(&s, &e);
    }
    if (r == RPC_INTERRUPTED) {
        err_set(&e, r, "interrupted");
    }
    if (r == 0 || s.dir != NULL) {
        const struct backup_record attempt = {.saved_ms = s.saved_ms,
            .error = r != 0 ? e.text : "",
            .n_plain = (int64_t)warn_of_plain_files(&s)};

        backup_report_write(cli->rpc, v3_text(s.self, "name"), attempt);
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    facts = backup_facts(&s.backup);
    (void)json_object_set_new(facts, "file", json_string(s.path));
    return cmd_say(cli, facts, "%s is saved and checked. It is %s.\n", s.path,
        s.backup.is_encrypted ? "encrypted" : "not encrypted, so keep it secret");
}

/* ---- status ---- */

static int run_status(struct cli *cli, const struct args *args)
{
    _cleanup_backup_ struct backup b = BACKUP_INIT;
    _cleanup_err_ struct err e = {0};
    const int r = backup_read(args->words[0], args->values[FLAG_IDENTITY], &b, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (cli->format != OUTPUT_JSON) {
        backup_describe(&b);
    }
    return cmd_say(cli, backup_facts(&b), "The file is intact.\n");
}

const struct command cmd_backup_save = {
    .name = "backup save",
    .usage = "[FILE]",
    .summary = "save all that a new cluster needs into one file, and check it",
    .details = "Run it as root on a member. The file has all keys and users, and the key of the\n"
               "CA. With backup-recipient in decree.conf, age encrypts it.\n"
               "Without a FILE it goes into /var/backups/decree, and backup-hook runs. The last\n"
               "seven stay, and the first of each of the last seven days. The packages do this\n"
               "daily, and after each new CA.\n",
    .run = run_save,
};

const struct command cmd_backup_status = {
    .name = "backup status",
    .usage = "FILE",
    .summary = "check a backup, and show its date and its addresses",
    .details = "Exits with 1 if the file is damaged, or if the identity is not its key.\n"
               "As FILE or as the identity, - is standard input.\n",
    .flags = {FLAG(IDENTITY)},
    .run = run_status,
};
