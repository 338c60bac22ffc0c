/* The sections of other hosts become empty lines, and their copies are left out. */
#include "host_bundles.h"

#define OWN SERVICE_HOSTS_DIRECTORY "/"

struct section_text {
    struct bytes text; /* from its header to the next header */
    int line, n_lines;
    bool is_personal;
};

/* A host's sections, without the sections for all hosts. */
struct own_sections {
    size_t *positions; /* owned; in `sections` of struct host_bundles */
    size_t n;
};

/* ---- the files of the group ---- */

/* The position of the first file from this path on. The files are sorted. */
static size_t seek(const struct site_group *g, const char *path)
{
    size_t low = 0, high = g->n_texts;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (strcmp(g->texts[middle].path, path) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* The position behind the files of a directory, whose path has no final slash. */
static size_t seek_behind(const struct site_group *g, const char *directory)
{
    _cleanup_free_ char *end = xasprintf("%s%c", directory, '/' + 1);

    return seek(g, end);
}

static size_t find_definition(const struct host_bundles *all)
{
    _cleanup_free_ char *path = xasprintf("conf.d/%s.conf", all->s->name);
    const size_t at = seek(all->group, path);

    decree_assert(at < all->group->n_texts && strcmp(all->group->texts[at].path, path) == 0);
    return at;
}

/* ---- the sections ---- */

static bool is_header(struct bytes line)
{
    while (line.len > 0 && (line.data[0] == ' ' || line.data[0] == '\t')) {
        line = bytes_skip(line, 1);
    }
    return line.len > 0 && line.data[0] == '[';
}

static void split(struct host_bundles *all, struct bytes rest)
{
    for (int line = 1; rest.len > 0; line++) {
        const struct bytes from = rest;
        struct section_text *last;

        if (is_header(bytes_cut(&rest, '\n')) || line == 1) {
            LIST_ADD(all->sections, all->n_sections) =
                (struct section_text){.text.data = from.data, .line = line};
        }
        last = &all->sections[all->n_sections - 1];
        last->text.len += from.len - rest.len;
        last->n_lines++;
    }
}

static int compare_line(const void *line, const void *section)
{
    return *(const int *)line - ((const struct section_text *)section)->line;
}

/* Adds the host if it is new. The result is valid until the next call. */
static struct own_sections *sections_of(struct host_bundles *all, const char *host)
{
    size_t n_hosts = all->hosts.n;
    const size_t position = name_set_add(&all->hosts, host);

    if (position == n_hosts) {
        LIST_ADD(all->own, n_hosts) = (struct own_sections){0};
    }
    return &all->own[position];
}

/* Empty if all hosts have the section. */
static struct str_list hosts_of(const struct service_file *f)
{
    if (f->hosts.only_on.n == 0 && f->hosts.is_missing && f->tree == NULL) {
        return f->hosts.with_copy;
    }
    return f->hosts.only_on;
}

static struct section_text *section_of(const struct host_bundles *all, const struct service_file *f)
{
    return bsearch(&f->line, all->sections, all->n_sections, sizeof(*all->sections), compare_line);
}

/* The parser also takes unusual blanks and line ends. All hosts then get the whole text. */
static bool has_found_all_sections(const struct host_bundles *all)
{
    for (const struct service_file *f = all->s->files; f < all->s->files + all->s->n_files; f++) {
        if (f->purpose == PURPOSE_SECTION && section_of(all, f) == NULL) {
            return false;
        }
    }
    return true;
}

/* A tree and a job have several files in one section. */
static void add_file(struct host_bundles *all, const struct service_file *f, bool may_cut)
{
    struct section_text *section = section_of(all, f);
    const struct str_list hosts = hosts_of(f);
    const bool is_first = may_cut && f->purpose == PURPOSE_SECTION && !section->is_personal;

    for (size_t i = 0; i < hosts.n; i++) {
        struct own_sections *own = sections_of(all, hosts.items[i]);

        if (is_first) {
            section->is_personal = true;
            LIST_ADD(own->positions, own->n) = (size_t)(section - all->sections);
        }
    }
    for (size_t i = 0; i < f->hosts.with_copy.n; i++) {
        (void)sections_of(all, f->hosts.with_copy.items[i]);
    }
}

const struct name_set *host_bundles_names(struct host_bundles *all)
{
    bool may_cut;

    if (all->is_split) {
        return &all->hosts;
    }
    all->is_split = true;
    split(all, all->group->texts[find_definition(all)].text);
    may_cut = has_found_all_sections(all);
    for (size_t i = 0; i < all->s->n_files; i++) {
        add_file(all, &all->s->files[i], may_cut);
    }
    for (size_t i = 0; i < all->n_sections; i++) {
        if (!all->sections[i].is_personal) {
            LIST_ADD(all->shared, all->n_shared) = i;
        }
    }
    return &all->hosts;
}

/* ---- a host ---- */

static int compare_positions(const void *a, const void *b)
{
    return (*(const size_t *)a > *(const size_t *)b) - (*(const size_t *)a < *(const size_t *)b);
}

static void write_definition(struct host_bundles *all, struct own_sections own)
{
    const size_t n = all->n_shared + own.n;
    _cleanup_free_ size_t *positions = xcalloc(n + 1, sizeof(*positions));
    struct strbuf *text = &all->definition;
    int line = 1;

    for (size_t i = 0; i < n; i++) {
        positions[i] = i < all->n_shared ? all->shared[i] : own.positions[i - all->n_shared];
    }
    qsort(positions, n, sizeof(*positions), compare_positions);
    strbuf_clear(text);
    for (size_t i = 0; i < n; i++) {
        const struct section_text *section = &all->sections[positions[i]];
        const size_t n_empty = (size_t)(section->line - line);

        if (section->line < line) { /* only_on has named the host twice */
            continue;
        }
        memset(strbuf_reserve(text, n_empty + 1), '\n', n_empty);
        text->len += n_empty;
        strbuf_append_bytes(text, section->text);
        line = section->line + section->n_lines;
    }
}

/* Returns the new number of texts. */
static size_t add_texts(struct host_bundles *all, size_t n, size_t from, size_t end)
{
    memcpy(all->texts + n, all->group->texts + from, (end - from) * sizeof(*all->texts));
    return n + end - from;
}

struct config_bundle host_bundles_get(struct host_bundles *all, const char *host)
{
    const struct site_group *g = all->group;
    _cleanup_free_ char *own = xasprintf(OWN "%s", host), *below = xasprintf("%s/", own);
    size_t n, position;

    if (name_set_find(host_bundles_names(all), host, &position)) {
        write_definition(all, all->own[position]);
    } else {
        write_definition(all, (struct own_sections){0});
    }
    if (all->texts == NULL) {
        all->texts = xcalloc(g->n_texts, sizeof(*all->texts));
    }
    n = add_texts(all, 0, 0, seek(g, OWN));
    all->texts[find_definition(all)].text = strbuf_bytes(&all->definition);
    n = add_texts(all, n, seek(g, below), seek_behind(g, own));
    n = add_texts(all, n, seek_behind(g, SERVICE_HOSTS_DIRECTORY), g->n_texts);
    return (struct config_bundle){g->name, all->texts, .n = n};
}

void host_bundles_deinit(struct host_bundles *all)
{
    for (size_t i = 0; i < all->hosts.n; i++) {
        free(all->own[i].positions);
    }
    free(all->own);
    name_set_deinit(&all->hosts);
    free(all->sections);
    free(all->shared);
    free(all->texts);
    strbuf_deinit(&all->definition);
}
