/* pin: replaces the pin of this host by what the store offers. No signature proves the offer, so
 * root on the host has to judge it. An agent that refuses the site sees the new file at once. */
#include <errno.h>

#include "agent_identity.h"
#include "deploy_commands.h"
#include "file.h"
#include "groups.h"
#include "pin_file.h"
#include "signed_store_calls.h"
#include "state_dir.h"
#include "table.h"
#include "this_host.h"

static int check_directory(const char *state_dir, struct err *reterr)
{
    if (access(state_dir, W_OK) < 0 && errno == EACCES) {
        return err_set(reterr, V3_REFUSED, "only root can pin this host; use sudo");
    }
    if (!file_exists(state_dir, STATE_LOCK)) {
        return err_set(reterr, -EINVAL,
            "no agent has its state in %s: run this on the host, or add --state-dir", state_dir);
    }
    return 0;
}

/* ---- the offer ---- */

/* The agent of a member has no certificate of its own. */
static const char *name_of_host(
    struct arena *a, const struct cli *cli, const char *state_dir, const struct pin *present)
{
    _cleanup_free_ char *credentials = xasprintf("%s/" CREDENTIALS_DIR, state_dir);
    _cleanup_free_ char *joined = agent_identity_name(credentials);
    const char *configured = this_host_setting(cli->host, HOST_NAME);

    if (joined != NULL || configured != NULL) {
        return text_keep(a, joined != NULL ? joined : configured);
    }
    return present->state == PIN_SET ? present->host : address_host_name();
}

/* A name from the store must not add a line to the pin. */
static int read_groups(struct rpc *rpc, const char *host, struct signed_store *store,
    struct texts *ret, struct err *reterr)
{
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", host), *memory = NULL;
    json_auto_t *reply = NULL, *membership = NULL;
    int r = rpc_call(
        rpc, V3_READ, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}), &reply, reterr);

    membership =
        json_of_text(v3_bytes(json_array_get(json_object_get(reply, "kvs"), 0), "value", &memory));
    if (r == 0 && (membership == NULL || !join_name_is_valid(host))) {
        return err_set(reterr, CMD_SAID_NO,
            "the store knows no groups of a host %s; see decree group add", host);
    }
    *ret = field_texts(&store->memory, membership, "groups");
    for (size_t i = 0; i < ret->n && r == 0; i++) {
        r = groups_check_name(ret->items[i], reterr);
        if (r != 0) {
            return r;
        }
        r = signed_store_read(store, rpc, ret->items[i], reterr);
    }
    return r;
}

/* A new group has no statement before the next apply, so the signers stay as they are. */
static struct pin offer_of(const struct signed_store *store, const struct pin *present)
{
    const struct pin offered = pin_offered(statements_newest(&store->written), &store->history);

    return offered.state == PIN_SET ? offered : *present;
}

static bool is_switched_off(const struct signed_store *store)
{
    return store->written.n == 0 &&
        statements_newest(&store->history)->purpose == STATEMENT_FOR_OFF;
}

/* ---- the question ---- */

static void show_line(const char *label, const char *offered, const char *present)
{
    text_printf(stderr, "  %-8s %s", label, offered);
    if (strcmp(offered, present) != 0) {
        text_printf(stderr, "   (until now: %s)", present);
    }
    (void)fputc('\n', stderr);
}

/* The caller's. */
static char *join_groups(const struct pin *p)
{
    json_auto_t *list = texts_json(p->groups);

    return p->groups.n > 0 ? cmd_join(list, ", ") : xstrdup("none");
}

/* A key's name is only a comment, so the mark stands before it. */
static void show_signers(struct pairs offered, struct pairs present)
{
    for (size_t i = 0; i < offered.keys.n; i++) {
        const char *key = offered.keys.items[i];

        text_printf(stderr, "  %-8s %s %s\n",
            pairs_get(present, key) != NULL ? "signer" : "NEW KEY", key, offered.values.items[i]);
    }
    for (size_t i = 0; i < present.keys.n; i++) {
        if (pairs_get(offered, present.keys.items[i]) == NULL) {
            text_printf(stderr, "  %-8s %s %s\n", "removed", present.keys.items[i],
                present.values.items[i]);
        }
    }
}

static void show_offer(const struct pin *offered, const struct pin *present)
{
    const struct pin *before = present->state == PIN_SET ? present : offered;
    _cleanup_free_ char *groups = join_groups(offered), *groups_before = join_groups(before);

    (void)fputs("The store offers this pin. Compare new keys with: ssh-keygen -l -f site/signers\n",
        stderr);
    show_line("cluster", offered->cluster, before->cluster);
    show_line("host", offered->host, before->host);
    show_line("groups", groups, groups_before);
    show_line(offered->serial < before->serial ? "OLDER" : "signed",
        text_time((uint64_t)offered->serial).text, text_time((uint64_t)before->serial).text);
    show_signers(offered->signers, present->signers);
}

static int confirm(const struct args *args, struct err *reterr)
{
    if (args_has(args, FLAG_YES)) {
        return 0;
    }
    if (isatty(STDIN_FILENO) != 1) {
        return err_set(reterr, -EINVAL,
            "nobody can be asked, so the pin stays. Use ssh -t, or add --yes to trust the store");
    }
    (void)fputs("Let these keys run any command as root on this host? [y/N] ", stderr);
    return cmd_read_yes() ? 0 : err_set(reterr, CMD_SAID_NO, "the pin stays as it is");
}

static int run_pin(struct cli *cli, const struct args *args)
{
    const char *state_dir = args_has(args, FLAG_STATE_DIR)
        ? args->values[FLAG_STATE_DIR]
        : this_host_setting(cli->host, HOST_STATE_DIR);
    _cleanup_signed_store_ struct signed_store store = {0};
    const struct pin present = pin_file_load(&store.memory, state_dir);
    const char *host = name_of_host(&store.memory, cli, state_dir, &present);
    _cleanup_err_ struct err e = {0};
    struct texts groups = {0};
    struct pin offered;
    int r = check_directory(state_dir, &e);

    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = read_groups(cli->rpc, host, &store, &groups, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    offered = offer_of(&store, &present);
    offered.host = host;
    offered.groups = groups;
    if (present.state != PIN_NONE && is_switched_off(&store)) {
        r = err_set(&e, CMD_SAID_NO,
            "the store says that signing is off, but this host cannot verify that. If your team "
            "has "
            "switched it off, delete %s/" STATE_PIN,
            state_dir);
        return cmd_fail(r, &e);
    }
    if (offered.state != PIN_SET) {
        r = err_set(&e, CMD_SAID_NO,
            "the groups of this host have no signed site; apply a site with the file signers "
            "first");
        return cmd_fail(r, &e);
    }
    show_offer(&offered, &present);
    r = confirm(args, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = pin_file_save(state_dir, &offered, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (store.written.n == 0 && groups.n > 0) {
        text_printf(stderr,
            "Its groups have no signed site, so it waits for the next signed apply. To let it take "
            "unsigned sites instead, delete %s/" STATE_PIN ".\n",
            state_dir);
    }
    return cmd_say(cli,
        json_pack("{s:s, s:o, s:o, s:o}", "host", host, "cluster", text_json(offered.cluster),
            "groups", texts_json(groups), "signers", texts_json(offered.signers.keys)),
        "%s is pinned. See: decree hosts\n", host);
}

const struct command cmd_pin = {
    .name = "pin",
    .summary = "on a host of a signed site: accept new groups, keys or a cluster's name",
    .details =
        "Run it as root on the host. It shows the signers and groups that the store offers,\n"
        "asks, and replaces the pin. The host then takes the current version at once.\n",
    .flags = {FLAG(YES), FLAG(STATE_DIR)},
    .flag_texts =
        FLAG_TEXTS({FLAG_YES, "do not ask; this trusts the store, which may add its own key"}),
    .run = run_pin,
};
