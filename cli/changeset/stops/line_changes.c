/* Equal lines get equal numbers, and each text links its equal lines. So the work grows with the
 * size of the texts, and not with their size times the number of changes. */
#include "line_changes.h"

#include <ctype.h>

#include "diff.h"
#include "key_change.h"
#include "numbering.h"

constexpr size_t NO_LINE = SIZE_MAX;

struct line {
    struct bytes text; /* with its line break */
    size_t number;
    size_t next_equal; /* the position of the next line with this number, or NO_LINE */
};

struct occurrences {
    size_t n, first;
};

struct text {
    struct strbuf bytes;
    struct line *lines;
    size_t n_lines;
    struct occurrences *by_number;
};

struct comparison {
    struct text of[TEXT_ROLES];
};

/* Adjacent lines of a text. */
struct block {
    const struct text *text;
    size_t first, n;
};

/* ---- the files and values ---- */

static const struct tree *tree_of(const struct site *site, bool is_value)
{
    return is_value ? &site->values : &site->files;
}

static void list_key(const struct site *const sites[TEXT_ROLES], struct four_texts t,
    struct four_texts **list, size_t *n)
{
    const char *path = (const char *)t.key.data;

    for (size_t i = 0; i < TEXT_ROLES; i++) {
        t.of[i] = tree_find(tree_of(sites[i], t.is_value), t.key);
    }
    if (same_value(t.of[TEXT_BEFORE], t.of[TEXT_AFTER])) {
        return;
    }
    if (t.is_value || (!site_is_own_file(path) && !site_is_values_file(path))) {
        LIST_ADD(*list, *n) = t;
    }
}

static void list_tree(
    const struct site *const sites[TEXT_ROLES], bool is_value, struct four_texts **list, size_t *n)
{
    const struct tree *before = tree_of(sites[TEXT_BEFORE], is_value);
    const struct tree *after = tree_of(sites[TEXT_AFTER], is_value);

    for (size_t i = 0; i < after->n; i++) {
        list_key(sites, (struct four_texts){after->entries[i].key, .is_value = is_value}, list, n);
    }
    for (size_t i = 0; i < before->n; i++) {
        const struct bytes key = before->entries[i].key;

        if (tree_find(after, key) == nullptr) {
            list_key(sites, (struct four_texts){key, .is_value = is_value}, list, n);
        }
    }
}

struct four_texts *four_texts_list(const struct site *const sites[TEXT_ROLES], size_t *ret_n)
{
    struct four_texts *list = nullptr;

    *ret_n = 0;
    list_tree(sites, false, &list, ret_n);
    list_tree(sites, true, &list, ret_n);
    return list;
}

const char *four_texts_path(const struct four_texts *t)
{
    const struct tree_entry *e = t->of[t->of[TEXT_AFTER] != nullptr ? TEXT_AFTER : TEXT_BEFORE];

    if (!t->is_value) {
        return (const char *)t->key.data;
    }
    return e->source != nullptr ? e->source : "";
}

static bool counts_as_whole(const struct four_texts *t)
{
    for (size_t i = 0; i < TEXT_ROLES && !t->is_value; i++) {
        const struct tree_entry *e = t->of[i];

        if (e != nullptr && e->value.len > 0 && memchr(e->value.data, 0, e->value.len) != nullptr) {
            return true;
        }
    }
    return t->is_value;
}

/* ---- lines ---- */

/* The inferred keys of a service are left out, since they only follow from other lines. */
static void split(struct text *t, const struct tree_entry *e, struct numbering *numbers)
{
    if (e != nullptr) {
        site_drop_inferred_lines(e, &t->bytes);
    }
    if (t->bytes.len > 0 && t->bytes.data[t->bytes.len - 1] != '\n') {
        strbuf_append_char(&t->bytes, '\n');
    }
    for (struct bytes rest = bytes_make(strbuf_cstr(&t->bytes), t->bytes.len); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');

        line.len++;
        LIST_ADD(t->lines, t->n_lines) = (struct line){line, numbering_get(numbers, line), NO_LINE};
    }
}

static void link_equal_lines(struct text *t, size_t n_numbers)
{
    t->by_number = xcalloc(n_numbers + 1, sizeof(*t->by_number));
    for (size_t i = t->n_lines; i-- > 0;) {
        struct occurrences *o = &t->by_number[t->lines[i].number];

        t->lines[i].next_equal = o->n > 0 ? o->first : NO_LINE;
        *o = (struct occurrences){o->n + 1, i};
    }
}

static struct comparison comparison_make(const struct four_texts *t)
{
    _cleanup_numbering_ struct numbering numbers = {};
    struct comparison c = {};

    for (size_t i = 0; i < TEXT_ROLES; i++) {
        split(&c.of[i], t->of[i], &numbers);
    }
    for (size_t i = 0; i < TEXT_ROLES; i++) {
        link_equal_lines(&c.of[i], numbers.n);
    }
    return c;
}

static void comparison_deinit(struct comparison *c)
{
    for (size_t i = 0; i < TEXT_ROLES; i++) {
        strbuf_deinit(&c->of[i].bytes);
        free(c->of[i].lines);
        free(c->of[i].by_number);
    }
}

static struct bytes bytes_of(struct text *t)
{
    return bytes_make(strbuf_cstr(&t->bytes), t->bytes.len);
}

/* Blank lines and lone braces come and go with any other change. */
static bool has_word(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (isalnum(text.data[i]) || !isascii(text.data[i])) {
            return true;
        }
    }
    return false;
}

static size_t count(const struct text *t, const struct line *line)
{
    return t->by_number[line->number].n;
}

/* `line` is a position, or NO_LINE for the whole. */
static void add_place(const struct four_texts *t, size_t line, struct arena *a, struct texts *ret)
{
    _cleanup_free_ char *place = line == NO_LINE
        ? xstrdup((const char *)t->key.data)
        : xasprintf("%s:%zu", (const char *)t->key.data, line + 1);

    texts_add(a, ret, place);
}

/* ---- a change that is altered ---- */

static bool is_changed(const struct comparison *c, const struct line *line)
{
    return count(&c->of[TEXT_BEFORE], line) != count(&c->of[TEXT_AFTER], line) &&
        has_word(line->text);
}

static bool is_altered(const struct comparison *c, const struct line *line)
{
    const size_t before = count(&c->of[TEXT_BEFORE], line), after = count(&c->of[TEXT_AFTER], line);
    const size_t live = count(&c->of[TEXT_LIVE], line), wanted = count(&c->of[TEXT_WANTED], line);

    if (!is_changed(c, line)) {
        return false;
    }
    if (after > before) {
        return live > before && wanted < MIN(live, after);
    }
    return live < before && wanted > MAX(live, after);
}

static bool changes_words(const struct comparison *c, enum text_role role)
{
    for (size_t i = 0; i < c->of[role].n_lines; i++) {
        if (is_changed(c, &c->of[role].lines[i])) {
            return true;
        }
    }
    return false;
}

/* Names the first line of each row of altered lines. Returns whether there are any. */
static bool name_altered(const struct four_texts *t, const struct comparison *c,
    enum text_role role, struct arena *a, struct texts *ret)
{
    const size_t n = ret->n;
    bool was_altered = false;

    for (size_t i = 0; i < c->of[role].n_lines; i++) {
        const bool is_so = is_altered(c, &c->of[role].lines[i]);

        if (is_so && !was_altered) {
            add_place(t, i, a, ret);
        }
        was_altered = is_so;
    }
    return ret->n > n;
}

/* Returns false if the change only moves lines, or only concerns lines without a word. */
static bool find_altered_lines(const struct four_texts *t, struct arena *a, struct texts *ret)
{
    _cleanup_(comparison_deinit) struct comparison c = comparison_make(t);

    /* A removed line that comes back has its place only in the new file. */
    if (!name_altered(t, &c, TEXT_LIVE, a, ret)) {
        (void)name_altered(t, &c, TEXT_WANTED, a, ret);
    }
    if (t->of[TEXT_BEFORE] != nullptr &&
        bytes_eq(bytes_of(&c.of[TEXT_BEFORE]), bytes_of(&c.of[TEXT_AFTER]))) {
        return true;
    }
    return changes_words(&c, TEXT_BEFORE) || changes_words(&c, TEXT_AFTER);
}

void changes_find_altered(const struct four_texts *t, struct arena *a, struct texts *ret)
{
    const bool has_lines = !counts_as_whole(t) && t->of[TEXT_AFTER] != nullptr;

    if (same_value(t->of[TEXT_LIVE], t->of[TEXT_WANTED])) {
        return;
    }
    if (has_lines && find_altered_lines(t, a, ret)) {
        return;
    }
    if (same_value(t->of[TEXT_AFTER], t->of[TEXT_LIVE])) {
        add_place(t, NO_LINE, a, ret);
    }
}

/* ---- a change that returns ---- */

/* `lines` points into the text. *cursor is a position at or before them, and moves behind them. */
static struct block block_at(const struct text *t, struct bytes lines, size_t *cursor)
{
    struct block b = {.text = t};

    while (*cursor < t->n_lines && t->lines[*cursor].text.data < lines.data) {
        (*cursor)++;
    }
    b.first = *cursor;
    while (*cursor < t->n_lines && t->lines[*cursor].text.data < lines.data + lines.len) {
        (*cursor)++;
    }
    b.n = *cursor - b.first;
    return b;
}

static bool has_block_at(const struct text *t, size_t position, struct block b)
{
    for (size_t i = 0; i < b.n; i++) {
        if (position + i >= t->n_lines ||
            t->lines[position + i].number != b.text->lines[b.first + i].number) {
            return false;
        }
    }
    return true;
}

/* Finds the block by its rarest line. */
static struct occurrences find_block(const struct text *t, struct block b)
{
    const struct line *lines = &b.text->lines[b.first];
    struct occurrences found = {}, candidates;
    size_t rarest = 0;

    for (size_t i = 1; i < b.n; i++) {
        rarest = count(t, &lines[i]) < count(t, &lines[rarest]) ? i : rarest;
    }
    candidates = t->by_number[lines[rarest].number];
    for (size_t at = candidates.n > 0 ? candidates.first : NO_LINE; at != NO_LINE;
        at = t->lines[at].next_equal) {
        if (at >= rarest && has_block_at(t, at - rarest, b) && found.n++ == 0) {
            found.first = at - rarest;
        }
    }
    return found;
}

/* Returns whether the text has the block more often than the rollback has. */
static bool gains_block(const struct comparison *c, enum text_role role, struct block b)
{
    return find_block(&c->of[role], b).n > find_block(&c->of[TEXT_AFTER], b).n;
}

/* A moved block is in both versions, so only its neighbours tell them apart. */
static struct block with_neighbours(struct block b)
{
    const size_t first = b.first > 0 ? b.first - 1 : 0;

    return (struct block){b.text, first, MIN(b.first + b.n + 1, b.text->n_lines) - first};
}

static bool restores_any(const struct comparison *c, enum text_role role, struct block removed)
{
    for (size_t i = 0; i < removed.n; i++) {
        const struct line *line = &removed.text->lines[removed.first + i];

        if (has_word(line->text) && count(&c->of[role], line) > count(&c->of[TEXT_BEFORE], line)) {
            return true;
        }
    }
    return false;
}

struct part {
    bool exists;  /* it tells the undone version from its rollback */
    bool is_live; /* it has returned already */
    bool returns;
    size_t line; /* where it returns */
};

static struct part judge_block(const struct comparison *c, struct block added)
{
    const struct block b = gains_block(c, TEXT_BEFORE, added) ? added : with_neighbours(added);

    return (struct part){.exists = gains_block(c, TEXT_BEFORE, b),
        .is_live = gains_block(c, TEXT_LIVE, b),
        .returns = gains_block(c, TEXT_WANTED, b),
        .line = find_block(&c->of[TEXT_WANTED], b).first};
}

static struct part judge_removal(const struct comparison *c, struct block removed)
{
    return (struct part){.exists = restores_any(c, TEXT_AFTER, removed),
        .is_live = !restores_any(c, TEXT_LIVE, removed),
        .returns = !restores_any(c, TEXT_WANTED, removed),
        .line = removed.first};
}

static void add_part(
    const struct four_texts *t, struct part p, struct arena *a, struct undone_parts *ret)
{
    if (!p.exists || p.is_live) {
        return;
    }
    ret->n++;
    if (p.returns) {
        add_place(t, p.line, a, &ret->returning);
    }
}

/* Returns false if the versions differ, but in no block with a word. */
static bool find_returning_blocks(
    const struct four_texts *t, struct arena *a, struct undone_parts *ret)
{
    _cleanup_(comparison_deinit) struct comparison c = comparison_make(t);
    struct text *undone = &c.of[TEXT_BEFORE], *rollback = &c.of[TEXT_AFTER];
    size_t n = 0, in_undone = 0, in_rollback = 0;
    _cleanup_free_ struct diff_change *all = diff_changes(bytes_of(undone), bytes_of(rollback), &n);
    bool has_parts = false;

    for (size_t i = 0; i < n; i++) {
        const struct block added = block_at(undone, all[i].before, &in_undone);
        const struct block removed = block_at(rollback, all[i].after, &in_rollback);
        struct part p =
            has_word(all[i].before) ? judge_block(&c, added) : judge_removal(&c, removed);

        p.returns = p.returns && t->of[TEXT_WANTED] != nullptr;
        has_parts = has_parts || p.exists;
        add_part(t, p, a, ret);
    }
    return has_parts || (n == 0 && t->of[TEXT_AFTER] != nullptr);
}

void changes_find_returning(const struct four_texts *t, struct arena *a, struct undone_parts *ret)
{
    const struct tree_entry *undone = t->of[TEXT_BEFORE];

    if (!counts_as_whole(t) && undone != nullptr && find_returning_blocks(t, a, ret)) {
        return;
    }
    add_part(t,
        (struct part){.exists = true,
            .is_live = same_value(undone, t->of[TEXT_LIVE]),
            .returns = same_value(undone, t->of[TEXT_WANTED]),
            .line = NO_LINE},
        a, ret);
}
