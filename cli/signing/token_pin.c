/* The signers come from the directory, so a new host owes the store no trust. The host takes the
 * newest trusted version, and later versions. Before the first signature, it waits for an apply. */
#include "token_pin.h"

#include <errno.h>
#include <inttypes.h>

#include "clock.h"
#include "cluster_name.h"
#include "hint.h"
#include "signed_store_calls.h"
#include "signing_keys.h"
#include "table.h"

static int load_site(
    const struct cli *cli, const struct args *args, struct site *ret, struct err *reterr)
{
    struct cluster_name name;
    int r;

    if (!args_has(args, FLAG_HOST_GROUPS)) {
        return err_set(
            reterr, -EINVAL, "--site needs --group, since a pin has the groups of its host");
    }
    r = site_load(ret, args->values[FLAG_SITE], cli->cluster, reterr);
    if (r == 0 && !site_is_signed(ret)) {
        return err_set(reterr, -EINVAL,
            "--site: %s has no file " SITE_SIGNERS_FILE "; add it, or leave out --site",
            args->values[FLAG_SITE]);
    }
    if (r != 0) {
        return r;
    }
    r = cluster_name_read(cli->rpc, &name, reterr);
    if (r != 0) {
        return r;
    }
    return site_check_cluster(ret, name.text, reterr);
}

/* Each unwritten change of signers then has a serial from *ret_time_ms on. */
static int await_signers(struct rpc *rpc, int64_t *ret_time_ms, struct err *reterr)
{
    enum { LOOK_MS = 250 };
    int r = 0;

    for (bool has_told = false; r == 0; has_told = true) {
        json_auto_t *reply = NULL;

        *ret_time_ms = (int64_t)clock_wall_ms();
        r = rpc_call(rpc, V3_READ, "/kv/range",
            v3_keys(BYTES_LITERAL(SIGNERS_CHANGING "/"), BYTES_LITERAL(SIGNERS_CHANGING "0")),
            &reply, reterr);
        if (v3_int(reply, "count") == 0) {
            return r;
        }
        if (!has_told) {
            (void)fputs("decree: waiting for an apply that changes the signers\n", stderr);
        }
        r = rpc_idle(rpc, LOOK_MS);
    }
    return r;
}

static struct pin pin_base(
    struct signed_store *store, struct trust t, const struct versions *versions, int64_t time_ms)
{
    const int64_t now = signed_store_serial(store, t, time_ms) - 1;
    struct statement base = {.serial = now, .digest = ""};
    const struct version_record *record = signed_store_base(store, t, versions, &base);

    if (record == NULL) {
        hint_printf(stderr,
            "The store has no signed version yet, so these hosts take no services before the next: "
            "decree apply\n");
    } else {
        text_printf(stderr,
            "These hosts take only signed sites, from version %" PRId64
            " on, which %s signed at %s.\n",
            record->number, pairs_get(t.signers, base.key), text_time((uint64_t)base.serial).text);
    }
    return (struct pin){PIN_SET, t.cluster, "", .signers = t.signers, .token_serial = now,
        .serial = base.serial, .statement = base.digest};
}

int token_pin_make(const struct cli *cli, const struct args *args, char **ret, struct err *reterr)
{
    _cleanup_signed_store_ struct signed_store store = {0};
    _cleanup_versions_ struct versions versions = {0};
    _cleanup_str_list_ struct str_list groups = {0};
    _cleanup_site_ struct site site = {0};
    struct strbuf text = {0};
    int64_t time_ms = 0;
    struct pin p;
    int r = load_site(cli, args, &site, reterr);

    if (r != 0) {
        return r;
    }
    r = await_signers(cli->rpc, &time_ms, reterr);
    if (r != 0) {
        return r;
    }
    r = signed_store_read(&store, cli->rpc, NULL, reterr);
    if (r != 0) {
        return r;
    }
    r = versions_read(cli->rpc, &versions, reterr);
    if (r != 0) {
        return r;
    }
    p = signed_store_signers(&store, trust_of_site(&site, cli->cluster));
    if (p.state == PIN_SET && !pairs_have_same_keys(p.signers, site.signers)) {
        return err_set(reterr, -EINVAL,
            "--site: the signers in %s differ from the signers of the cluster. Run git pull, or "
            "apply the site first",
            args->values[FLAG_SITE]);
    }
    p = pin_base(&store, trust_of_site(&site, cli->cluster), &versions, time_ms);
    groups = str_list_split(args->values[FLAG_HOST_GROUPS]);
    p.groups = (struct texts){(char *const *)groups.items, groups.n};
    pin_format(&p, &text);
    *ret = strbuf_take_cstr(&text);
    return 0;
}
