/* git lists a commit before its parents, unless clocks were wrong. So a mark spreads along the
 * parents in passes over the list, and nearly always in the first pass. */
#include "git_history.h"

#include <openssl/evp.h>

#include "alloc.h"
#include "digest.h"

constexpr size_t NO_COMMIT = SIZE_MAX;
constexpr size_t SHA256_DIGITS = 64;

struct git_commit {
    int64_t time_s;
    size_t *parents; /* positions; NO_COMMIT for a parent beyond the known history */
    size_t n_parents;
};

struct git_order {
    bool is_earlier; /* it is the applied commit, or an ancestor of it */
    bool descends;   /* it is the applied commit, or has it as an ancestor */
};

static struct bytes shorten(struct bytes id)
{
    return bytes_make(id.data, MIN(id.len, (size_t)GIT_ID_DIGITS));
}

static size_t position_of(const struct git_history *h, struct bytes id)
{
    const struct tree_entry *e = tree_find(&h->positions, shorten(id));

    return e != nullptr ? (size_t)e->revision : NO_COMMIT;
}

/* ---- parsing ---- */

/* Each line is "TIME COMMIT PARENT…". */
static void parse_commits(struct git_history *h, struct bytes text)
{
    for (struct bytes rest = text; rest.len > 0; h->n_commits++) {
        struct bytes line = bytes_cut(&rest, '\n'), id;

        (void)bytes_cut(&line, ' ');
        id = bytes_cut(&line, ' ');
        h->has_sha256 = id.len == SHA256_DIGITS;
        tree_add(&h->positions,
            (struct tree_entry){.key = shorten(id), .revision = (int64_t)h->n_commits});
    }
    (void)tree_sort(&h->positions);
    h->commits = arena_calloc(&h->memory, h->n_commits + 1, sizeof(*h->commits));
    for (struct git_commit *c = h->commits; text.len > 0; c++) {
        struct bytes line = bytes_cut(&text, '\n');
        const struct bytes time = arena_copy(&h->memory, bytes_cut(&line, ' '));

        c->time_s = strtoll((const char *)time.data, nullptr, 10);
        (void)bytes_cut(&line, ' ');
        for (struct bytes rest = line; rest.len > 0; c->n_parents++) {
            (void)bytes_cut(&rest, ' ');
        }
        c->parents = arena_calloc(&h->memory, c->n_parents + 1, sizeof(*c->parents));
        for (size_t i = 0; i < c->n_parents; i++) {
            c->parents[i] = position_of(h, bytes_cut(&line, ' '));
        }
    }
}

/* The items are the id of a commit, and then ":MODE MODE OLD NEW STATUS" and PATH for each file. */
static void parse_writes(struct git_history *h, struct bytes text)
{
    _cleanup_strbuf_ struct strbuf key = {}, ids = {};
    struct bytes commit = {};

    while (text.len > 0) {
        struct bytes item = bytes_cut(&text, '\0');

        if (!bytes_starts_with(item, BYTES_LITERAL(":"))) {
            commit = shorten(item);
            continue;
        }
        strbuf_clear(&key);
        strbuf_append_bytes(&key, bytes_cut(&text, '\0'));
        strbuf_append_char(&key, '/');
        strbuf_append_bytes(&key, commit);
        (void)bytes_cut(&item, ' ');
        (void)bytes_cut(&item, ' ');
        strbuf_clear(&ids);
        strbuf_append_bytes(&ids, shorten(bytes_cut(&item, ' ')));
        strbuf_append_char(&ids, ' ');
        strbuf_append_bytes(&ids, shorten(bytes_cut(&item, ' ')));
        tree_add(&h->writes,
            (struct tree_entry){.key = strbuf_bytes(&key), .value = strbuf_bytes(&ids)});
    }
    (void)tree_sort(&h->writes);
}

struct git_file git_file_cut(struct bytes *listing)
{
    struct bytes item = bytes_cut(listing, '\0');
    struct git_file file = {};

    (void)bytes_cut(&item, ' ');
    file.is_submodule = bytes_is(bytes_cut(&item, ' '), "commit");
    file.id = bytes_cut(&item, '\t');
    file.path = item;
    return file;
}

void git_history_parse(struct git_history *h, struct git_outputs outputs)
{
    h->is_read = true;
    h->is_shallow = outputs.is_shallow;
    parse_commits(h, outputs.commits);
    parse_writes(h, outputs.writes);
    while (outputs.files.len > 0) {
        const struct git_file file = git_file_cut(&outputs.files);

        tree_add(&h->files, (struct tree_entry){.key = file.path, .value = shorten(file.id)});
    }
    (void)tree_sort(&h->files);
    while (outputs.branch_log.len > 0) {
        tree_add(&h->branch_log,
            (struct tree_entry){.key = shorten(bytes_cut(&outputs.branch_log, '\n'))});
    }
    (void)tree_sort(&h->branch_log);
}

void git_history_deinit(struct git_history *h)
{
    tree_deinit(&h->positions);
    tree_deinit(&h->writes);
    tree_deinit(&h->files);
    tree_deinit(&h->branch_log);
    arena_deinit(&h->memory);
}

/* ---- commits ---- */

bool git_is_id(const char *text)
{
    return strlen(text) >= GIT_ID_DIGITS && text[strspn(text, "0123456789abcdef")] == '\0';
}

bool git_lists_commit(struct checkout newer, struct checkout older)
{
    _cleanup_free_ char *word = xasprintf(" %.*s", GIT_ID_DIGITS, older.commit);

    if (!git_is_id(newer.commit) || !git_is_id(older.commit)) {
        return false;
    }
    return strcmp(newer.commit, older.commit) == 0 || strstr(newer.ancestors, word) != nullptr;
}

bool git_history_has(const struct git_history *h, struct checkout own, struct checkout applied)
{
    if (git_lists_commit(own, applied)) {
        return true;
    }
    return git_is_id(applied.commit) && position_of(h, bytes_str(applied.commit)) != NO_COMMIT;
}

static bool shares_commit(const struct git_history *h, struct checkout own, struct checkout applied)
{
    for (struct bytes rest = bytes_str(applied.ancestors); rest.len > 0;) {
        const struct bytes id = bytes_cut(&rest, ' ');
        _cleanup_free_ char *commit = xstrndup((const char *)id.data, id.len);

        if (git_history_has(h, own, (struct checkout){.commit = commit})) {
            return true;
        }
    }
    return false;
}

bool git_history_lacks(const struct git_history *h, struct checkout own, struct checkout applied)
{
    if (!git_is_id(own.commit) || !git_is_id(applied.commit) || git_history_has(h, own, applied)) {
        return false;
    }
    if (git_lists_commit(applied, own) || own.time_s < applied.time_s) {
        return true;
    }
    if (tree_find(&h->branch_log, shorten(bytes_str(applied.commit))) != nullptr) {
        return false;
    }
    return !h->is_shallow || shares_commit(h, own, applied);
}

/* ---- texts ---- */

/* Returns whether the pass has added any mark. */
static bool mark_parents(const struct git_history *h, struct git_order *orders)
{
    bool has_marked = false;

    for (size_t i = 0; i < h->n_commits; i++) {
        for (size_t k = 0; k < h->commits[i].n_parents && orders[i].is_earlier; k++) {
            const size_t parent = h->commits[i].parents[k];

            if (parent != NO_COMMIT && !orders[parent].is_earlier) {
                orders[parent].is_earlier = has_marked = true;
            }
        }
    }
    return has_marked;
}

static bool mark_children(const struct git_history *h, struct git_order *orders)
{
    bool has_marked = false;

    for (size_t i = h->n_commits; i-- > 0;) {
        for (size_t k = 0; k < h->commits[i].n_parents && !orders[i].descends; k++) {
            const size_t parent = h->commits[i].parents[k];

            if (parent != NO_COMMIT && orders[parent].descends) {
                orders[i].descends = has_marked = true;
            }
        }
    }
    return has_marked;
}

/* Marks the listed ancestors. If the history has none of them, only the times tell the order. */
static void mark_ancestors(
    const struct git_history *h, struct checkout applied, struct git_order *orders)
{
    bool shares_any = false;

    for (struct bytes rest = bytes_str(applied.ancestors); rest.len > 0;) {
        const size_t position = position_of(h, bytes_cut(&rest, ' '));

        if (position != NO_COMMIT) {
            orders[position].is_earlier = shares_any = true;
        }
    }
    for (size_t i = 0; i < h->n_commits && !shares_any; i++) {
        orders[i].is_earlier = h->commits[i].time_s < applied.time_s;
    }
}

struct git_since git_since_make(const struct git_history *h, struct checkout applied)
{
    const size_t position = position_of(h, bytes_str(applied.commit));
    struct git_order *orders = xcalloc(h->n_commits + 1, sizeof(*orders));

    if (position != NO_COMMIT) {
        orders[position] = (struct git_order){.is_earlier = true, .descends = true};
    } else {
        mark_ancestors(h, applied, orders);
    }
    while (mark_parents(h, orders) || mark_children(h, orders)) {}
    return (struct git_since){.history = h, .has_commit = position != NO_COMMIT, .orders = orders};
}

void git_since_deinit(struct git_since *s)
{
    free(s->orders);
}

/* A merge seems to write all that its branch has, also old texts. So if the history has the applied
 * commit, a merge counts only after it. */
static bool is_later_write(const struct git_since *s, size_t position)
{
    const struct git_order order = s->orders[position];
    const bool is_merge = s->history->commits[position].n_parents > 1;

    if (order.is_earlier) {
        return false;
    }
    return !is_merge || order.descends || !s->has_commit;
}

static bool first_parent_descends(const struct git_since *s, size_t position)
{
    const struct git_commit *commit = &s->history->commits[position];

    if (commit->n_parents == 0 || commit->parents[0] == NO_COMMIT) {
        return false;
    }
    return s->orders[commit->parents[0]].descends;
}

/* The text of the applied commit is still in HEAD, or some commit after it has replaced it. */
bool git_since_has_text(const struct git_since *s, const char *path, const char *id)
{
    const struct git_history *h = s->history;
    const struct tree_entry *in_head = tree_find(&h->files, bytes_str(path));
    const struct tree_span writes = tree_below(&h->writes, bytes_str(path));
    const struct bytes wanted = shorten(bytes_str(id));

    if (s->has_commit &&
        bytes_eq(wanted, in_head != nullptr ? in_head->value : BYTES_LITERAL(GIT_NO_FILE))) {
        return true;
    }
    for (const struct tree_entry *e = writes.first; e != writes.end; e++) {
        const struct bytes commit = bytes_skip(e->key, strlen(path) + 1);
        const size_t position = commit.len == GIT_ID_DIGITS ? position_of(h, commit) : NO_COMMIT;
        struct bytes after = e->value;
        const struct bytes before = bytes_cut(&after, ' ');

        if (position == NO_COMMIT) {
            continue;
        }
        if (bytes_eq(wanted, after) && is_later_write(s, position)) {
            return true;
        }
        if (bytes_eq(wanted, before) && first_parent_descends(s, position)) {
            return true;
        }
    }
    return false;
}

struct git_id git_history_id_of(const struct git_history *h, struct bytes text)
{
    _cleanup_strbuf_ struct strbuf blob = {};
    struct digest hash = {};
    struct git_id id = {};

    strbuf_printf(&blob, "blob %zu", text.len);
    strbuf_append_char(&blob, '\0');
    strbuf_append_bytes(&blob, text);
    if (EVP_Digest(blob.data, blob.len, hash.data, nullptr,
            h->has_sha256 ? EVP_sha256() : EVP_sha1(), nullptr) == 1) {
        memcpy(id.text, digest_id(&hash).text, GIT_ID_DIGITS);
    }
    return id;
}
