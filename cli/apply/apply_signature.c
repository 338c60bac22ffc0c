/* Signs a version. A hostile store can keep each statement that it has seen, and show it to the
 * hosts later. So until a person has agreed, the command signs only a statement for a plan, with
 * which no host installs the version. */
#include <inttypes.h>

#include "apply_state.h"
#include "clock.h"
#include "fleet_pages.h"
#include "plan_keys.h"
#include "signed_scopes.h"
#include "signing_key.h"
#include "site_pack.h"

/* ---- tokens ---- */

/* Returns the key with which this apply blocks new join tokens. The caller frees it. */
static char *hold_key(const struct apply_signature *s)
{
    return xasprintf(SIGNERS_CHANGING "/%" PRId64, s->changing->id);
}

int apply_check_token_hold(struct apply *a)
{
    _cleanup_free_ char *key = NULL;
    json_auto_t *reply = NULL;
    int r;

    if (a->signature.changing == NULL || a->result.is_written) {
        return 0;
    }
    key = hold_key(&a->signature);
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/range", v3_keys(bytes_str(key), (struct bytes){0}),
        &reply, &a->error);
    if (r == 0 && v3_int(reply, "count") == 0) {
        return err_set(&a->error, CMD_SAID_NO,
            "this apply has paused for too long, so a new token could miss its change of signers. "
            "Nothing is written. Apply the site again");
    }
    return r;
}

/* Blocks new join tokens while the signers change. A host ignores a change of signers that is older
 * than its token (pin.h). So if a token were made between this signature and the write of the
 * version, its host would keep the former signers. */
static int hold_tokens(struct apply *a)
{
    enum { TTL_S = 180 }; /* no renewal runs while a person types a passphrase */
    struct apply_signature *s = &a->signature;
    _cleanup_free_ char *key = NULL;
    int r;

    if (!changeset_changes_signers(&a->change) || s->changing != NULL) {
        return 0;
    }
    r = plan_lease_grant(a->cli->rpc, TTL_S, &s->changing, &a->error);
    if (r != 0) {
        return r;
    }
    key = hold_key(s);
    return rpc_call(a->cli->rpc, V3_HARMLESS, "/kv/txn",
        json_pack("{s:[o]}", "success",
            v3_put_operation(bytes_str(key), BYTES_LITERAL(""), s->changing->id)),
        NULL, &a->error);
}

/* ---- the statement ---- */

static void warn_of_lost_signers(struct apply *a, const char *key)
{
    const struct pairs stored =
        signed_store_claimed_signers(&a->change.signing.store, a->change.signing.trust);

    if (a->store.reach.has_gone_back && stored.keys.n > 0 && pairs_get(stored, key) == NULL) {
        apply_warn(a,
            "the restored store has lost the version that added your key. A host "
            "that has missed that version will be held; run there: decree pin. "
            "Also replace older tokens from token create --site");
    }
}

int apply_sign(struct apply *a, enum statement_purpose purpose)
{
    const struct signing *s = &a->change.signing;
    struct statement statement = {.cluster = s->trust.cluster,
        .purpose = purpose,
        .site = site_statement_digest(&a->memory, &a->change.site),
        .signers = a->change.site.signers,
        .from = s->from};
    int r = purpose == STATEMENT_FOR_APPLY ? hold_tokens(a) : 0;

    if (r != 0) {
        return r;
    }
    statement.serial = signed_store_serial(&s->store, s->trust, (int64_t)clock_wall_ms());
    for (const struct site_group *g = a->change.site.groups;
        g < a->change.site.groups + a->change.site.n_groups; g++) {
        pairs_add(&a->memory, &statement.bundles, g->name,
            statement_digest(&a->memory, strbuf_bytes(&g->bundle.whole)));
    }
    r = signing_key_sign(&a->memory, s->usable, &statement, &a->error);
    if (r != 0) {
        return r;
    }
    if (a->signature.statement.serial == 0) {
        warn_of_lost_signers(a, statement.key);
    }
    a->signature.statement = statement;
    a->record.statement = (const char *)statement.stored.data;
    a->record.signer = pairs_get(s->usable, statement.key);
    /* Replace the statement proposed before the question. */
    for (size_t i = 0; i < a->proposal.bundles.n; i++) {
        if (strstr((const char *)a->proposal.bundles.entries[i].key.data,
                SITE_PROPOSED SITE_PROPOSED_SIGNED) != NULL) {
            a->proposal.bundles.entries[i].value = statement.stored;
        }
    }
    return 0;
}

/* ---- after the write ---- */

json_t *apply_list_unpinned(const struct apply *a)
{
    json_t *names = json_array();

    for (size_t i = 0; i < a->store.fleet.n && a->change.signing.is_on; i++) {
        const struct host_head *head = &a->store.fleet.hosts[i]->head;

        if (head->takes_site && head->pin == PIN_UNPINNED) {
            (void)json_array_append_new(names, text_json(head->name));
        }
    }
    return names;
}

void apply_name_pins(struct apply *a, const json_t *unpinned)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *lists = json_object();
    const json_t *names;
    const char *title;

    if (json_array_size(unpinned) == 0 || fleet_read_brief(a->cli->rpc, &fleet, &a->error) != 0) {
        return;
    }
    v3_for_each (name, unpinned) {
        const struct host_record *host = fleet_find(&fleet, json_string_value(name));

        if (host != NULL && host->head.pin != PIN_UNPINNED) {
            names_add(lists, "Pinned from now on", host->head.name);
        } else if (host != NULL) {
            names_add(lists, "Not pinned yet", host->head.name);
        }
    }
    json_object_foreach(lists, title, names)
    {
        _cleanup_free_ char *text = names_brief(names);

        apply_say(a, "%s: %s.\n", title, text);
    }
}
