/* A record that is made from a summary shares the texts of its model. Only a text with the model's
 * host name in a path is copied, to replace the name. This happens when a reader first asks for the
 * lines. */
#include "host_models.h"

enum { MODELS_MAX = 1000 }; /* limits the memory, since each host may have a pattern of its own */

struct model {
    struct hmap_node node;
    struct line_source source;
    size_t n_refs;
    const char *pattern;
    struct host_record *record; /* owned */
};

/* ---- lines ---- */

struct renaming {
    struct arena *memory;
    struct bytes from;
    const char *to;
};

static const char *rename_text(const struct renaming *r, const char *text)
{
    _cleanup_strbuf_ struct strbuf out = {0};

    for (const char *at = strchr(text, '/'); at != NULL; at = strchr(MAX(at + 1, text), '/')) {
        if (host_name_begins(bytes_str(at), r->from)) {
            strbuf_append(&out, text, (size_t)(at + 1 - text));
            strbuf_append_str(&out, r->to);
            text = at + 1 + r->from.len;
        }
    }
    if (out.len == 0) {
        return text;
    }
    strbuf_append_str(&out, text);
    return text_keep(r->memory, strbuf_cstr(&out));
}

static struct texts rename_texts(const struct renaming *r, struct texts texts)
{
    char **items = arena_calloc(r->memory, texts.n + 1, sizeof(*items));

    for (size_t i = 0; i < texts.n; i++) {
        items[i] = (char *)rename_text(r, texts.items[i]);
    }
    return (struct texts){items, texts.n};
}

static struct tallies rename_tallies(const struct renaming *r, struct tallies all)
{
    struct tally *items = arena_calloc(r->memory, all.n + 1, sizeof(*items));

    for (size_t i = 0; i < all.n; i++) {
        items[i] = (struct tally){rename_text(r, all.items[i].name), all.items[i].n};
    }
    return (struct tallies){all.items != NULL ? items : NULL, all.n};
}

static void rename_line(const struct renaming *r, struct service_line *s)
{
    s->dest = rename_text(r, s->dest);
    s->more_dests = rename_texts(r, s->more_dests);
    s->overrides = rename_text(r, s->overrides);
    s->keys = rename_texts(r, s->keys);
    s->live = rename_texts(r, s->live);
    s->own = rename_texts(r, s->own);
    s->ignored = rename_texts(r, s->ignored);
    s->reason.cause = rename_text(r, s->reason.cause);
    s->cohort = rename_text(r, s->cohort);
    s->key_counts = rename_tallies(r, s->key_counts);
    s->lost_edit = rename_text(r, s->lost_edit);
    s->why_reloaded = rename_text(r, s->why_reloaded);
}

static struct service_lines make_lines(const struct host_record *r, struct arena *memory)
{
    const struct host_record *model = container_of(r->source, struct model, source)->record;
    const struct renaming renaming = {memory, bytes_str(model->head.name), r->head.name};
    const struct service_lines from = host_record_lines(model);
    const struct service_lines lines = {xcalloc(from.n + 1, sizeof(*from.items)), from.n};

    for (size_t i = 0; i < lines.n; i++) {
        struct service_line *s = &lines.items[i];

        *s = from.items[i];
        rename_line(&renaming, s);
        s->revision = r->revisions[1 + 2 * i];
        s->rendered_revision = r->revisions[2 + 2 * i];
        s->since_ms = s->success_ms = s->file_changed_ms = s->reloaded_ms = 0;
    }
    return lines;
}

/* Returns the numbers of a summary's list of revisions, or NULL unless it has exactly n. */
static int64_t *parse_revisions(struct arena *a, const char *list, size_t n)
{
    enum { DIGITS_MAX = 18 };
    int64_t *all = arena_calloc(a, n, sizeof(*all)), last = 0;

    for (size_t i = 0; i < n; i++) {
        const size_t len = strspn(list, "0123456789");

        if (len > DIGITS_MAX || list[len] != (i + 1 < n ? ',' : '\0')) {
            return NULL;
        }
        all[i] = last = len > 0 ? strtoll(list, NULL, 10) : last;
        list += len + 1;
    }
    return all;
}

/* ---- models ---- */

static void unref(struct line_source *source)
{
    struct model *model = container_of(source, struct model, source);

    if (--model->n_refs == 0) {
        (void)host_record_free(model->record);
        free(model);
    }
}

static struct model *find(const struct host_models *m, const char *pattern)
{
    struct hmap_node *n = hmap_first(&m->by_pattern, bytes_hash(bytes_str(pattern)));

    for (; n != NULL; n = hmap_next_same(n)) {
        if (strcmp(container_of(n, struct model, node)->pattern, pattern) == 0) {
            return container_of(n, struct model, node);
        }
    }
    return NULL;
}

static struct host_record *parse_named(const char *host, struct bytes text)
{
    struct host_record *r = host_record_parse(text);

    if (r != NULL) {
        r->head.name = text_keep(&r->memory, host);
    }
    return r;
}

static void add(struct host_models *m, const char *pattern, struct host_record *record_consume)
{
    struct model *model = xmalloc(sizeof(*model));

    decree_assert(record_consume != NULL); /* a record with a summary always parses */
    *model = (struct model){.source = {make_lines, unref},
        .n_refs = 1,
        .pattern = text_keep(&record_consume->memory, pattern),
        .record = record_consume};
    hmap_insert(&m->by_pattern, &model->node, bytes_hash(bytes_str(pattern)));
}

struct host_record *host_models_expand(
    const struct host_models *m, const char *host, const struct host_summary *s)
{
    struct model *model = find(m, s->pattern);
    struct host_record *r;

    if (model == NULL) {
        return NULL;
    }
    r = xmalloc(sizeof(*r));
    *r = (struct host_record){.head = model->record->head, .source = &model->source};
    model->n_refs++;
    r->revisions =
        parse_revisions(&r->memory, s->revisions, 1 + 2 * host_record_lines(model->record).n);
    if (r->revisions == NULL) {
        return host_record_free(r);
    }
    r->head.name = text_keep(&r->memory, host);
    r->head.address = text_keep(&r->memory, s->address);
    r->head.labels = text_keep(&r->memory, s->labels);
    r->head.site_revision = r->revisions[0];
    return r;
}

struct host_record *host_models_parse(struct host_models *m, const char *host, struct bytes text)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct host_summary s = host_summary_make(&memory, host, text);
    struct host_record *r = host_models_expand(m, host, &s);

    if (r != NULL) {
        return r;
    }
    if (s.pattern[0] != '\0' && m->by_pattern.count < MODELS_MAX && find(m, s.pattern) == NULL) {
        add(m, s.pattern, parse_named(host, text));
    }
    return parse_named(host, text);
}

void host_models_deinit(struct host_models *m)
{
    for (struct hmap_node *n; (n = hmap_pop(&m->by_pattern)) != NULL;) {
        unref(&container_of(n, struct model, node)->source);
    }
    hmap_deinit(&m->by_pattern);
}
