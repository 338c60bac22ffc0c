/* The store denies a request as a whole, and does not say for which key. So after a denial, this
 * file groups the site's keys by prefix, and tests each prefix with a harmless txn. The user gets
 * all missing permissions at once, as commands for root. The advised permissions cover no secret
 * that this apply does not need. */
#include "apply_state.h"
#include "cert.h"
#include "file.h"
#include "hint.h"
#include "secret_marks.h"
#include "shell_word.h"

enum { TESTED_KEYS_MAX = 60, CERTIFICATE_BYTES_MAX = 1024 * 1024 };

/* Returns the user's name from the certificate as a shell word, or "USER". The caller frees it. */
static char *user_of(const struct cli *cli)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct cert_facts facts;

    if (cli->token == NULL && cli->tls.cert != NULL) {
        (void)file_read(cli->tls.cert, CERTIFICATE_BYTES_MAX, &text, NULL);
    }
    return shell_word(cert_read(strbuf_cstr(&text), &facts) ? facts.name : "USER");
}

/* Returns whether the user may not read or write one of these keys. The store checks the
 * permissions for both branches of a txn, so the reads and writes go into the branch that never
 * runs. */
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
    (void)rpc_call(
        a->cli->rpc, V3_HARMLESS, "/kv/txn", json_pack("{s:o}", "failure", never), NULL, &e);
    return e.cause == DECREE_EPERMISSION_DENIED;
}

/* The keys of the apply, by the permission that would cover them. */
struct parts {
    json_t *all;        /* {"/web/" or "/env": {KEY: true}} */
    struct tree hidden; /* the marks and secrets that the apply does not need */
};

static bool covers_any(struct bytes prefix, const struct tree *keys)
{
    for (size_t i = 0; i < keys->n; i++) {
        if (bytes_starts_with(keys->entries[i].key, prefix)) {
            return true;
        }
    }
    return false;
}

/* Returns the shortest prefix of the key that covers nothing in parts->hidden. If there is none, it
 * returns the key itself, or NULL if the key ends with a slash. The caller frees the result. */
static char *part_of(const struct parts *parts, const char *key)
{
    for (const char *slash = strchr(key + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        const size_t len = (size_t)(slash + 1 - key);

        if (!covers_any(bytes_make(key, len), &parts->hidden)) {
            return xstrndup(key, len);
        }
    }
    return permission_is_prefix(key) ? NULL : xstrdup(key);
}

/* Adds the key to the list of its covering permission. Keys of groups and hosts are skipped, since
 * the role for deployers covers them. */
static void add_key(struct parts *parts, const char *key)
{
    const bool is_shared =
        key[0] == '/' && layered_key_parse(bytes_str(key)).setting.len == strlen(key);
    _cleanup_free_ char *part = is_shared ? part_of(parts, key) : NULL;

    if (part != NULL && json_object_size(json_object_get(parts->all, part)) < TESTED_KEYS_MAX) {
        json_auto_t *added = json_pack("{s:{s:b}}", part, key, true);

        (void)json_object_update_recursive(parts->all, added);
    }
}

static void list_needed_secrets(struct apply *a, struct tree *ret)
{
    if (a->policy.goes_back && !a->options.keeps_secrets) {
        tree_add_all(ret, &a->change.back.changed_secrets);
    } else if (a->options.secrets_path != NULL && a->options.prunes) {
        tree_add_all(ret, &a->store.last.secrets.values);
    }
    tree_add_all(ret, &a->change.secrets.supplied.values);
    tree_add_all(ret, &a->change.back.puts);
}

/* An unchanged secret in the directory needs no permission. */
static void list_needed_values(
    const struct tree *values, const struct tree *others, struct bytes marks, struct tree *ret)
{
    for (const struct tree_entry *e = values->entries; e < values->entries + values->n; e++) {
        if (!secret_is_marked(marks, e->key) || !same_value(e, tree_find(others, e->key))) {
            tree_add(ret, *e);
        }
    }
}

/* Keeps the advised permissions away from a secret or a marked prefix that the apply does not
 * need. Below a marked prefix there may be secrets that no version names. */
static void hide_unless_needed(struct parts *parts, struct bytes secret, const struct tree *needed)
{
    if (tree_find(needed, secret) == NULL) {
        tree_add(&parts->hidden, (struct tree_entry){.key = secret});
    }
}

/* Returns the keys of the apply in the form of parts.all. The caller owns the result. */
static json_t *list_parts(struct apply *a, bool with_secrets)
{
    struct parts parts = {.all = json_object()};
    _cleanup_tree_ struct tree needed = {0};
    _cleanup_strbuf_ struct strbuf marks = {0};

    (void)secret_marks_read(a->cli->rpc, &marks, NULL);
    strbuf_printf(&marks, "\n%s", strbuf_cstr(&a->change.site.marks));
    if (with_secrets) {
        list_needed_secrets(a, &needed);
    }
    list_needed_values(
        &a->change.site.values, &a->store.last.values, strbuf_bytes(&marks), &needed);
    list_needed_values(
        &a->store.last.values, &a->change.site.values, strbuf_bytes(&marks), &needed);
    (void)tree_sort(&needed);
    for (struct bytes rest = strbuf_bytes(&marks); rest.len > 0;) {
        hide_unless_needed(&parts, bytes_cut(&rest, '\n'), &needed);
    }
    for (size_t i = 0; i < a->store.last.secrets.values.n; i++) {
        hide_unless_needed(&parts, a->store.last.secrets.values.entries[i].key, &needed);
    }
    for (size_t i = 0; i < needed.n; i++) {
        add_key(&parts, (const char *)needed.entries[i].key.data);
    }
    /* For a value such as /env, the user also needs the prefix /env/. The value's group gets the
     * permission for this prefix too, and the shape of a top-level value is stored below it. */
    tree_add_all(&needed, &a->change.site.shapes);
    for (size_t i = 0; i < needed.n; i++) {
        _cleanup_free_ char *below = xasprintf("%s/", (const char *)needed.entries[i].key.data);

        add_key(&parts, below);
    }
    for (size_t i = 0; i < a->change.derived.n; i++) {
        add_key(&parts, (const char *)a->change.derived.entries[i].key.data);
    }
    tree_deinit(&parts.hidden);
    return parts.all;
}

/* Appends the command to grant this permission, or to revoke it if `right` is NULL. */
static void add_command(struct strbuf *out, const char *role, const char *right, const char *key)
{
    _cleanup_free_ char *word = shell_word(key);

    if (right != NULL) {
        strbuf_printf(out, "\n  decree role grant-permission %s %s", role, right);
    } else {
        strbuf_printf(out, "\n  decree role revoke-permission %s", role);
    }
    strbuf_printf(out, " %s%s", permission_is_prefix(key) ? "--prefix " : "", word);
}

/* Appends a command for each unfinished edit. */
static void add_group_commands(struct strbuf *out, const struct role_edits *edits)
{
    for (const struct role_edit *e = edits->all; e < edits->all + edits->n; e++) {
        _cleanup_free_ char *role = xasprintf(SITE_GROUP_ROLE "%s", e->group);

        if (e->state != EDIT_DONE) {
            add_command(out, role, e->revokes ? NULL : "read", e->key);
        }
    }
}

static void add_user_grants(
    struct apply *a, const char *user, bool with_secrets, struct strbuf *out)
{
    _cleanup_free_ char *role = xasprintf("deploy-%s", user);
    _cleanup_strbuf_ struct strbuf grants = {0};
    json_auto_t *parts = list_parts(a, with_secrets);
    const char *part;
    json_t *keys;

    json_object_foreach(parts, part, keys)
    {
        if (is_denied(a, keys)) {
            add_command(&grants, role, "readwrite", part);
        }
    }
    /* Users may read their own roles, so a failure means that the user lacks this role. */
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
    _cleanup_role_edits_ struct role_edits edits = {0};
    struct role_changes changes = a->change.roles;

    if (!a->change.is_compared &&
        (a->store.n_groups == 0 || apply_compare_roles(a, &changes) != 0)) {
        return;
    }
    for (const struct role_change *c = changes.all; c < changes.all + changes.n; c++) {
        if (!snapshot_group(&a->store, c->group)->has_role) {
            strbuf_printf(out, "\n  decree token create --agent --group %s", c->group);
        }
        role_edits_add(&edits, c->group, c->grants, false);
    }
    for (const struct role_change *c = changes.all; c < changes.all + changes.n; c++) {
        role_edits_add(&edits, c->group, c->leaks, true);
    }
    add_group_commands(out, &edits);
}

void apply_explain_leftovers(struct apply *a, const struct role_edits *edits)
{
    _cleanup_strbuf_ struct strbuf commands = {0};

    add_group_commands(&commands, edits);
    hint_printf(stderr,
        "decree: the unused permissions stay until root applies the site, or runs these commands "
        "(%s):\n%s\n",
        a->error.text, strbuf_cstr(&commands));
}

/* Advises --keep-secrets if the secrets of a rollback are all that the user may not access. */
static void add_way_around_secrets(struct apply *a, const char *user, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf grants = {0};
    _cleanup_free_ char *command = NULL;

    if (a->change.back.changed_secrets.n == 0 || a->options.keeps_secrets || out->len == 0) {
        return;
    }
    command = rollback_same_command(&a->change, "--keep-secrets");
    add_user_grants(a, user, false, &grants);
    if (grants.len == 0) {
        strbuf_printf(out, "\n\nTo roll back all but the secrets: %s", command);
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
    add_user_grants(a, user, true, &commands);
    add_group_grants(a, &commands);
    add_way_around_secrets(a, user, &commands);
    (void)err_set(&a->error, V3_REFUSED, "%s%s%s", cause,
        commands.len > 0 ? "\nRoot can grant what is missing:\n" : "", strbuf_cstr(&commands));
}
