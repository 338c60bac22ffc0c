/* Commands of other releases read these records too, so fields may be added, but must keep their
 * meaning. */
#include "version_record.h"

static void read_secrets(struct arena *a, const json_t *list, struct version_record *v)
{
    v->n_secrets = json_array_size(list);
    v->secrets = arena_calloc(a, v->n_secrets + 1, sizeof(*v->secrets));
    for (size_t i = 0; i < v->n_secrets; i++) {
        const json_t *secret = json_array_get(list, i);

        v->secrets[i] =
            (struct version_secret){field_bytes(a, secret, "key"), field_count(secret, "revision"),
                field_flag(secret, "left"), field_text(a, secret, "digest")};
    }
}

static void read_settled(struct arena *a, const json_t *list, struct version_record *v)
{
    v->n_settled = json_array_size(list);
    v->settled = arena_calloc(a, v->n_settled + 1, sizeof(*v->settled));
    for (size_t i = 0; i < v->n_settled; i++) {
        v->settled[i] = json_integer_value(json_array_get(list, i));
    }
}

struct version_record version_record_parse(struct arena *a, struct bytes text)
{
    json_auto_t *json = json_of_text(text);
    struct version_record v = {.time_ms = field_count(json, "time_ms"),
        .author = field_text(a, json, "author"),
        .message = field_text(a, json, "message"),
        .user = field_text(a, json, "user"),
        .release = field_text(a, json, "release"),
        .changes = field_texts(a, json, "changes"),
        .remark = field_text(a, json, "remark"),
        .revision = field_count(json, "revision"),
        .failed = field_texts(a, json, "failed"),
        .outcome = version_outcome_find(field_text(a, json, "outcome")),
        .number = field_count(json, "version"),
        .digest = field_text(a, json, "digest"),
        .has_pieces = field_flag(json, "pieces"),
        .has_replaced = field_flag(json, "replaced"),
        .services = field_texts(a, json, "services"),
        .kept_services = field_texts(a, json, "kept_services"),
        .names_services = json_object_get(json, "services") != NULL,
        .secret_shapes = field_bytes(a, json, "secret_shapes"),
        .checkout = {field_text(a, json, "commit"), field_text(a, json, "ancestors"),
            field_flag(json, "uncommitted"), field_count(json, "commit_time"),
            .tree = field_text(a, json, "tree"), .place = field_text(a, json, "place"),
            .is_job = field_flag(json, "job")},
        .file_ids = field_texts(a, json, "file_ids"),
        .statement = field_text(a, json, "statement"),
        .signer = field_text(a, json, "signer"),
        .left = field_count(json, "left"),
        .undone_alone = field_count(json, "undone"),
        .after = field_count(json, "after"),
        .restarted = field_text(a, json, "restarted"),
        .stopped_by = field_text(a, json, "stopped_by"),
        .stopped_ms = field_count(json, "stopped_ms"),
        .is_resolved = field_flag(json, "resolved"),
        .is_spent = field_flag(json, "spent")};

    read_secrets(a, json_object_get(json, "secrets"), &v);
    read_settled(a, json_object_get(json, "settled"), &v);
    return v;
}

static json_t *secrets_json(const struct version_record *v)
{
    json_t *list = json_array();

    for (const struct version_secret *s = v->secrets; s < v->secrets + v->n_secrets; s++) {
        json_t *secret =
            json_pack("{s:o, s:I}", "key", bytes_json(s->key), "revision", (json_int_t)s->revision);

        field_set_flag(secret, "left", s->has_left);
        field_set_text(secret, "digest", s->digest);
        (void)json_array_append_new(list, secret);
    }
    return list;
}

static json_t *settled_json(const struct version_record *v)
{
    json_t *list = json_array();

    for (size_t i = 0; i < v->n_settled; i++) {
        (void)json_array_append_new(list, json_integer(v->settled[i]));
    }
    return list;
}

/* These fields are both stored and shown. */
static json_t *common_json(const struct version_record *v)
{
    json_t *json = json_pack("{s:I, s:o, s:o, s:o}", "time_ms", (json_int_t)v->time_ms, "author",
        text_json(v->author), "message", text_json(v->message), "changes", texts_json(v->changes));

    field_set_text(json, "remark", v->remark);
    field_set_text(json, "release", v->release);
    field_set_text(json, "user", v->user);
    field_set_text(json, "commit", v->checkout.commit);
    field_set_text(json, "tree", v->checkout.tree != NULL ? v->checkout.tree : "");
    field_set_flag(json, "uncommitted", v->checkout.has_changes);
    field_set_texts(json, "failed", v->failed);
    if (v->number == 0) {
        field_set_text(json, "restarted", v->restarted);
        field_set_text(json, "stopped_by", v->stopped_by);
        field_set_count(json, "stopped_ms", v->stopped_ms);
        field_set_flag(json, "resolved", v->is_resolved);
        (void)json_object_update_new(json,
            json_pack("{s:I, s:s, s:b}", "after", (json_int_t)v->after, "outcome",
                version_outcome_names[v->outcome], "spent", v->is_spent));
        return json;
    }
    field_set_count(json, "version", v->number);
    field_set_text(json, "digest", v->digest);
    field_set_text(json, "signer", v->signer);
    field_set_count(json, "left", v->left);
    field_set_count(json, "undone", v->undone_alone);
    return json;
}

char *version_record_format(const struct version_record *v)
{
    json_t *json = common_json(v);

    if (v->number != 0) {
        (void)json_object_set_new(json, "secrets", secrets_json(v));
        field_set_flag(json, "pieces", v->has_pieces);
        (void)json_object_set_new(json, "services", texts_json(v->services));
        field_set_texts(json, "kept_services", v->kept_services);
        field_set_flag(json, "replaced", v->has_replaced);
        field_set_text(json, "statement", v->statement);
        field_set_text(json, "ancestors", v->checkout.ancestors);
        field_set_count(json, "commit_time", v->checkout.time_s);
        field_set_text(json, "place", v->checkout.place);
        field_set_flag(json, "job", v->checkout.is_job);
        field_set_texts(json, "file_ids", v->file_ids);
    }
    if (v->number != 0 && v->n_settled > 0) {
        (void)json_object_set_new(json, "settled", settled_json(v));
    }
    if (v->number != 0 && v->secret_shapes.len > 0) {
        (void)json_object_set_new(json, "secret_shapes", bytes_json(v->secret_shapes));
    }
    return json_take_text(json);
}

char *version_record_format_public(const struct version_record *v)
{
    static const char *const fields[] = {"version", "after", "outcome", "time_ms", "user", "author",
        "signer", "commit", "uncommitted", "restarted", "left", "undone", "resolved", "spent",
        "stopped_by", "stopped_ms", "release", "message", "remark", "failed", "changes"};
    json_auto_t *all = common_json(v);
    json_t *json = json_object();

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        (void)json_object_set(json, fields[i], json_object_get(all, fields[i]));
    }
    field_set_count(json, "revision", v->revision);
    return json_take_text(json);
}

int64_t version_secret_revision(const struct version_record *v, const struct version_secret *s)
{
    return s->revision != 0 ? s->revision : v->revision;
}

json_t *version_record_json(const struct version_record *v)
{
    json_t *json = common_json(v);

    field_set_count(json, "revision", v->number != 0 ? v->revision : 0);
    field_set_text(json, "outcome", version_outcome_names[v->outcome]);
    return json;
}

/* ---- the list ---- */

void versions_deinit(struct versions *v)
{
    free(v->all);
    arena_deinit(&v->memory);
    *v = (struct versions){0};
}

const struct version_record *versions_get(const struct versions *v, int64_t number)
{
    for (size_t i = 0; i < v->n; i++) {
        if (v->all[i].number == number) {
            return &v->all[i];
        }
    }
    return NULL;
}

const struct version_record *versions_last_good(const struct versions *v, size_t from)
{
    for (size_t i = from; i < v->n; i++) {
        if (version_outcome_has_worked(v->all[i].outcome)) {
            return &v->all[i];
        }
    }
    return NULL;
}

/* Returns whether this version has the same contents as its predecessor. It is then a repair, or
 * a second try for the failed hosts. */
static bool repeats_earlier(const struct versions *v, size_t i)
{
    return i + 1 < v->n && v->all[i].changes.n == 0 &&
        strcmp(v->all[i].digest, v->all[i + 1].digest) == 0;
}

const struct version_record *versions_revert_target(const struct versions *v)
{
    size_t first = 0;

    while (repeats_earlier(v, first)) {
        first++;
    }
    return versions_last_good(v, first + 1);
}
