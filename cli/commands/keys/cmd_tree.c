/* export, import, diff and revert. Each reads trees from their sources, and then writes a tree, or
 * prints or commits the changes between two trees. */
#include "commands.h"

#include <errno.h>

#include "changes.h"
#include "denial.h"
#include "import_zookeeper.h"
#include "keys_commands.h"
#include "revision_raise.h"
#include "tree_consul.h"
#include "tree_etcd.h"
#include "tree_files.h"
#include "tree_store.h"

/* `needed` also says whether the command will write the keys, so that a single grant is enough. */
static int read_keys(struct tree *ret, const struct cli *cli, struct denied_keys needed,
    int64_t revision, struct err *reterr)
{
    const int r = tree_store_read(ret, cli->rpc, needed.keys, revision, reterr);

    return denial_advise(cli, r, needed, reterr);
}

/* Leaves *ret alone without the flag. */
static int read_revision(const struct args *args, enum flag_id id, int64_t *ret, struct err *reterr)
{
    return args_has(args, id) ? revision_parse(args->values[id], ret, reterr) : 0;
}

/* A copy of a key with a lease would outlive the program that the key stands for. */
static void settle_leases(struct tree *t, const struct args *args)
{
    size_t dropped;

    if (args_has(args, FLAG_LEASED)) {
        tree_forget_leases(t);
    }
    dropped = tree_drop_leased(t);
    if (dropped != 0) {
        (void)fprintf(stderr,
            "decree: left out %zu key%s with a lease; --leased makes permanent copies\n", dropped,
            dropped == 1 ? "" : "s");
    }
}

/* A mistyped key must not look like "no difference". */
static int check_found(struct selection s, size_t keys, struct err *reterr)
{
    return keys != 0 ? 0
        : s.is_prefix
        ? err_set(reterr, CMD_SAID_NO, "there are no keys with the prefix \"%s\"", s.key)
        : err_set(reterr, CMD_SAID_NO, "there is no key \"%s\"; for the keys below it add --prefix",
              s.key);
}

/* ---- export ---- */

static int read_format(const struct cli *cli, const struct args *args, const char *path,
    enum tree_format *ret, struct err *reterr)
{
    static const char *const names[] = {
        [TREE_FORMAT_YAML] = "yaml", [TREE_FORMAT_JSON] = "json", [TREE_FORMAT_DIR] = "dir"};
    const char *dot = strrchr(path, '.'), *slash = strrchr(path, '/');

    if (!args_has(args, FLAG_FORMAT)) {
        bool is_json = cli->format == OUTPUT_JSON || (dot != NULL && strcmp(dot, ".json") == 0);

        *ret = slash != NULL && slash[1] == '\0' ? TREE_FORMAT_DIR
            : is_json                            ? TREE_FORMAT_JSON
                                                 : TREE_FORMAT_YAML;
        return 0;
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcmp(args->values[FLAG_FORMAT], names[i]) == 0) {
            *ret = (enum tree_format)i;
            return 0;
        }
    }
    return err_set(reterr, -EINVAL, "--format: choose yaml, json or dir");
}

static int run_export(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_tree_ struct tree t = {0};
    _cleanup_tree_secrets_ struct tree_secrets secrets = {0};
    struct selection s = {args->words[0], true};
    const char *path = args->n_words > 1 ? args->words[1] : "-";
    enum tree_format format = TREE_FORMAT_YAML;
    int64_t revision = 0;
    int r = selection_check_directory(s, &e);

    r = r != 0 ? r : read_format(cli, args, path, &format, &e);
    r = r != 0 ? r : read_revision(args, FLAG_REV, &revision, &e);
    r = r != 0 ? r : read_keys(&t, cli, (struct denied_keys){.keys = s}, revision, &e);
    r = r != 0 ? r : check_found(s, t.n, &e);
    r = r != 0 ? r : tree_secrets_read(&secrets, cli->rpc, args, &e);
    if (r == 0) {
        settle_leases(&t, args);
        tree_secrets_drop(&secrets, s, &t);
        r = tree_files_write(&t, path, format, &e);
    }
    return r != 0 ? cmd_fail(r, &e) : EXIT_DONE;
}

/* ---- import ---- */

static int read_source(
    struct tree *ret, const struct args *args, struct selection s, struct err *reterr)
{
    int r;

    if (args_has(args, FLAG_FROM_ETCD)) {
        if (args->n_words > 1) {
            return err_set(reterr, -EINVAL, "choose one of PATH and --from-etcd");
        }
        if (args->n_words == 0 && args_has(args, FLAG_PRUNE)) {
            return err_set(reterr, -EINVAL, "--prune needs a prefix; for all keys write \"\"");
        }
        return tree_etcd_read(ret, args, s, reterr);
    }
    if (args_has_any(args, (flag_set){ETCD_LOGIN_FLAGS, FLAG(LEASED)})) {
        return err_set(reterr, -EINVAL, "--leased and the flags --etcd-… need --from-etcd");
    }
    if (args->n_words < 2) {
        return err_set(reterr, -EINVAL,
            "not enough arguments: decree import PREFIX PATH; the path - is standard input");
    }
    r = selection_check_directory(s, reterr);
    return r != 0 ? r : tree_files_read(ret, s.key, args->words[1], reterr);
}

static int run_import(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_tree_ struct tree now = {0}, wanted = {0};
    _cleanup_tree_secrets_ struct tree_secrets secrets = {0};
    _cleanup_arrival_ struct arrival arrival = {0};
    struct selection s = {args->n_words > 0 ? args->words[0] : "", true};
    int r;

    if (args_has(args, FLAG_FROM_CONSUL)) {
        return tree_consul_import(cli, args);
    }
    if (args_has_any(args, (flag_set){ZOOKEEPER_FLAGS})) {
        return import_zookeeper(cli, args);
    }
    r = read_source(&wanted, args, s, &e);
    if (r == 0) {
        settle_leases(&wanted, args);
    }
    if (r == 0 && wanted.n == 0) { /* as after a failed command in a pipe */
        r = err_set(&e, -EINVAL, "the source has no keys, so nothing is changed; %s",
            args_has(args, FLAG_FROM_ETCD) ? "for keys of the v2 API see decree import --help"
                                           : "decree del --prefix deletes a tree");
    }
    r = r != 0 ? r : arrival_prepare_if_asked(&arrival, cli, args, &e);
    r = r != 0 ? r : read_keys(&now, cli, (struct denied_keys){s, .writes = true}, 0, &e);
    if (r == 0 && args_has(args, FLAG_PRUNE)) {
        r = tree_secrets_read(&secrets, cli->rpc, args, &e);
        tree_secrets_spare(&secrets, s, &now, &wanted);
    }
    if (r == 0) {
        _cleanup_changes_ struct changes c =
            changes_between(s, &now, &wanted, args_has(args, FLAG_PRUNE));

        r = args_has(args, FLAG_FROM_ETCD) ? revision_raise(&c, wanted.revision, cli, args, &e) : 0;
        if (r == 0) {
            return changes_apply_and_wait(&c, &now, &wanted, &arrival, cli, args);
        }
    }
    return cmd_fail(r, &e);
}

/* ---- diff ---- */

/* Reads a tree for a prefix, and a value for a single key. */
static int read_compared_file(
    struct tree *ret, struct selection s, const char *path, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf value = {0};
    int r;

    if (s.is_prefix) {
        r = selection_check_directory(s, reterr);
        return r != 0 ? r : tree_files_read(ret, s.key, path, reterr);
    }
    r = cmd_read_input(path, &value, reterr);
    tree_add(ret, (struct tree_entry){.value = strbuf_bytes(&value)});
    return r;
}

static int check_sides(const struct args *args, struct err *reterr)
{
    bool has_other = args->n_words > 1 || args_has(args, FLAG_TO_REV);

    if (args_has(args, FLAG_TO_FILE) && has_other) {
        return err_set(reterr, -EINVAL, "--file is the new side: leave out OTHER and --to-rev");
    }
    return has_other || args_has(args, FLAG_TO_FILE) || args_has(args, FLAG_REV)
        ? 0
        : err_set(reterr, -EINVAL, "nothing to compare with: add --rev, --file or a second key");
}

static int run_diff(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_tree_ struct tree before = {0}, after = {0};
    _cleanup_tree_secrets_ struct tree_secrets secrets = {0};
    _cleanup_changes_ struct changes c = {0};
    struct selection s = {args->words[0], args_has(args, FLAG_PREFIX)};
    struct selection other = {args->words[args->n_words - 1], s.is_prefix};
    int64_t from = 0, to = 0;
    int r = check_sides(args, &e);

    r = r != 0 ? r : read_revision(args, FLAG_REV, &from, &e);
    r = r != 0 ? r : read_revision(args, FLAG_TO_REV, &to, &e);
    r = r != 0 ? r : read_keys(&before, cli, (struct denied_keys){.keys = s}, from, &e);
    if (r == 0 && args_has(args, FLAG_TO_FILE)) {
        r = read_compared_file(&after, s, args->values[FLAG_TO_FILE], &e);
    } else if (r == 0) {
        r = read_keys(&after, cli, (struct denied_keys){.keys = other},
            from == 0 && to == 0 ? before.revision : to, &e);
        tree_forget_leases(&before);
        tree_forget_leases(&after);
    }
    r = r != 0 ? r : check_found(s, before.n + after.n, &e);
    r = r != 0 ? r : tree_secrets_read(&secrets, cli->rpc, args, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (args_has(args, FLAG_TO_FILE)) {
        tree_secrets_spare(&secrets, s, &before, &after);
    }
    c = changes_between(s, &before, &after, true);
    if (args_has(args, FLAG_KEYS_ONLY) || cli->format == OUTPUT_JSON) {
        changes_print(&c, cli, 0);
    } else {
        changes_print_diff(&c, cli, other, &secrets);
    }
    return c.n != 0 ? EXIT_SAID_NO : EXIT_DONE;
}

/* ---- revert ---- */

static int run_revert(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    _cleanup_tree_ struct tree now = {0}, then = {0};
    _cleanup_changes_ struct changes c = {0};
    _cleanup_arrival_ struct arrival arrival = {0};
    struct selection s = {args->words[0], args_has(args, FLAG_PREFIX)};
    int64_t revision = 0;
    int r = read_revision(args, FLAG_REV, &revision, &e);

    if (r == 0 && revision == 0) {
        r = err_set(&e, -EINVAL,
            "revert is for keys, and needs --rev REVISION; decree log KEY shows the revisions. "
            "For a version of the site, run decree rollback");
    }
    r = r != 0 ? r : arrival_prepare_if_asked(&arrival, cli, args, &e);
    r = r != 0 ? r : read_keys(&then, cli, (struct denied_keys){s, .writes = true}, revision, &e);
    r = r != 0 ? r : tree_store_read(&now, cli->rpc, s, 0, &e);
    r = r != 0 ? r : check_found(s, now.n + then.n, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    c = changes_between(s, &now, &then, true);
    r = changes_apply_and_wait(&c, &now, &then, &arrival, cli, args);
    if (r == EXIT_DONE && tree_drop_leased(&now) + tree_drop_leased(&then) != 0) {
        (void)fprintf(stderr, "decree: keys with a lease are neither brought back nor deleted\n");
    }
    return r;
}

const struct command cmd_export = {
    .name = "export",
    .usage = "PREFIX [PATH]",
    .summary = "write a tree of keys as YAML, as JSON or as a directory",
    .details =
        "Reads all keys at one revision, and names them without PREFIX, which ends with a\n"
        "slash or is \"\". Without PATH it writes to standard output. Keys with a lease,\n"
        "secret keys and keys below _decree/ are left out. YAML can hold any key and value.\n",
    .flags = {FLAG(FORMAT), FLAG(REV), FLAG(LEASED), FLAG(WITH_SECRETS)},
    .run = run_export,
};

const struct command cmd_import = {
    .name = "import",
    .usage = "[PREFIX] [PATH]",
    .summary = "set a tree of keys from a file, a directory, etcd, Consul or ZooKeeper",
    .details = "Puts the tree in PATH below PREFIX. PATH is YAML, JSON, a directory, or - for\n"
               "standard input. With --from-etcd it copies all keys, or the keys with PREFIX.\n"
               "Only differences are written, in one transaction. Exits with 1 if somebody else\n"
               "writes below PREFIX at the same time.\n"
               "--from-etcd first raises the revision above that of etcd, so that watchers read\n"
               "again. This compacts history.\n"
               "For keys of the v2 API, give --from-etcd a file with etcd's reply to\n"
               "/v2/keys/?recursive=true.\n"
               "--from-consul makes /app/a of Consul's key app/a, and keeps its flags. It uses\n"
               "CONSUL_HTTP_TOKEN, CONSUL_CACERT, CONSUL_CLIENT_CERT and CONSUL_CLIENT_KEY.\n"
               "--from-zookeeper copies all lasting znodes with their ACLs, in many transactions;\n"
               "HOST:PORT/app copies only /app. PREFIX is that of decree-zk, by default /zk/.\n",
    .flags = {FLAG(PRUNE), FLAG(DRY_RUN), FLAG(IN_PARTS), FLAG(LEASED), FLAG(FROM_ETCD),
        FLAG(KEEP_REVISION), FLAG(WITH_SECRETS), ETCD_LOGIN_FLAGS, ARRIVAL_FLAGS, FLAG(FROM_CONSUL),
        ZOOKEEPER_FLAGS},
    .flag_texts = FLAG_TEXTS({FLAG_WITH_SECRETS, "let --prune delete secret keys too"}),
    .run = run_import,
};

const struct command cmd_diff = {
    .name = "diff",
    .usage = "[KEY] [OTHER]",
    .summary = "compare your site with the live version, or keys with revisions, keys or files",
    .details =
        "Without KEY, it shows how the site's directory differs from the live version.\n"
        "Numbers are versions; for keys that are numbers, add --prefix. For directories, see\n"
        "decree help site diff.\n"
        "\n"
        "The old side is KEY, now or at --rev. The new side is OTHER or again KEY, now or at\n"
        "--to-rev; or it is --file. Exits with 1 if the sides differ.\n",
    .flags = {FLAG(PREFIX), FLAG(REV), FLAG(TO_REV), FLAG(TO_FILE), FLAG(KEYS_ONLY),
        FLAG(WITH_SECRETS)},
    .run = run_diff,
};

const struct command cmd_revert = {
    .name = "revert",
    .usage = "KEY --rev REVISION",
    .summary = "bring back a key or a tree as it was at a revision",
    .details =
        "Writes the old values and deletes newer keys, in one transaction. To undo a change,\n"
        "name the revision before it. A compacted revision comes from the audit log, unless\n"
        "that log has a gap or has cut a needed value.\n",
    .flags = {FLAG(PREFIX), FLAG(REV), FLAG(DRY_RUN), FLAG(IN_PARTS), ARRIVAL_FLAGS},
    .run = run_revert,
};
