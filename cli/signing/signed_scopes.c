/* Follows the gate of the hosts (value_gate.c), but for all services at once. A key is live if any
 * service takes it as live, and free if no service reads it. */
#include "signed_scopes.h"

#include "replace.h"
#include "services_config.h"
#include "site_derived.h"
#include "value_list.h"
#include "values_txn.h"

static void add_scopes(struct arena *a, const struct service_scopes *list, struct texts *all)
{
    for (size_t i = 0; i < list->n; i++) {
        _cleanup_free_ char *scope = text_replace(list->scopes[i], SITE_ANY_HOST, SITE_HOST_WORD);

        if (scope[0] == '/' && !texts_have(*all, scope)) {
            texts_add(a, all, scope);
        }
    }
}

static bool covers(struct texts scopes, struct bytes key)
{
    for (size_t i = 0; i < scopes.n; i++) {
        if (site_scope_covers(scopes.items[i], key)) {
            return true;
        }
    }
    return false;
}

/* Two scopes overlap in the narrower scope, so each scope of both lists is a candidate. */
static void add_mixed(struct arena *a, const struct service *s, struct signed_scopes *all)
{
    struct texts read = {0}, live = {0};

    add_scopes(a, &s->parts.fixed, &read);
    add_scopes(a, &s->live, &live);
    for (size_t i = 0; i < read.n + all->live.n; i++) {
        const char *scope = i < read.n ? read.items[i] : all->live.items[i - read.n];
        const bool is_ordinary = covers(read, bytes_str(scope)) && !covers(live, bytes_str(scope));

        if (is_ordinary && covers(all->live, bytes_str(scope)) && !texts_have(all->mixed, scope)) {
            texts_add(a, &all->mixed, scope);
        }
    }
}

struct signed_scopes signed_scopes_of(struct arena *a, const struct site *s)
{
    struct signed_scopes all = {
        .free = (const char *)arena_copy(a, strbuf_bytes(&s->unsigned_scopes)).data};

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            add_scopes(a, &g->config->services[i]->parts.fixed, &all.read);
            add_scopes(a, &g->config->services[i]->live, &all.live);
        }
    }
    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            add_mixed(a, g->config->services[i], &all);
        }
    }
    return all;
}

struct signed_scopes signed_scopes_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);

    return (struct signed_scopes){field_texts(a, json, "read"), field_texts(a, json, "live"),
        field_texts(a, json, "mixed"), field_text(a, json, "unsigned")};
}

void signed_scopes_write(const struct site *s, bool is_signed, json_t *operations)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct signed_scopes all = signed_scopes_of(&memory, is_signed ? s : &(struct site){0});
    _cleanup_free_ char *text =
        json_take_text(json_pack("{s:o, s:o, s:o, s:o}", "read", texts_json(all.read), "live",
            texts_json(all.live), "mixed", texts_json(all.mixed), "unsigned", text_json(all.free)));

    values_txn_add(operations,
        &(struct tree_entry){.key = BYTES_LITERAL(SIGNED_SCOPES),
            .value = bytes_str(text),
            .is_deleted = !is_signed});
}

bool signed_scopes_is_mixed(const struct signed_scopes *scopes, struct bytes key)
{
    return signed_scopes_rule(scopes, key) == KEY_IS_LIVE && covers(scopes->mixed, key);
}

enum key_rule signed_scopes_rule(const struct signed_scopes *scopes, struct bytes key)
{
    if (site_is_derived(key)) {
        return KEY_IS_SIGNED;
    }
    if (!covers(scopes->read, key) || value_list_is_unsigned(bytes_str(scopes->free), key)) {
        return KEY_IS_FREE;
    }
    return covers(scopes->live, key) ? KEY_IS_LIVE : KEY_IS_SIGNED;
}
