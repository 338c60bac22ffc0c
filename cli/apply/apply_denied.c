/* The store denies a request as a whole, and does not say for which key. So after a denial, each
 * first part of the site's keys is tested by itself, with a write in a dead branch. The user gets
 * all missing permissions at once, as commands for root. */
#include "apply.h"
#include "cert.h"
#include "file.h"
#include "shell_word.h"

enum { TESTED_KEYS_MAX = 60, CERTIFICATE_BYTES_MAX = 1024 * 1024 };

/* The caller's. */
static char *user_of(const struct cli *cli)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct cert_facts facts;

    if (cli->token == NULL && cli->tls.cert != NULL) {
        (void)file_read(cli->tls.cert, CERTIFICATE_BYTES_MAX, &text, NULL);
    }
    return shell_word(cert_read(strbuf_cstr(&text), &facts) ? facts.name : "USER");
}

/* The store checks the permissions for both branches of a txn. Without a compare, it runs the
 * first. */
static bool is_denied(struct apply *a, json_t *keys)
{
    _cleanup_err_ struct err e = {0};
    json_t *never = json_array();
    const json_t *unused;
    const char *key;

    json_object_foreach(keys, key, unused)
    {
        json_array_append_new(
            never, json_pack("{s:o}", "request_range", v3_keys(bytes_str(key), (struct bytes){0})));
        json_array_append_new(never, v3_put_operation(bytes_str(key), BYTES_LITERAL(""), 0));
    }
    (void)rpc_call(a->cli->rpc, V3_READ, "/kv/txn", json_pack("{s:o}", "failure", never), NULL, &e);
    return e.cause == DECREE_EPERMISSION_DENIED;
}

/* parts: {"/web/" or "/env": {KEY: true}}. The role for deployers covers the layers. */
static void add_key(json_t *parts, struct bytes key)
{
    _cleanup_free_ char *whole = xstrndup((const char *)key.data, key.len), *part = NULL;

    if (whole[0] != '/' || layered_key_parse(key).setting.len < key.len) {
        return;
    }
    part = xstrndup(whole, MIN(strcspn(whole + 1, "/") + 2, key.len));
    if (json_object_get(parts, part) == NULL) {
        (void)json_object_set_new(parts, part, json_object());
    }
    if (json_object_size(json_object_get(parts, part)) < TESTED_KEYS_MAX) {
        (void)json_object_set_new(json_object_get(parts, part), whole, json_true());
    }
}

/* A value at the top has its shape in a key below it. The caller's. */
static json_t *list_parts(const struct apply *a)
{
    const struct tree *const trees[] = {&a->site.values, &a->site.shapes, &a->last.values};
    json_t *parts = json_object();

    for (struct bytes rest = strbuf_bytes(&a->site.marks); rest.len > 0;) {
        add_key(parts, bytes_cut(&rest, '\n'));
    }
    for (size_t t = 0; t < ARRAY_SIZE(trees); t++) {
        for (size_t i = 0; i < trees[t]->n; i++) {
            const struct bytes key = trees[t]->entries[i].key;
            _cleanup_free_ char *below = xasprintf("%s/", (const char *)key.data);

            add_key(parts, bytes_str(below));
            if (trees[t] != &a->site.shapes) {
                add_key(parts, key);
            }
        }
    }
    return parts;
}

static void add_grant(struct strbuf *out, const char *role, const char *right, const char *key)
{
    _cleanup_free_ char *word = shell_word(key);

    strbuf_printf(out, "\n  decree role grant-permission %s %s %s%s", role, right,
        key[strlen(key) - 1] == '/' ? "--prefix " : "", word);
}

static void add_user_grants(struct apply *a, const char *user, struct strbuf *out)
{
    _cleanup_free_ char *role = xasprintf("deploy-%s", user);
    _cleanup_strbuf_ struct strbuf grants = {0};
    json_auto_t *parts = list_parts(a);
    const char *part;
    json_t *keys;

    json_object_foreach(parts, part, keys)
    {
        if (is_denied(a, keys)) {
            add_grant(&grants, role, "readwrite", part);
        }
    }
    /* Users may look at their own roles. */
    if (grants.len > 0 &&
        rpc_call(a->cli->rpc, V3_READ, "/auth/role/get", json_pack("{s:s}", "role", role), NULL,
            NULL) != 0) {
        strbuf_printf(
            out, "\n  decree role add %s\n  decree user grant-role %s %s", role, user, role);
    }
    strbuf_append_bytes(out, strbuf_bytes(&grants));
}

static void add_group_grants(struct apply *a, struct strbuf *out)
{
    if (json_object_size(a->rights.grants) == 0 &&
        (json_array_size(a->groups) == 0 || apply_compare_rights(a) != 0)) {
        return;
    }
    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        _cleanup_free_ char *role = xasprintf(SITE_GROUP_ROLE "%s", g->name);
        const json_t *unused;
        const char *key;

        if (json_object_get(a->rights.roles, g->name) == NULL) {
            strbuf_printf(out, "\n  decree token create --agent --group %s", g->name);
        }
        json_object_foreach(json_object_get(a->rights.grants, g->name), key, unused)
        {
            add_grant(out, role, "read", key);
        }
    }
}

void apply_explain_denial(struct apply *a)
{
    _cleanup_free_ char *user = user_of(a->cli), *cause = xstrdup(a->error.text);
    _cleanup_strbuf_ struct strbuf commands = {0};
    json_auto_t *head = json_pack("{s:b}", VERSIONS_HEAD, true);

    if (is_denied(a, head)) {
        strbuf_printf(&commands, "\n  decree user grant-role %s " SITE_DEPLOY_ROLE, user);
    }
    add_user_grants(a, user, &commands);
    add_group_grants(a, &commands);
    (void)err_set(&a->error, V3_REFUSED, "%s%s%s", cause,
        commands.len > 0 ? "\nRoot can grant what is missing:\n" : "", strbuf_cstr(&commands));
}
