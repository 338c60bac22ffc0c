#include "model_store.h"

#include "scope.h"
#include "tree_pack.h"

#define START_MS INT64_C(1800000000000)
enum { VERSION_INTERVAL_MS = 60 * 1000 };

void model_store_deinit(struct model_store *m)
{
    for (size_t i = 0; i < m->n_versions; i++) {
        tree_deinit(&m->files[i]);
    }
    free(m->files);
    tree_deinit(&m->history);
    json_decref(m->roles);
    *m = (struct model_store){0};
}

/* ---- keys ---- */

static void add(struct model_store *m, struct tree_entry e)
{
    tree_add(&m->history,
        (struct tree_entry){.key = e.key,
            .value = e.value,
            .revision = m->revision,
            .is_leased = e.is_leased,
            .is_deleted = e.is_deleted});
}

/* text NULL: a deletion. */
static void add_text(struct model_store *m, char *key_consume, const char *text)
{
    _cleanup_free_ char *key = key_consume;

    add(m,
        (struct tree_entry){.key = bytes_str(key),
            .value = bytes_str(text != NULL ? text : ""),
            .is_deleted = text == NULL});
}

void model_store_put(struct model_store *m, struct tree_entry e)
{
    m->revision++;
    add(m, e);
}

void model_store_list(const struct model_store *m, const char *prefix, struct tree *ret)
{
    for (size_t i = 0; i < m->history.n; i++) {
        if (bytes_starts_with(m->history.entries[i].key, bytes_str(prefix))) {
            tree_add(ret, m->history.entries[i]);
        }
    }
    (void)tree_sort(ret);
}

static const struct tree_entry *find_at(
    const struct model_store *m, struct bytes key, int64_t revision)
{
    for (size_t i = m->history.n; i-- > 0;) {
        const struct tree_entry *e = &m->history.entries[i];

        if (e->revision <= revision && bytes_eq(e->key, key)) {
            return e->is_deleted ? NULL : e;
        }
    }
    return NULL;
}

static bool is_denied(const struct model_store *m, struct bytes key)
{
    return m->denied != NULL && bytes_starts_with(key, bytes_str(m->denied));
}

/* ---- the snapshot ---- */

static void read_files(const struct model_store *m, struct snapshot *s, size_t position)
{
    struct kept_version *kept = &s->kept[position];

    tree_add_all(&kept->files, &m->files[s->versions.all[position].number - 1]);
    kept->knows[VERSION_FILES] = true;
}

static void read_role(struct snapshot *s, struct group_state *g, json_t *role)
{
    struct permission *all = arena_calloc(&s->memory, json_object_size(role) + 1, sizeof(*all));

    g->has_role = role != NULL;
    g->permissions = all;
    for (void *at = json_object_iter(role); at != NULL; at = json_object_iter_next(role, at)) {
        const char *key = json_object_iter_key(at);
        _cleanup_strbuf_ struct strbuf end = {0};

        if (permission_is_prefix(key)) {
            scope_end(bytes_str(key), &end);
        }
        all[g->n_permissions++] = (struct permission){.key = arena_copy(&s->memory, bytes_str(key)),
            .range_end = arena_copy(&s->memory, strbuf_bytes(&end)),
            .reads = true};
    }
}

void model_store_read(const struct model_store *m, struct snapshot *ret)
{
    _cleanup_tree_ struct tree keys = {0};
    struct texts groups = {0};

    snapshot_init(ret);
    ret->cluster = m->cluster != NULL ? m->cluster : "";
    ret->time_ms = START_MS + (int64_t)m->n_versions * VERSION_INTERVAL_MS;
    model_store_list(m, SITE_KEYS, &keys);
    model_store_list(m, SITE_GROUPS, &ret->listed);
    model_store_list(m, SITE_GROUPS, &ret->group_values);
    snapshot_take_site_keys(ret, &keys);
    if (ret->versions.n > 0) {
        read_files(m, ret, 0);
        decree_assert(snapshot_load_site(ret, ret->head, &ret->last, NULL) == 0);
    }
    for (void *at = json_object_iter(m->roles); at != NULL;
        at = json_object_iter_next(m->roles, at)) {
        texts_add(&ret->memory, &groups, json_object_iter_key(at));
    }
    snapshot_take_groups(ret, &groups);
    for (size_t i = 0; i < ret->n_groups; i++) {
        read_role(ret, &ret->groups[i], json_object_get(m->roles, ret->groups[i].name));
    }
    ret->has_roles = true;
}

static void read_values(const struct model_store *m, struct snapshot *s, const struct tree *keys)
{
    for (size_t i = 0; i < keys->n; i++) {
        const struct tree_entry *key = &keys->entries[i];
        const struct tree_entry *value = find_at(m, key->key, m->revision);

        tree_add(is_denied(m, key->key) ? &s->keys.denied : &s->keys.read, *key);
        if (value != NULL && !is_denied(m, key->key)) {
            tree_add(&s->keys.values, *value);
        }
    }
}

static struct past_value past_of(const struct model_store *m, const struct tree_entry *asked)
{
    const struct tree_entry *value = find_at(m, asked->key, asked->revision);

    if (asked->revision < m->compacted || is_denied(m, asked->key)) {
        return (struct past_value){.state = PAST_GONE};
    }
    return value != NULL ? (struct past_value){PAST_FOUND, value->value}
                         : (struct past_value){.state = PAST_ABSENT};
}

static void read_replaced(
    const struct model_store *m, const struct version_record *record, struct tree *ret)
{
    _cleanup_free_ char *key = version_key(VERSIONS_REPLACED, record->number);

    decree_assert(tree_unpack(ret, find_at(m, bytes_str(key), m->revision)->value));
    for (size_t i = 0; i < ret->n; i++) {
        ret->entries[i].value.len *= !is_denied(m, ret->entries[i].key);
    }
}

static void answer(const struct model_store *m, struct snapshot *s, const struct needs *n)
{
    struct tree *const answers[] = {
        &s->keys.values, &s->keys.read, &s->keys.denied, &s->keys.past, &s->keys.permissions};

    s->history.is_read |= n->history;
    read_values(m, s, &n->values);
    read_values(m, s, &n->optional_values);
    for (size_t i = 0; i < n->past_values.n; i++) {
        const struct tree_entry *e = &n->past_values.entries[i];

        snapshot_add_past_value(s, e->key, e->revision, past_of(m, e));
    }
    for (size_t i = 0; i < n->permissions.n; i++) {
        const struct bytes key = n->permissions.entries[i].key;

        tree_add(
            &s->keys.permissions, (struct tree_entry){.key = key, .is_skipped = is_denied(m, key)});
    }
    for (const struct version_need *v = n->versions; v < n->versions + n->n_versions; v++) {
        const size_t position = (size_t)(v->record - s->versions.all);

        s->kept[position].knows[v->fact] = true;
        s->kept[position].is_newer_than_checkout = m->is_checkout_older;
        s->kept[position].checkout_leaves_signers = m->checkout_leaves_signers;
        if (v->fact == VERSION_FILES) {
            read_files(m, s, position);
        } else if (v->fact == VERSION_REPLACED) {
            read_replaced(m, v->record, &s->kept[position].replaced);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(answers); i++) {
        (void)tree_sort(answers[i]);
    }
}

int model_store_decide(const struct model_store *m, struct snapshot *s, struct changeset *c)
{
    int r;

    while ((r = changeset_decide(c)) == CHANGESET_LACKS_READS) {
        for (size_t i = 0; i < c->needs.values.n; i++) {
            const struct bytes key = c->needs.values.entries[i].key;

            if (is_denied(m, key)) {
                return err_set(
                    &c->refusal, CHANGESET_REFUSED, "may not read %s", (const char *)key.data);
            }
        }
        answer(m, s, &c->needs);
    }
    return r;
}

/* ---- the commit ---- */

static void commit_role(struct model_store *m, const struct role_change *change)
{
    json_t *role;

    m->roles = m->roles != NULL ? m->roles : json_object();
    role = json_object_get(m->roles, change->group);
    if (role == NULL) {
        role = json_object();
        json_object_set_new(m->roles, change->group, role);
    }
    for (size_t i = 0; i < change->grants.n; i++) {
        json_object_set_new(role, change->grants.items[i], json_true());
    }
    for (size_t i = 0; i < change->revocations.n; i++) {
        json_object_del(role, change->revocations.items[i]);
    }
}

static void commit_group(struct model_store *m, const struct changeset *c, const char *name)
{
    const struct site_group *g = site_find_group(&c->site, name);
    _cleanup_free_ char *current = g != NULL ? json_dumps(g->current, JSON_COMPACT) : NULL;

    add_text(m, xasprintf(SITE_GROUPS "%s" SITE_CURRENT, name), current);
}

/* Release 0.7.0 has kept no standing puts. */
static void pack_replaced(const struct model_store *m, const struct tree *all, struct strbuf *ret)
{
    _cleanup_tree_ struct tree kept = {0};

    for (const struct tree_entry *e = all->entries; e < all->entries + all->n; e++) {
        if (m->release == NULL || !bytes_starts_with(e->value, BYTES_LITERAL("stands\n"))) {
            tree_add(&kept, *e);
        }
    }
    tree_pack(&kept, ret);
}

static void commit_record(
    struct model_store *m, const struct changeset *c, const struct statement *statement)
{
    const struct digest_id digest = site_digest(strbuf_bytes(&c->packed));
    char *change = (char[]){"a change"};
    struct version_record record = c->record;
    _cleanup_free_ char *text = NULL;
    _cleanup_free_ char *key = version_key(VERSIONS_REPLACED, (int64_t)m->n_versions);
    _cleanup_strbuf_ struct strbuf replaced = {0};

    pack_replaced(m, &c->replaced, &replaced);
    add(m, (struct tree_entry){.key = bytes_str(key), .value = strbuf_bytes(&replaced)});
    record.release = m->release != NULL ? m->release : "0.8.0";
    record.has_replaced = c->replaced.n > 0 && strverscmp(record.release, "0.7.0") >= 0;
    record.number = (int64_t)m->n_versions;
    record.digest = digest.text;
    record.author = "ann";
    record.user = c->store->user;
    record.statement = statement->serial != 0 ? (const char *)statement->stored.data : NULL;
    record.changes = (struct texts){.items = &change, .n = 1};
    text = version_record_format(&record);
    add_text(m, version_key(VERSIONS_LOG, record.number), text);
    m->revision++;
    add_text(
        m, version_key(VERSIONS_OUTCOMES, record.number), version_outcome_names[VERSION_ARRIVED]);
}

void model_store_commit(
    struct model_store *m, const struct changeset *c, const struct statement *statement)
{
    const struct signed_store *signatures = &c->signing.store;
    _cleanup_tree_ struct tree signed_keys = signed_store_list_missing(signatures);
    _cleanup_strbuf_ struct strbuf marks = {0};

    m->revision++;
    strbuf_append_bytes(&marks, c->store->marks);
    for (size_t i = 0; i < c->secrets.new_marks.n; i++) {
        strbuf_printf(&marks, "%s\n", c->secrets.new_marks.items[i]);
    }
    add_text(m, xstrdup(SECRET_MARKS), strbuf_cstr(&marks));
    for (size_t i = 0; i < c->writes.n; i++) {
        add(m, c->writes.entries[i]);
    }
    signed_store_list_writes(
        signatures, statement, c->signing.renews && c->policy.reads_directory, &signed_keys);
    for (size_t i = 0; i < signed_keys.n; i++) {
        add(m, signed_keys.entries[i]);
    }
    for (size_t i = 0; i < c->roles.n; i++) {
        commit_role(m, &c->roles.all[i]);
        commit_group(m, c, c->roles.all[i].group);
    }
    LIST_ADD(m->files, m->n_versions) = (struct tree){0};
    tree_add_all(&m->files[m->n_versions - 1], &c->site.files);
    commit_record(m, c, statement);
}
