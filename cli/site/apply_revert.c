/* What only a revert needs: its target, and the secrets that the hosts had then. Versions hold no
 * secret from --secrets, so these come from the history of the store. */
#include <inttypes.h>

#include "apply.h"
#include "canary_record.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "site_diff.h"

static const json_t *first_pair(const json_t *reply)
{
    return json_array_get(json_object_get(reply, "kvs"), 0);
}

int apply_end_canaries(struct apply *a)
{
    json_auto_t *key = v3_keys(BYTES_LITERAL(PLAN_OPEN), (struct bytes){0}), *reply = NULL;
    json_auto_t *question = NULL;
    _cleanup_free_ char *memory = NULL;
    struct bytes text;

    /* The next step reports a missing right. */
    (void)rpc_call(a->cli->rpc, V3_READ, "/kv/range", json_incref(key), &reply, NULL);
    text = v3_bytes(first_pair(reply), "value", &memory);
    question = json_loadb((const char *)text.data, text.len, 0, NULL);
    if (!canary_question_is(question)) {
        return 0;
    }
    apply_say(a, "Another apply has canaries under way; they go back.\n");
    return rpc_call(a->cli->rpc, V3_WRITE, "/kv/deleterange", json_incref(key), NULL, &a->error);
}

/* ---- secrets ---- */

/* The first version after the target, or NULL. */
static const json_t *successor(const struct apply *a)
{
    const json_t *ret = NULL;

    v3_for_each (record, a->records) {
        ret = v3_int(record, "version") > v3_int(a->target, "version") ? record : ret;
    }
    return ret;
}

static bool is_of_later_version(const struct apply *a, int64_t revision)
{
    v3_for_each (record, a->records) {
        if (v3_int(record, "revision") == revision) {
            return revision > v3_int(a->target, "revision");
        }
    }
    return false;
}

static void list_secrets(const json_t *record, struct tree *ret)
{
    v3_for_each (secret, json_object_get(record, "secrets")) {
        _cleanup_free_ char *memory = NULL;

        tree_add(ret, (struct tree_entry){.key = v3_bytes(secret, "key", &memory)});
    }
    (void)tree_sort(ret);
}

static int restore_secret(struct apply *a, struct bytes key, const struct tree_entry *now)
{
    json_t *request = v3_keys(key, (struct bytes){0});
    json_auto_t *reply = NULL;
    _cleanup_free_ char *memory = NULL;
    int r;

    json_object_set_new(request, "revision", v3_from_int(v3_int(successor(a), "revision") - 1));
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/range", request, &reply, &a->error);
    if (r == V3_REFUSED) { /* it has just read the same key, so only the revision can be at fault */
        a->n_lost_secrets++;
        site_diff_value((struct key_change){.key = key, .before = now}, "lost", key,
            apply_rows(a, "values"), &a->text);
        return 0;
    }
    tree_add(first_pair(reply) != NULL ? &a->secrets : &a->unwanted_secrets,
        (struct tree_entry){.key = key, .value = v3_bytes(first_pair(reply), "value", &memory)});
    return r;
}

/* A secret that somebody has put or deleted since stays, as any other value does. */
static int restore_secrets(struct apply *a)
{
    _cleanup_tree_ struct tree of_head = {0}, all = {0}, now = {0};
    int r;

    list_secrets(a->head, &of_head);
    list_secrets(a->head, &all);
    list_secrets(a->target, &all);
    r = values_read(a->cli->rpc, &all, &now, &a->error);
    for (size_t i = 0; i < all.n && r == 0; i++) {
        struct bytes key = all.entries[i].key;
        const struct tree_entry *e = tree_find(&now, key);

        if (tree_find(&a->site.values, key) == NULL &&
            (e != NULL ? is_of_later_version(a, e->revision) : tree_find(&of_head, key) == NULL)) {
            r = restore_secret(a, key, e);
        }
    }
    (void)tree_sort(&a->secrets);
    (void)tree_sort(&a->unwanted_secrets);
    return r;
}

int apply_load_target(struct apply *a, const char *word)
{
    int r = outcomes_read(a->cli->rpc, a->records, &a->error);

    a->target = word == NULL ? outcomes_last_good(a->records, 1) : NULL;
    if (r == 0 && a->target == NULL && word == NULL && json_array_size(a->records) > 1) {
        return err_set(&a->error, CMD_SAID_NO,
            "hosts have refused all earlier versions; name one from decree site log");
    }
    r = r != 0 || a->target != NULL ? r : versions_find(a->records, word, 1, &a->target, &a->error);
    r = r != 0 ? r : versions_load(a->cli->rpc, a->target, &a->site, &a->error);
    if (json_object_get(a->target, "commit") != NULL) {
        a->checkout = json_pack("{s:s, s:s}", "commit", v3_text(a->target, "commit"), "ancestors",
            v3_text(a->target, "ancestors"));
    }
    a->message = xasprintf("back to version %" PRId64, v3_int(a->target, "version"));
    return r != 0 ? r : restore_secrets(a);
}
