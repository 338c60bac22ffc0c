/* Files and bundles go first, under their digests, where no host looks yet. Then a single txn
 *
 *     if    the head is the version that was compared, nobody has put a changed key since, and
 *           the canaries still have their plan
 *     then  values; SITE_CURRENT, proofs and notices of the groups; the record; deletes unused
 * parts
 *
 * makes the version current. It may delete the parts of a rival apply, whose compare then fails. */
#include <fnmatch.h>
#include <inttypes.h>
#include <pwd.h>
#include <sys/utsname.h>

#include "apply.h"
#include "clock.h"
#include "escape.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "request_limits.h"
#include "selection.h"

enum {
    GUARDS_MAX = TXN_OPS_MAX - 2 * NESTED_MAX - 2,
    CHANGES_MAX = 20,  /* in a record */
    GARBAGE_MAX = 300, /* the next version deletes the rest */
    TRIES_MAX = 10,    /* a guard of a range also fails for other keys in the range */
};

struct version {
    const struct site *site;
    const struct tree *writes;
    json_t *record;
    json_t *current_before; /* as groups_read_current */
    int64_t head_revision, values_revision;
    const struct open_plan *plan; /* of its canaries, or NULL */
};

/* ---- the txn ---- */

/* A put has no field for a lease, since the fields of a request are limited. */
static void add_write(json_t *list, const struct tree_entry *e)
{
    json_array_append_new(list,
        e->is_deleted ? json_pack("{s:{s:o}}", "request_delete_range", "key", v3_from_bytes(e->key))
                      : json_pack("{s:{s:o, s:o}}", "request_put", "key", v3_from_bytes(e->key),
                            "value", v3_from_bytes(e->value)));
}

/* value NULL: a deletion. */
static void add_json(json_t *list, char *key_consume, const json_t *value)
{
    _cleanup_free_ char *key = key_consume,
                        *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);

    add_write(list,
        &(struct tree_entry){.key = bytes_str(key),
            .value = bytes_str(text != NULL ? text : ""),
            .is_deleted = value == NULL});
}

/* Each group gets a notice, so that each host says whether it has this version. */
static void add_group(
    json_t *list, const struct version *v, const char *name, const json_t *current)
{
    if (!json_equal(json_object_get(v->current_before, name), current)) {
        add_json(list, xasprintf(SITE_GROUPS "%s" SITE_CURRENT, name), current);
    }
    if (current == NULL) {
        add_json(list, xasprintf(SITE_GROUPS "%s" SITE_PROOF, name), NULL);
    }
    add_json(list, xasprintf(SITE_GROUP_VALUES "%s" SITE_NOTICE, name),
        json_object_get(v->record, "version"));
}

static struct bytes top_directory(struct bytes key)
{
    return bytes_make(key.data, bytes_find(key, BYTES_LITERAL("/"), 1));
}

/* A guard for each key. With more keys, for ranges that stay within a top directory where possible:
 * a guard needs the right to read its range. */
static json_t *guards(const struct version *v)
{
    const struct tree_entry *e = v->writes->entries;
    const size_t n = v->writes->n, share = n <= GUARDS_MAX ? 1 : n / (GUARDS_MAX / 2) + 1;
    json_t *list = json_pack("[o]",
        v3_compare_mod(
            v3_keys(BYTES_LITERAL(VERSIONS_HEAD), (struct bytes){0}), "EQUAL", v->head_revision));

    if (v->plan != NULL) {
        json_array_append_new(list, open_plan_guard(v->plan));
    }
    for (size_t first = 0, last = 0; first < n; first = ++last) {
        while (last + 1 < MIN(n, first + share) &&
            (json_array_size(list) > GUARDS_MAX / 2 ||
                bytes_eq(top_directory(e[first].key), top_directory(e[last + 1].key)))) {
            last++;
        }
        /* In a tree, a NUL follows each key. */
        json_array_append_new(list,
            v3_compare_mod(
                v3_keys(e[first].key,
                    bytes_make(e[last].key.data, last > first ? e[last].key.len + 1 : 0)),
                "LESS", v->values_revision + 1));
    }
    return list;
}

static json_t *transaction(const struct version *v, json_t *list_consume)
{
    const int64_t number = v3_int(v->record, "version");
    const json_t *unused;
    const char *name;

    for (size_t i = 0; i < v->writes->n; i++) {
        add_write(list_consume, &v->writes->entries[i]);
    }
    for (size_t i = 0; i < v->site->n_groups; i++) {
        add_group(list_consume, v, v->site->groups[i].name, v->site->groups[i].current);
    }
    json_object_foreach(v->current_before, name, unused)
    {
        if (site_find_group(v->site, name) == NULL) {
            add_group(list_consume, v, name, NULL);
        }
    }
    add_json(list_consume, xstrdup(VERSIONS_HEAD), json_object_get(v->record, "version"));
    add_json(list_consume, xasprintf(VERSIONS_LOG "%010" PRId64, number), v->record);
    add_json(list_consume, xasprintf(VERSIONS_LOG "%010" PRId64, number - VERSIONS_KEPT), NULL);
    add_json(list_consume, outcome_key(number - VERSIONS_KEPT), NULL);
    add_json(list_consume, outcome_key(number), NULL); /* the log may have been deleted by hand */
    add_json(list_consume, xstrdup(VERSIONS_UNDO), NULL);
    return json_pack(
        "{s:o, s:o}", "compare", guards(v), "success", txn_nest(txn_nest(list_consume)));
}

/* ---- parts ---- */

static int list_keys(struct apply *a, const char *prefix, json_t *ret)
{
    json_t *request = selection_keys((struct selection){prefix, true});
    json_auto_t *reply = NULL;
    int r;

    json_object_set_new(request, "keys_only", json_true());
    r = rpc_call(a->cli->rpc, V3_READ, "/kv/range", request, &reply, &a->error);
    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *key = NULL;

        if (v3_bytes(kv, "key", &key).len > 0 &&
            (strcmp(prefix, SITE_GROUPS) != 0 ||
                fnmatch(SITE_GROUPS "*" SITE_BUNDLES "*", key, FNM_PATHNAME) == 0)) {
            json_object_set_new(ret, key, json_true());
        }
    }
    return r;
}

/* Takes the key off the list of unused parts, or writes it. */
static int use_part(struct apply *a, json_t *unused, char *key_consume, struct bytes value)
{
    _cleanup_free_ char *key = key_consume;
    int r = json_object_del(unused, key) == 0 ? 0 : part_put(a->cli->rpc, key, value, &a->error);

    return r != 0 ? r : open_plan_renew(&a->plan, &a->error);
}

/* The bundles of the last version stay for the undo, and for hosts that are reading them. */
static bool is_kept(const struct apply *a, const char *key)
{
    bool ret = false;

    for (size_t i = 0; i < MIN(json_array_size(a->records), (size_t)VERSIONS_KEPT - 1); i++) {
        ret = ret || strstr(key, v3_text(json_array_get(a->records, i), "digest")) != NULL;
    }
    for (size_t i = 0; i < a->last.n_groups; i++) {
        ret = ret || strstr(key, v3_text(a->last.groups[i].current, "bundle")) != NULL;
    }
    return ret;
}

static int write_parts(struct apply *a, const char *digest, json_t *ret_deletions)
{
    json_auto_t *unused = json_object();
    const json_t *value;
    const char *key;
    int r = list_keys(a, SITE_GROUPS, unused);

    r = r != 0 ? r : list_keys(a, VERSIONS_PARTS, unused);
    for (size_t at = 0; at < a->packed.len && r == 0; at += SITE_PART_BYTES_MAX) {
        r = use_part(a, unused,
            xasprintf(VERSIONS_PARTS "%s/%03zu", digest, at / SITE_PART_BYTES_MAX),
            bytes_make(a->packed.data + at, MIN(a->packed.len - at, (size_t)SITE_PART_BYTES_MAX)));
    }
    for (size_t i = 0; i < a->site.n_groups && r == 0; i++) {
        const struct site_group *g = &a->site.groups[i];
        _cleanup_free_ char *head =
            xasprintf(SITE_GROUPS "%s" SITE_BUNDLES "%s", g->name, v3_text(g->current, "bundle"));
        _cleanup_tree_ struct tree parts = {0};

        bundle_split(head, strbuf_bytes(&g->bundle), &parts);
        for (size_t k = 0; k < parts.n && r == 0; k++) {
            r = use_part(a, unused, xstrdup((const char *)parts.entries[k].key.data),
                parts.entries[k].value);
        }
    }
    json_object_foreach(unused, key, value)
    {
        if (json_array_size(ret_deletions) < GARBAGE_MAX && !is_kept(a, key)) {
            add_json(ret_deletions, xstrdup(key), NULL);
        }
    }
    return r;
}

/* ---- the commit ---- */

static int64_t revision_in(const struct tree *t, struct bytes key)
{
    const struct tree_entry *e = tree_find(t, key);

    return e != NULL ? e->revision : 0;
}

int apply_check_plan(struct apply *a)
{
    json_auto_t *reply = NULL;
    int r = rpc_call(a->cli->rpc, V3_READ, "/kv/txn",
        json_pack("{s:[o]}", "compare", open_plan_guard(&a->plan)), &reply, &a->error);

    return r != 0 || v3_bool(reply, "succeeded")
        ? r
        : err_set(&a->error, CMD_SAID_NO,
              "a revert or another command has ended the canaries, so this version is not written");
}

/* Plan, question and canaries take long, so the guards begin only here. */
static int check_unchanged(struct apply *a, struct version *v)
{
    _cleanup_tree_ struct tree now = {0};
    json_auto_t *records = NULL;
    int r = values_read(a->cli->rpc, &a->writes, &now, &a->error);

    r = r != 0 ? r : versions_read(a->cli->rpc, &records, &a->error);
    if (r == 0 && v3_int(json_array_get(records, 0), "revision") != v->head_revision) {
        return err_set(&a->error, CMD_SAID_NO,
            "another apply came first, so this version is not written; see decree site log, and "
            "run the command again");
    }
    for (size_t i = 0; i < a->writes.n && r == 0; i++) {
        struct bytes key = a->writes.entries[i].key;

        if (revision_in(&now, key) != revision_in(&a->now, key)) {
            r = err_set(&a->error, CMD_SAID_NO,
                "somebody has just changed %s, so this version is not written; run the command "
                "again",
                (const char *)key.data);
        }
    }
    v->values_revision = now.revision;
    return r != 0 || v->plan == NULL ? r : apply_check_plan(a);
}

int apply_check_unchanged(struct apply *a)
{
    return check_unchanged(a, &(struct version){.head_revision = v3_int(a->head, "revision")});
}

/* Names only, never values. */
static json_t *list_changes(const struct apply *a)
{
    static const char *const lists[][2] = {{"files", "path"}, {"values", "key"}};
    json_t *ret = json_array();
    size_t n = 0;

    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        v3_for_each (row, apply_rows(a, lists[i][0])) {
            if (strcmp(v3_text(row, "action"), "keep") != 0 && n++ < CHANGES_MAX) {
                json_array_append_new(
                    ret, json_sprintf("%s %s", v3_text(row, "action"), v3_text(row, lists[i][1])));
            }
        }
    }
    if (n > CHANGES_MAX) {
        json_array_append_new(ret, json_sprintf("and %zu more", n - CHANGES_MAX));
    }
    return ret;
}

json_t *apply_record(const struct apply *a)
{
    const struct passwd *account = getpwuid(getuid());
    const char *user = getenv("SUDO_USER");
    struct utsname machine = {0};
    _cleanup_free_ char *plain = NULL, *author = NULL;

    (void)uname(&machine);
    plain = xasprintf("%s@%s",
        user != NULL          ? user
            : account != NULL ? account->pw_name
                              : "?",
        machine.nodename);
    author = text_escaped(bytes_str(plain));
    return json_pack("{s:I, s:s, s:s, s:o}", "time_ms", (json_int_t)clock_wall_ms(), "author",
        author, "message", a->message, "changes", list_changes(a));
}

/* The page cannot remove files, or take a mode back. */
static bool has_new_files(const struct apply *a)
{
    for (size_t i = 0; i < a->site.n_groups; i++) {
        const struct site_group *g = &a->site.groups[i], *last = site_find_group(&a->last, g->name);

        if (last == NULL || !json_equal(last->sections, g->sections) ||
            !json_equal(last->dests, g->dests)) {
            return true;
        }
    }
    return false;
}

/* Without this key the page names the command, so a failure needs no message. No secret enters it.
 */
static void write_undo(struct apply *a, int64_t number, int64_t revision)
{
    _cleanup_tree_ struct tree writes = {0};
    json_auto_t *current = site_currents(&a->site), *undo = NULL;
    json_auto_t *record = json_pack("{s:I, s:s, s:o, s:s, s:O}", "version", (json_int_t)number + 1,
        "author", "the page", "message", json_sprintf("back to version %" PRId64, number - 1),
        "digest", v3_text(a->head, "digest"), "secrets", a->secret_revisions);
    _cleanup_free_ char *text = NULL;

    v3_for_each (secret, a->secret_revisions) {
        if (v3_int(secret, "revision") == 0) {
            json_object_set_new(secret, "revision", json_integer(revision));
        }
    }
    for (size_t i = 0; i < a->writes.n; i++) {
        struct bytes key = a->writes.entries[i].key;
        const struct tree_entry *before = tree_find(&a->now, key);

        if (secret_is_marked(strbuf_bytes(&a->marks), key)) {
            return;
        }
        tree_add(&writes,
            before != NULL ? *before : (struct tree_entry){.key = key, .is_deleted = true});
    }
    undo = json_pack("{s:I, s:o, s:o}", "version", (json_int_t)number, "revision",
        v3_from_int(revision), "txn",
        transaction(&(struct version){&a->last, &writes, record, current, revision, revision, NULL},
            json_array()));
    text = json_dumps(undo, JSON_COMPACT);
    if (strlen(text) <= JSON_TEXT_BYTES_MAX) {
        (void)part_put(a->cli->rpc, VERSIONS_UNDO, bytes_str(text), &a->error);
    }
}

int apply_commit(struct apply *a)
{
    json_auto_t *record = apply_record(a), *further = json_array(), *reply = NULL;
    struct version v = {&a->site, &a->writes, record, a->current, v3_int(a->head, "revision"), 0,
        a->plan.number != 0 ? &a->plan : NULL};
    const struct digest_id digest = site_digest(strbuf_bytes(&a->packed));
    int r = write_parts(a, digest.text, further);

    json_object_update_new(record,
        json_pack("{s:I, s:s, s:O}", "version", (json_int_t)apply_number(a), "digest", digest.text,
            "secrets", a->secret_revisions));
    json_object_update(record, a->checkout);
    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        _cleanup_free_ char *key = xasprintf(SITE_GROUPS "%s" SITE_PROOF, g->name);
        _cleanup_free_ char *proof = apply_proof(a, g);

        add_write(further, &(struct tree_entry){.key = bytes_str(key), .value = bytes_str(proof)});
    }
    add_json(further, unwritten_key(a->began_ms), NULL);
    for (unsigned tries = 0; r == 0 && !v3_bool(reply, "succeeded"); tries++) {
        json_decref(TAKE_PTR(reply));
        r = tries < TRIES_MAX ? check_unchanged(a, &v)
                              : err_set(&a->error, CMD_SAID_NO,
                                    "keys beside the values of the site change all the time, so "
                                    "this version is not written; change at most %d values at once",
                                    GUARDS_MAX);
        r = r != 0
            ? r
            : rpc_write_large(a->cli->rpc, transaction(&v, json_copy(further)), &reply, &a->error);
    }
    if (r == 0) {
        a->arrival.change.revision = v3_revision(reply);
        if (a->head != NULL && !has_new_files(a)) {
            write_undo(a, v3_int(record, "version"), a->arrival.change.revision);
        }
    }
    return r;
}
