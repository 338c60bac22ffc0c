/* backup restore: makes this host the only member of a new cluster.
 *
 *     read and check the file --> stop the units --> make the data in DIR/next-decree
 *       --> move the old data to DIR/replaced-XXXXXX, and the new data up --> start the units
 *
 * Nothing is deleted, and DIR may be a mount point. The store's user controls DIR, so root takes
 * the directory first. The next start gives it back. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <uv.h>

#include "backup_file.h"
#include "child.h"
#include "cluster_commands.h"
#include "file.h"
#include "fleet_keys.h"
#include "ini_file.h"
#include "joining.h"
#include "member.h"
#include "member_options.h"
#include "new_file.h"
#include "shell_word.h"
#include "table.h"
#include "this_host.h"

#define STORE_UNIT "decreed.service"
#define BACKUP_UNIT "decree-backup.service"

struct restoring {
    struct cli *cli;
    const char *dir;
    bool has_units; /* the packages run the store in this directory */
    struct backup backup;
    char *aside; /* owned; has the former data, or is NULL */
};

/* ---- checks ---- */

/* A new installation has founded a cluster by itself. */
static bool is_unused(const struct restoring *x)
{
    static const char *const ranges[][2] = {{"\1", OWN_KEYS}, {OWN_KEYS_END, "\xff\xff"}};
    json_auto_t *members = NULL;
    bool is_empty = x->has_units && x->cli->standing == CLI_OF_MEMBER &&
        member_list(x->cli->rpc, &members, NULL) == 0 && json_array_size(members) == 1;

    for (size_t i = 0; i < ARRAY_SIZE(ranges) && is_empty; i++) {
        json_t *range = v3_keys(bytes_str(ranges[i][0]), bytes_str(ranges[i][1]));
        json_auto_t *reply = NULL;

        (void)json_object_set_new(range, "count_only", json_true());
        is_empty = rpc_call(x->cli->rpc, V3_READ, "/kv/range", range, &reply, NULL) == 0 &&
            v3_int(reply, "count") == 0;
    }
    return is_empty;
}

/* The agent's state stays, since it tells the agent whether its files are newer. */
static int is_of_store(const struct dirent *entry)
{
    static const char *const others[] = {".", "..", "LOCK", "agent", "lost+found"};
    struct bytes name = bytes_str(entry->d_name);

    return names_find(others, ARRAY_SIZE(others), entry->d_name) < 0 &&
        !bytes_starts_with(name, BYTES_LITERAL("next-")) &&
        !bytes_starts_with(name, BYTES_LITERAL("replaced-"));
}

/* No store has ever run in such a directory, so its files must not be set aside. */
static bool has_foreign_files(const char *dir)
{
    _cleanup_free_ struct dirent **entries = NULL;
    int n = scandir(dir, &entries, is_of_store, NULL);

    for (int i = 0; i < n; i++) {
        free(entries[i]);
    }
    return n > 0 && !file_exists(dir, "LOCK") && !file_exists(dir, "wal");
}

static int check_host(const struct restoring *x, const struct args *args, struct err *reterr)
{
    const char *role = this_host_setting(x->cli->host, HOST_ROLE);

    if (x->has_units && geteuid() != 0) {
        return err_set(
            reterr, -EINVAL, "only root can restore a backup: run the command with sudo");
    }
    if (x->has_units && role != NULL && strcmp(role, "agent") == 0) {
        return err_set(
            reterr, -EINVAL, "this host runs no store: remove the role from %s", this_host_file());
    }
    if (!x->has_units && has_foreign_files(x->dir)) {
        return err_set(reterr, -EINVAL,
            "%s has files, but no store, and nothing was changed: give --data-dir a new directory",
            x->dir);
    }
    if (file_exists(x->dir, "wal") && !args_has(args, FLAG_REPLACE_STORE) && !is_unused(x)) {
        return err_set(reterr, CMD_SAID_NO,
            "%s has the data of a store, and nothing was changed. If that cluster is lost, stop "
            "its "
            "other members, and add --yes: the data is then set aside",
            x->dir);
    }
    return 0;
}

/* ---- the directory ---- */

/* Returns a descriptor with the store's lock, the caller's. */
static int take_dir(const char *dir, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s/LOCK", dir);
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = dir_make(dir, reterr);

    if (fd < 0) {
        return fd;
    }
    fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    if (fd < 0) {
        return err_because(reterr, -errno, "cannot open %s", path);
    }
    if (fcntl(fd, F_OFD_SETLK, &lock) < 0) {
        (void)close(fd);
        return err_set(reterr, -EINVAL, "a store runs in %s: stop it first", dir);
    }
    if (chown(dir, geteuid(), getegid()) < 0 || chmod(dir, 0700) < 0) {
        int r = err_because(reterr, -errno, "cannot take %s", dir);

        (void)close(fd);
        return r;
    }
    return fd;
}

static int make_aside(struct restoring *x, struct err *reterr)
{
    x->aside = xasprintf("%s/replaced-XXXXXX", x->dir);
    return mkdtemp(x->aside) != NULL ? 0
                                     : err_because(reterr, -errno, "cannot create %s", x->aside);
}

/* Also after a killed restore. */
static void remove_next(const char *dir)
{
    _cleanup_close_ int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    (void)dir_remove_at(fd, DATA_DIR_NEXT RESTORING_SUFFIX);
    (void)dir_remove_at(fd, DATA_DIR_NEXT);
}

/* "wal" sorts last. After a crash, no store finds a log without the other files. */
static int move_store(const char *from, const char *to, struct err *reterr)
{
    _cleanup_free_ struct dirent **entries = NULL;
    int n = scandir(from, &entries, is_of_store, alphasort);
    int r = n < 0 ? -errno : 0;

    for (int i = 0; i < n; i++) {
        _cleanup_free_ struct dirent *entry = entries[i];
        _cleanup_free_ char *source = xasprintf("%s/%s", from, entry->d_name);
        _cleanup_free_ char *target = xasprintf("%s/%s", to, entry->d_name);

        if (r == 0) { /* after a failure, the loop only frees the entries */
            r = rename(source, target) < 0 ? -errno : dir_sync_parent(target);
        }
    }
    return r < 0 ? err_because(reterr, r, "cannot move the files of %s to %s", from, to) : 0;
}

static int make_data(const struct restoring *x, const char *dir, struct err *reterr)
{
    _cleanup_free_ char *decreed = program_path("decreed"), *memory = NULL;
    _cleanup_free_ char *credentials = xasprintf("%s/" CREDENTIALS_DIR, dir);
    struct bytes authority = v3_bytes(x->backup.head, "authority", &memory);
    const char *name = this_host_setting(x->cli->host, HOST_NAME);
    /* Two restores of the same backup are two clusters, whose members must not mix. */
    _cleanup_free_ char *token = xasprintf("restored-%" PRIu64, uv_hrtime());
    pid_t pid;
    int r;

    name = name != NULL                     ? name
        : authority.len > 0 || x->has_units ? address_host_name()
                                            : "default";
    pid = child_start(
        (const char *const[]){decreed, "snapshot", "restore", "/dev/stdin", "--data-dir", dir,
            "--name", name, "--initial-cluster-token", token, "--log-level", "warn", NULL},
        x->backup.fd, STDERR_FILENO, reterr);
    r = pid < 0 ? pid : child_wait(pid, decreed, reterr);
    if (r != 0) {
        return r;
    }
    if (authority.len > 0) {
        r = dir_make(credentials, reterr);
    }
    if (r != 0) {
        return r;
    }
    return authority.len > 0 ? file_save(credentials, CREDENTIALS_AUTHORITY, authority, reterr) : 0;
}

/* Builds the new data in `next`, moves the old data aside, and moves the new data in. */
static int swap_data(struct restoring *x, const char *next, struct err *reterr)
{
    int r = make_data(x, next, reterr);

    if (r != 0) {
        return r;
    }
    r = make_aside(x, reterr);
    if (r != 0) {
        return r;
    }
    r = move_store(x->dir, x->aside, reterr);
    if (r != 0) {
        return r;
    }
    return move_store(next, x->dir, reterr);
}

static int replace_data(struct restoring *x, struct err *reterr)
{
    _cleanup_close_ int lock = take_dir(x->dir, reterr);
    _cleanup_free_ char *next = xasprintf("%s/" DATA_DIR_NEXT, x->dir);
    int r;

    if (lock < 0) {
        return lock;
    }
    remove_next(x->dir);
    r = swap_data(x, next, reterr);
    remove_next(x->dir);
    if (x->aside != NULL && rmdir(x->aside) == 0) {
        free(TAKE_PTR(x->aside));
    }
    return r;
}

/* ---- options ---- */

/* The value in the backup, unless this host has its own; or "". */
static const char *missing_option(const struct restoring *x, enum host_setting id)
{
    return this_host_setting(x->cli->host, id) == NULL
        ? v3_text(json_object_get(x->backup.head, "options"), this_host_keys[id])
        : "";
}

static bool has_name_of_backup(const struct restoring *x)
{
    const char *name = this_host_setting(x->cli->host, HOST_NAME);

    return strcmp(name != NULL ? name : address_host_name(), v3_text(x->backup.head, "member")) ==
        0;
}

static bool takes_option(const struct restoring *x, const char *name)
{
    if (this_host_has_option(x->cli->host, name)) {
        return false;
    }
    if (strcmp(name, this_host_keys[HOST_TAKES_SITE]) == 0) { /* groups belong to the name */
        return has_name_of_backup(x);
    }
    /* The hook is a program that this machine may lack, and the options for TLS need their files.
     */
    if (strcmp(name, this_host_keys[HOST_BACKUP_HOOK]) == 0) {
        return false;
    }
    return member_option_is_shared(name) && strstr(name, "-cert-") == NULL;
}

/* Hosts check the name in the member's certificate, the next backup must be encrypted too, and the
 * keys must fit into the quota. */
static void keep_options(const struct restoring *x)
{
    _cleanup_close_ int fd =
        x->has_units ? open(this_host_file(), O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    json_t *options = json_object_get(x->backup.head, "options");
    const json_t *unused;
    const char *name;

    json_object_foreach(options, name, unused)
    {
        const char *value = v3_text(options, name);
        _cleanup_strbuf_ struct strbuf line = {0};

        if (value[0] == '\0' || !takes_option(x, name)) {
            continue;
        }
        strbuf_append_char(&line, '\n');
        ini_append_pair(&line, name, value);
        if (file_write_all(fd, strbuf_bytes(&line)) < 0 || fsync(fd) < 0) {
            text_printf(stderr, "decree: add this line to %s before the store starts: %s = %s\n",
                this_host_file(), name, value);
        }
    }
}

/* ---- the command ---- */

static void print_next_steps(const struct restoring *x)
{
    const char *name =
        v3_text(json_object_get(x->backup.head, "options"), this_host_keys[HOST_DNS_NAME]);
    _cleanup_free_ char *word = shell_word(this_host_file()), *file = xasprintf("%s ", word);
    bool has_file = access(this_host_file(), F_OK) == 0;

    if (x->aside != NULL) {
        text_printf(stdout, "The former data of this host is in %s.\n", x->aside);
    }
    if (x->has_units) {
        (void)puts("\nThis host is the only member now, and serves. Next:");
    } else {
        text_printf(stdout,
            "\nThe data is restored. Next:\n- Start the store: decreed %s%s%s--data-dir %s\n",
            has_file ? "--config-file " : "", has_file ? file : "",
            v3_text(x->backup.head, "authority")[0] != '\0' ? "--secure " : "", x->dir);
    }
    if (name[0] != '\0') {
        text_printf(stdout, "- Point %s to this host.\n", name);
    } else {
        (void)puts("- This host must have one of these addresses, or each host needs a new token.");
    }
    (void)puts(
        "- Never start an old member with its data: two old members form a second cluster.\n"
        "- Add members: decree token create\n"
        "- In a minute, see decree hosts. Hosts with a newer site keep their files until\n"
        "  decree apply.\n"
        "- If a member was removed, or the CA replaced, since the backup, each host needs a\n"
        "  new token. decree status lists the hosts that refuse the CA.\n"
        "- Repeat each decree hosts forget, and each change of users, since the backup.");
    if (missing_option(x, HOST_BACKUP_HOOK)[0] != '\0') {
        text_printf(
            stdout, "- Set backup-hook again. It was: %s\n", missing_option(x, HOST_BACKUP_HOOK));
    }
}

static int restore(struct restoring *x, struct err *reterr)
{
    const bool has_backups = x->has_units &&
        CHILD_RUN(NULL, "systemctl", "--quiet", "is-active", "decree-backup.path") == 0;
    int r = x->has_units
        ? CHILD_RUN(reterr, "systemctl", "--quiet", "stop", "decreed.socket", STORE_UNIT)
        : 0;

    /* A running backup has the former options, and systemd would miss the new CA meanwhile. */
    if (r == 0 && has_backups) {
        (void)CHILD_RUN(NULL, "systemctl", "--quiet", "stop", BACKUP_UNIT);
    }
    if (r == 0) {
        r = replace_data(x, reterr);
    }
    if (r != 0) {
        err_prefix(
            reterr, "nothing is restored%s", x->has_units ? ", and the store is stopped" : "");
        return r;
    }
    keep_options(x);
    /* The agent of this host has a certificate of the former member. */
    if (x->has_units &&
        (CHILD_RUN(reterr, "systemctl", "--quiet", "enable", "--now", STORE_UNIT) != 0 ||
            CHILD_RUN(reterr, "systemctl", "--quiet", "try-restart", "decreed-agent.service") !=
                0)) {
        return err_set(reterr, -ECHILD,
            "the data is restored, but a unit does not start: journalctl -u decreed -u "
            "decreed-agent says why");
    }
    if (has_backups) {
        (void)CHILD_RUN(NULL, "systemctl", "--quiet", "--no-block", "restart", BACKUP_UNIT);
    }
    return 0;
}

static int run_restore(struct cli *cli, const struct args *args)
{
    const char *usual = this_host_setting(cli->host, HOST_DATA_DIR);
    struct restoring x = {.cli = cli,
        .backup = BACKUP_INIT,
        .dir = args_has(args, FLAG_DATA_DIR) ? args->values[FLAG_DATA_DIR] : usual};
    _cleanup_err_ struct err e = {0};
    int r;

    x.has_units = strcmp(x.dir, usual) == 0 && program_is_installed("bin/decree");
    r = backup_read(args->words[0], args->values[FLAG_IDENTITY], &x.backup, &e);
    rpc_catch_interrupts(cli->rpc); /* no signal may stop the move of the data */
    if (r == 0 && cli->format != OUTPUT_JSON) {
        backup_describe(&x.backup);
        (void)fflush(stdout);
    }
    if (r == 0) {
        r = check_host(&x, args, &e);
    }
    if (r == 0 && rpc_pause(cli->rpc, 0) != 0) {
        r = err_set(&e, RPC_INTERRUPTED, "interrupted, nothing was changed");
    }
    if (r == 0) {
        r = restore(&x, &e);
    }
    if (r == 0 && cli->format == OUTPUT_JSON) {
        (void)cmd_say(cli, backup_facts(&x.backup), "\n");
    } else if (r == 0) {
        print_next_steps(&x);
    }
    backup_deinit(&x.backup);
    free(x.aside);
    return r == 0 ? EXIT_DONE : cmd_fail(r, &e);
}

const struct command cmd_backup_restore = {
    .name = "backup restore",
    .usage = "FILE",
    .summary = "make this host the first member of a new cluster, from a backup",
    .details = "Checks the file first. With the packages it stops and starts the store. Former\n"
               "data is set aside, never deleted. Prints the date of the backup, and the\n"
               "addresses at which hosts will look. Other members then join with a token.\n"
               "As FILE or as the identity, - is standard input.\n",
    .flags = {FLAG(IDENTITY), FLAG(DATA_DIR), FLAG(REPLACE_STORE)},
    .run = run_restore,
};
