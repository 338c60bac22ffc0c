/* Adds the lists of values to a signed site, and signs it. The store keeps each statement that it
 * has seen. So before a person has agreed, a statement is only `for plan`. */
#include <inttypes.h>

#include "apply.h"
#include "clock.h"
#include "fleet_pages.h"
#include "groups.h"
#include "plan_keys.h"
#include "signed_scopes.h"
#include "signing_key.h"
#include "site_diff.h"
#include "site_pack.h"

/* ---- lists ---- */

/* A deployer cannot make a group. But the store must not drop a signed secret by hiding its group.
 */
static bool is_known_group(const struct apply *a, const char *name)
{
    const struct site *base = a->signing.verified;

    return groups_index(a->groups, name) >= 0 ||
        (base != NULL && site_find_group(base, name) != NULL);
}

int apply_add_groups_of_secrets(struct apply *a)
{
    const struct tree *secrets = &a->site.secrets.values;
    const size_t n_files = a->site.files.n;

    for (size_t i = 0; i < secrets->n; i++) {
        const struct bytes key = secrets->entries[i].key, group = layered_key_parse(key).group;
        _cleanup_free_ char *name = NULL, *path = NULL;

        if (group.len == 0 || !apply_signs_secret(a, key)) {
            continue;
        }
        name = xstrndup((const char *)group.data, group.len);
        path = xasprintf("%s/" SITE_GROUP_LIST, name);
        if (site_find_group(&a->site, name) == NULL && is_known_group(a, name)) {
            tree_add(&a->site.files, (struct tree_entry){.key = bytes_str(path)});
        }
    }
    return a->site.files.n > n_files ? site_parse(&a->site, &a->error) : 0;
}

static int seal_secrets(struct apply *a, struct sealed *ret)
{
    const struct tree *staying = &a->secrets.staying, *supplied = &a->secrets.supplied.values;

    for (size_t i = 0; i < staying->n; i++) {
        const struct bytes key = staying->entries[i].key;
        const struct tree_entry *e = tree_find(&a->signing.sealed.secrets.values, key);

        if (!apply_signs_secret(a, key)) {
            continue;
        }
        if (e == NULL) {
            return err_set(&a->error, CMD_SAID_NO,
                "no present signer has signed the secret %s, and the store's word does not count. "
                "Give it "
                "with --secrets, or delete it with --secrets and --prune. Nothing is written",
                (const char *)key.data);
        }
        tree_add(&ret->secrets.values, *e);
    }
    for (size_t i = 0; i < supplied->n; i++) {
        if (apply_signs_secret(a, supplied->entries[i].key)) {
            sealed_add(ret, &supplied->entries[i]);
        }
    }
    (void)tree_sort(&ret->secrets.values);
    return 0;
}

/* These lines go on in the new version, and rest on the store's word. */
static void show_given_up(struct apply *a, const struct site_group *g)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_GIVEN_UP, g->name);
    const struct tree_entry *last = tree_find(&a->last.files, bytes_str(path));
    const struct site *site = a->signing.base == &a->signing.older ? a->signing.base : NULL;
    const struct tree_entry *base = site != NULL ? tree_find(&site->files, bytes_str(path)) : NULL;

    if (last != NULL && !same_value(last, base)) {
        strbuf_printf(&a->result.text,
            "adopt    group %s: the store's rules for removing files; off means: only where its "
            "`when` is false",
            g->name);
        site_diff_lines(
            base != NULL ? base->value : (struct bytes){0}, last->value, &a->result.text);
        strbuf_append_char(&a->result.text, '\n');
    }
}

int apply_add_lists(struct apply *a)
{
    struct apply_signing *s = &a->signing;
    _cleanup_sealed_ struct sealed sealed = {.salt = s->sealed.salt};
    int r = seal_secrets(a, &sealed);

    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < a->site.n_groups; i++) {
        str_list_put(&s->store.groups, a->site.groups[i].name);
        if (!s->trusts_last) {
            show_given_up(a, &a->site.groups[i]);
        }
    }
    site_add_lists(&a->site, &sealed, strbuf_bytes(&a->marks), &a->derived);
    r = a->options.is_revert ? 0 : site_check_sizes(&a->site, &a->error);
    if (r != 0) {
        err_prefix(&a->error, "each group of a signed site has a copy of its values");
    }
    return r;
}

/* ---- what the signer must read ---- */

/* A first signature has no verified version to compare with. */
static bool has_unverified_parts(const struct apply *a)
{
    const struct apply_signing *s = &a->signing;

    if (a->options.is_revert) {
        return s->is_of_former_signer;
    }
    if (!s->is_on || s->trusts_last) {
        return false;
    }
    for (size_t i = 0; i < a->fleet.n && a->head->number != 0; i++) {
        if (pin_refuses(a->fleet.hosts[i]->head.pin)) {
            return true;
        }
    }
    return s->verified != NULL || s->pinned.keys.n > 0;
}

/* The store can mark a value that it has forged. So its marks count only in output that may reach a
 * log, and hide nothing from a person who is asked. */
static void choose_marks(const struct apply *a, struct strbuf *ret)
{
    const struct site *site = a->signing.verified != NULL ? a->signing.verified : &a->site;

    strbuf_append_bytes(ret, strbuf_bytes(&site->marks));
    if (!apply_can_ask(a) || a->options.has_consent || a->options.is_dry_run) {
        strbuf_append_char(ret, '\n');
        strbuf_append_bytes(ret, strbuf_bytes(&a->marks));
    }
}

static void warn_of_hidden_rows(struct apply *a)
{
    v3_for_each (row, a->result.unverified) {
        if (json_is_true(json_object_get(row, "hidden"))) {
            _cleanup_free_ char *text =
                xasprintf("you would sign %s%s without seeing all of it. Read it %s",
                    v3_text(row, "path"), v3_text(row, "key"),
                    a->options.is_revert ? "with decree site export" : "in the directory");

            apply_warn(a, bytes_str(text));
        }
    }
}

void apply_show_unverified(struct apply *a)
{
    const struct site *verified = a->signing.verified;
    _cleanup_strbuf_ struct strbuf marks = {0};
    size_t n_secrets;

    if (!has_unverified_parts(a)) {
        return;
    }
    if (verified != NULL) {
        apply_say(a,
            "You sign this whole difference from version %" PRId64
            ", the last version of a present signer:\n",
            a->signing.verified_number);
    } else {
        apply_say(a, "The store has no version of a present signer, so you sign all of this:\n");
    }
    a->result.unverified = json_array();
    choose_marks(a, &marks);
    n_secrets = site_diff_whole(verified != NULL ? verified : &(struct site){0}, &a->site,
        strbuf_bytes(&marks), a->result.unverified, &a->result.text);
    apply_say(a, "%s\n", json_array_size(a->result.unverified) == 0 ? "Nothing differs.\n" : "");
    a->signing.has_unverified = json_array_size(a->result.unverified) > 0;
    warn_of_hidden_rows(a);
    if (n_secrets > 0 && a->options.is_revert) {
        apply_warn(a,
            BYTES_LITERAL("you would sign secrets of a former signer without seeing them. To keep "
                          "the current secrets, add --keep-secrets"));
    }
}

void apply_warn_of_first_signature(struct apply *a)
{
    bool has_other_changes = json_array_size(a->result.values) > 0;

    if (!a->signing.is_on || a->signing.base != NULL) {
        return;
    }
    v3_for_each (row, a->result.files) {
        has_other_changes = has_other_changes || strchr(v3_text(row, "path"), '/') != NULL;
    }
    if (has_other_changes && a->head->number != 0) {
        apply_warn(a,
            BYTES_LITERAL(
                "no present signer has signed an earlier version, so decree rollback cannot "
                "undo these changes. It is safer to apply the change of " SITE_SIGNERS_FILE
                " alone first"));
    }
}

/* ---- the statement ---- */

static void warn_of_lost_signers(struct apply *a, const char *key)
{
    const struct pairs stored = signed_store_claimed_signers(&a->signing.store, a->signing.trust);

    if (apply_store_went_back(a) && stored.keys.n > 0 && pairs_get(stored, key) == NULL) {
        apply_warn(a,
            BYTES_LITERAL("the restored store has lost the version that added your key. A host "
                          "that has missed that version will be held; run there: decree pin. "
                          "Also replace older tokens from token create --site"));
    }
}

int apply_sign(struct apply *a, enum statement_purpose purpose)
{
    struct apply_signing *s = &a->signing;
    struct statement statement = {.cluster = s->trust.cluster,
        .purpose = purpose,
        .site = site_statement_digest(&a->memory, &a->site),
        .signers = a->site.signers,
        .from = s->from};
    int r = purpose == STATEMENT_FOR_APPLY ? apply_hold_tokens(a) : 0;

    if (r != 0) {
        return r;
    }
    statement.serial = signed_store_serial(&s->store, s->trust, (int64_t)clock_wall_ms());
    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        pairs_add(&a->memory, &statement.bundles, g->name,
            statement_digest(&a->memory, strbuf_bytes(&g->bundle.whole)));
    }
    r = signing_key_sign(&a->memory, s->usable, &statement, &a->error);
    if (r != 0) {
        return r;
    }
    if (s->statement.serial == 0) {
        warn_of_lost_signers(a, statement.key);
    }
    s->statement = statement;
    a->record.statement = (const char *)statement.stored.data;
    a->record.signer = pairs_get(s->usable, statement.key);
    for (size_t i = 0; i < a->bundles.n; i++) { /* of the plan before the question */
        if (strstr((const char *)a->bundles.entries[i].key.data,
                SITE_PROPOSED SITE_PROPOSED_SIGNED) != NULL) {
            a->bundles.entries[i].value = statement.stored;
        }
    }
    return 0;
}

/* ---- after the write ---- */

void apply_repair_scopes(struct apply *a)
{
    json_auto_t *writes = json_array(), *reply = NULL;
    const json_t *wanted, *stored;
    json_t *is_current;

    if (!a->signing.is_on ||
        rpc_call(a->cli->rpc, V3_READ, "/kv/range",
            v3_keys(BYTES_LITERAL(SIGNED_SCOPES), (struct bytes){0}), &reply, &a->error) != 0) {
        return;
    }
    signed_scopes_write(&a->site, true, writes);
    wanted = json_object_get(json_array_get(writes, 0), "request_put");
    stored = json_array_get(json_object_get(reply, "kvs"), 0);
    if (json_equal(json_object_get(wanted, "value"), json_object_get(stored, "value"))) {
        return;
    }
    is_current = v3_compare_mod(
        v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0}), "LESS", a->head->revision + 1);
    (void)rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o], s:O}", "compare", is_current, "success", writes), NULL, &a->error);
}

json_t *apply_list_unpinned(const struct apply *a)
{
    json_t *names = json_array();

    for (size_t i = 0; i < a->fleet.n && a->signing.is_on; i++) {
        const struct host_head *head = &a->fleet.hosts[i]->head;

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
            names_add(lists,
                host_head_knows_pins(&host->head) ? "Not pinned yet" : "Too old to check",
                host->head.name);
        }
    }
    json_object_foreach(lists, title, names)
    {
        _cleanup_free_ char *text = names_brief(names);

        apply_say(a, "%s: %s.\n", title, text);
    }
}
