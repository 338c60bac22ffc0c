/* Rendering the files of 10,000 hosts would take longer than the plan. So the hosts with equal
 * answers form a kind, and only the first hosts of each kind are rendered. If other hosts of the
 * kind may get different lines, the row names the rendered host. */
#include "plan_files_view.h"

#include <inttypes.h>

#include "escape.h"
#include "fleet_facts.h"
#include "name_map.h"
#include "shell_word.h"
#include "short_diff.h"

enum {
    KINDS_MAX = 12,
    SAMPLES_MAX = 8, /* hosts of a kind */
    FILE_LINES_MAX = 30,
    ALL_LINES_MAX = 100,
};

struct view {
    const struct plan_files_view *given;
    struct site_preview *preview;
    struct name_map *rows; /* the hosts of each row */
    struct name_set printed_lines;
    size_t n_lines_left;
};

/* The first hosts of a kind. */
struct kind {
    const struct str_list *names;
    const char *first;
    struct host_preview *samples[SAMPLES_MAX];
    size_t n_samples;
};

/* ---- kinds ---- */

/* Failed hosts appear in the table, as do hosts whose only change is a kept edit. */
static bool is_shown(const struct plan_line *line)
{
    const bool keeps_edit = line->is_edit && line->canary.group == NULL;

    return plan_line_changes(line) && !keeps_edit;
}

/* The caller's. NULL if the host has nothing to show. */
static char *describe_answer(const struct plan_host *h)
{
    _cleanup_free_ char *own = xasprintf("%" PRIu64, bytes_hash(bytes_str(h->name)));
    struct strbuf id = {0};

    for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
        l++) {
        if (!is_shown(l)) {
            continue;
        }
        strbuf_printf(&id, "%s %s %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64 " %s\n", l->service,
            l->canary.has_own_change ? own : "", l->canary.branches, l->n_files, l->n_added,
            l->n_removed, l->reload);
        for (size_t i = 0; i < l->files.n; i++) {
            strbuf_printf(&id, "%s\n", l->files.items[i]);
        }
        for (size_t i = 0; i < l->deleted.n; i++) {
            strbuf_printf(&id, "-%s\n", l->deleted.items[i]);
        }
        for (size_t i = 0; i < l->n_drift; i++) {
            strbuf_printf(&id, "%s\n", l->drift[i].kind != DRIFT_EXTRA ? l->drift[i].path : "");
        }
    }
    return id.len > 0 ? strbuf_take_cstr(&id) : NULL;
}

/* Equal for the hosts of a kind, whose paths and commands may each have the name of their host. */
static char *kind_id(const struct plan_host *h)
{
    _cleanup_free_ char *text = describe_answer(h);

    return text != NULL ? plan_text_without_host(text, h->name) : NULL;
}

/* Whether all hosts of the kind have this path or command. */
static bool is_shared(const struct kind *k, const char *text)
{
    _cleanup_free_ char *general = plan_text_without_host(text, k->first);

    return k->names->n == 1 || strcmp(general, text) == 0;
}

static void render_samples(struct view *v, struct kind *k)
{
    const size_t n_hosts = k->names->n;
    const size_t n = n_hosts <= SAMPLES_MAX && v->given->shows_lines ? n_hosts : 1;

    for (; k->n_samples < n; k->n_samples++) {
        const char *name = k->names->items[k->n_samples];
        const struct host_record *record = fleet_find(v->given->fleet, name);

        if (record == NULL) {
            return;
        }
        k->samples[k->n_samples] = host_preview_new(v->preview, roster_facts_of(record));
    }
}

static bool is_equal_on_all(const struct kind *k, const char *dest, struct bytes hunks)
{
    for (size_t i = 1; i < k->n_samples; i++) {
        _cleanup_(file_preview_deinit) struct file_preview other =
            host_preview_file(k->samples[i], dest);

        if (!bytes_eq(strbuf_bytes(&other.hunks), hunks)) {
            return false;
        }
    }
    return k->n_samples == k->names->n;
}

/* ---- rows ---- */

/* Two services may have the same reload, and the hosts then get its row once. */
static void add_row(struct view *v, const struct kind *k, const char *text)
{
    const struct str_list *hosts = name_map_find(v->rows, text);

    if (hosts != NULL && str_list_has(hosts, k->first)) {
        return;
    }
    for (size_t i = 0; i < k->names->n; i++) {
        name_map_add(v->rows, text, k->names->items[i]);
    }
}

/* The command for the host's own diff; the caller's. */
static char *diff_command(const struct view *v, const struct kind *k)
{
    _cleanup_free_ char *host = shell_word(k->first);

    return xasprintf("decree plan%s --diff %s", v->given->site_word, host);
}

static void append_lines(struct view *v, const struct kind *k, const char *dest,
    const struct file_preview *file, struct strbuf *row)
{
    const struct bytes hunks = strbuf_bytes(&file->hunks);
    _cleanup_free_ char *command = diff_command(v, k);
    const size_t limit = MIN(v->n_lines_left, (size_t)FILE_LINES_MAX);

    if (short_diff_is_within(hunks, &v->printed_lines)) {
        strbuf_append_str(row, "  (the lines above)");
        return;
    }
    if (is_shared(k, dest) && !is_equal_on_all(k, dest, hunks)) {
        strbuf_printf(row, "  (as on %s)", k->first);
    }
    v->n_lines_left -= short_diff_append(hunks, limit, command, row);
    if (file->has_stand_ins) {
        strbuf_printf(row, "\n    (with stand-ins for the host's own data; see %s)", command);
    }
}

/* Adds the file's changed lines to the counts in `found`. */
static void add_file(struct view *v, const struct kind *k, const char *dest, bool is_deleted,
    struct line_counts *found)
{
    _cleanup_(file_preview_deinit) struct file_preview file = {.action = "change"};
    _cleanup_strbuf_ struct strbuf row = {0};

    if (k->n_samples > 0) {
        file = host_preview_file(k->samples[0], dest);
    }
    strbuf_printf(&row, "%-8s ", is_deleted ? "remove" : file.action);
    text_escape(&row, bytes_str(dest));
    strbuf_append_bytes(&row, strbuf_bytes(&file.remark));
    if (!is_shared(k, dest)) {
        strbuf_printf(&row, "  (as on %s)", k->first);
    }
    if (v->given->shows_lines && file.hunks.len > 0) {
        append_lines(v, k, dest, &file, &row);
    }
    short_diff_count(strbuf_bytes(&file.hunks), found);
    found->is_partial = found->is_partial || file.has_uncounted_lines;
    add_row(v, k, strbuf_cstr(&row));
}

static bool has_drift(const struct plan_line *line, const char *dest)
{
    for (size_t i = 0; i < line->n_drift; i++) {
        if (strcmp(line->drift[i].path, dest) == 0) {
            return true;
        }
    }
    return false;
}

/* The list of changed files is short, but each deletion gets a row. Returns the number of these
 * further rows. */
static int64_t add_deletions(struct view *v, const struct kind *k, const struct plan_line *line)
{
    int64_t n = 0;

    for (size_t i = 0; i < line->deleted.n; i++) {
        const char *dest = line->deleted.items[i];
        _cleanup_free_ char *path = text_escaped(bytes_str(dest));
        _cleanup_free_ char *row = xasprintf("%-8s %s", "remove", path);

        if (texts_have(line->files, dest)) {
            continue;
        }
        if (!has_drift(line, dest)) {
            add_row(v, k, row);
        }
        n++;
    }
    return n;
}

/* The host may count more lines: the command cannot render the catalog's lines, for example. */
static void add_rest(
    struct view *v, const struct kind *k, const struct plan_line *line, struct line_counts found)
{
    _cleanup_free_ char *command = diff_command(v, k), *row = NULL;
    const bool lacks_lines = line->n_added > found.n_added || line->n_removed > found.n_removed;
    const int64_t n_named = (int64_t)line->files.n + add_deletions(v, k, line);

    if (line->n_files > n_named) {
        row = xasprintf("and %" PRId64 " more files; see %s", line->n_files - n_named, command);
    } else if (lacks_lines && !found.is_partial && v->given->shows_lines) {
        row = xasprintf("    %s in all: +%" PRId64 " -%" PRId64 " lines; see %s", line->service,
            line->n_added, line->n_removed, command);
    } else {
        return;
    }
    add_row(v, k, row);
}

static void add_reload(struct view *v, const struct kind *k, const struct plan_line *line)
{
    const bool restarts = line->canary.restarts || v->given->is_restart;
    _cleanup_strbuf_ struct strbuf row = {0};

    strbuf_printf(&row, "%-8s ", restarts ? "restart" : "reload");
    text_escape(&row, bytes_str(line->reload));
    if (!is_shared(k, line->reload)) {
        strbuf_printf(&row, "  (as on %s)", k->first);
    }
    add_row(v, k, strbuf_cstr(&row));
}

static void add_service(struct view *v, const struct kind *k, const struct plan_line *line)
{
    struct line_counts found = {0};

    for (size_t i = 0; i < line->files.n; i++) {
        /* A file made by hand has its row in drift_rows.c. */
        if (has_drift(line, line->files.items[i])) {
            found.is_partial = true;
        } else {
            add_file(v, k, line->files.items[i], texts_have(line->deleted, line->files.items[i]),
                &found);
        }
    }
    add_rest(v, k, line, found);
    if (line->reload[0] != '\0' && line->units[PLAN_UNIT_RESTART].n == 0) {
        add_reload(v, k, line);
    }
}

static void add_kind(struct view *v, const struct str_list *names)
{
    struct kind k = {.names = names, .first = names->items[0]};
    const struct plan_answer *answer = &plan_answers_find(v->given->answers, k.first)->answer;

    render_samples(v, &k);
    for (size_t i = 0; i < answer->n_lines; i++) {
        if (is_shown(&answer->lines[i])) {
            add_service(v, &k, &answer->lines[i]);
        }
    }
    for (size_t i = 0; i < k.n_samples; i++) {
        host_preview_free(k.samples[i]);
    }
}

/* ---- blocks ---- */

/* Only equal lists of hosts give equal texts. The caller frees the text. */
static char *hosts_id(const struct str_list *hosts)
{
    struct strbuf id = {0};

    for (size_t i = 0; i < hosts->n; i++) {
        strbuf_printf(&id, "%zu:%s", strlen(hosts->items[i]), hosts->items[i]);
    }
    return strbuf_take_cstr(&id);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The hosts come kind after kind, and a reader expects them by name. The caller frees the text. */
static char *heading_of(const struct str_list *hosts)
{
    _cleanup_free_ const char **sorted = xmemdup(hosts->items, hosts->n * sizeof(*sorted));
    _cleanup_free_ char *names = NULL;

    qsort(sorted, hosts->n, sizeof(*sorted), by_name);
    names = names_shorten(sorted, hosts->n);
    return xasprintf("On %s:", names);
}

/* Rows with the same hosts form a block, below a heading with the names of these hosts. */
static void append_blocks(const struct name_map *rows, struct strbuf *out)
{
    _cleanup_name_map_ struct name_map blocks = {0}; /* the lines of each block, by hosts_id */

    for (size_t i = 0; i < rows->keys.n; i++) {
        const struct str_list *hosts = &rows->lists[i];
        _cleanup_free_ char *id = hosts_id(hosts);

        if (name_map_find(&blocks, id) == NULL) {
            _cleanup_free_ char *heading = heading_of(hosts);

            name_map_add(&blocks, id, heading);
        }
        name_map_add(&blocks, id, rows->keys.items[i]);
    }
    for (size_t block = 0; block < blocks.keys.n; block++) {
        for (size_t i = 0; i < blocks.lists[block].n; i++) {
            strbuf_printf(out, "%s\n", blocks.lists[block].items[i]);
        }
        strbuf_append_char(out, '\n');
    }
}

void plan_files_view_append(const struct plan_files_view *given, struct strbuf *out)
{
    const struct plan_answers *answers = given->answers;
    _cleanup_name_map_ struct name_map kinds = {0}, rows = {0};
    _cleanup_name_set_ struct name_set others = {0}; /* the hosts of the kinds without rows */
    struct view v = {given, .rows = &rows, .n_lines_left = ALL_LINES_MAX};

    for (const struct plan_host *h = answers->hosts; h < answers->hosts + answers->n; h++) {
        _cleanup_free_ char *id = kind_id(h);

        if (id != NULL) {
            name_map_add(&kinds, id, h->name);
        }
    }
    if (kinds.keys.n == 0) {
        return;
    }
    v.preview = site_preview_new(given->sites);
    v.printed_lines = short_diff_lines_of(bytes_str(given->printed));
    for (size_t kind = 0; kind < kinds.keys.n; kind++) {
        const struct str_list *names = &kinds.lists[kind];

        if (kind < KINDS_MAX) {
            add_kind(&v, names);
            continue;
        }
        for (size_t i = 0; i < names->n; i++) {
            name_set_add(&others, names->items[i]);
        }
    }
    site_preview_free(v.preview);
    name_set_deinit(&v.printed_lines);
    append_blocks(&rows, out);
    if (others.n > 0) {
        _cleanup_free_ char *hosts = names_shorten(others.items, others.n);

        strbuf_printf(out, "Files also change on %s; see decree plan%s --diff HOST\n\n", hosts,
            given->site_word);
    }
}
