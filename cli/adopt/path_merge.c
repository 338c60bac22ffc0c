/* The hosts first lose their own copies and sections. Then the shared file is chosen, and each host
 * that it does not fit gets its own contents, its own section, or both. given_file_find judges each
 * step, so the result does not depend on the draft's past. */
#include "path_merge.h"

#include "adoption_name.h"
#include "encrypted.h"
#include "v3.h"

struct merging {
    const struct path_merge *m;
    struct draft *d;
    char *source;
    struct secret_names secret; /* whether or not the path needs them */
    bool was_shared, was_known;
};

static void merging_deinit(struct merging *x)
{
    free(x->source);
    free(x->secret.template);
    free(x->secret.key);
}

/* ---- contents ---- */

static char *template_path(const struct merging *x)
{
    return xasprintf("%s/templates/%s", x->d->group, x->secret.template);
}

static bool has_template(const struct merging *x)
{
    _cleanup_free_ char *path = template_path(x);

    return edited_get(&x->d->files, path).data != NULL;
}

/* An apply accepts an encrypted secret only with such an ending. */
static const char *ending_of_secret(const struct path_merge *m)
{
    for (size_t i = 0; i < m->n; i++) {
        const struct given_file *f = &m->hosts[i].file.present;

        if (f->is_secret && encrypted_refuse(f->contents, m->dest, NULL) < 0) {
            return ".enc";
        }
    }
    return "";
}

static void name_secret(struct merging *x)
{
    const struct draft *d = x->d;
    _cleanup_free_ char *plain = adoption_plain_name(bytes_str(x->m->dest + strlen(d->root)));

    v3_for_each (position, json_object_get(d->by_dest, x->m->dest)) {
        const struct draft_section *s = d->sections[json_integer_value(position)];

        x->secret.key = given_secret_key(d, s);
        if (x->secret.key != NULL) {
            x->secret.template = xstrdup(draft_option(s, "src"));
            return;
        }
    }
    for (int n = 1; x->secret.key == NULL; n++) {
        _cleanup_free_ char *name = n == 1 ? xstrdup(plain) : xasprintf("%s_%d", plain, n);

        free(x->secret.template);
        x->secret.template = xasprintf("%s/%s.tmpl", d->service, name);
        if (!has_template(x)) {
            x->secret.key = xasprintf(
                "/private/%s/%s/%s%s", d->group, d->service, name, ending_of_secret(x->m));
        }
    }
}

static void remove_copy(struct merging *x, const char *host)
{
    for (int is_link = 0; is_link <= 1; is_link++) {
        _cleanup_free_ char *path = given_copy_path(x->d, host, x->source, is_link);

        edited_remove(&x->d->files, path);
    }
}

static void put_template(struct merging *x)
{
    _cleanup_free_ char *path = template_path(x), *text = given_secret_template(x->secret.key);

    edited_put(&x->d->files, path, bytes_str(text));
}

/* host NULL: for all hosts. */
static void put_contents(struct merging *x, const char *host, const struct given_file *f)
{
    _cleanup_free_ char *path = f->is_secret
        ? given_secret_path(host, x->secret.key)
        : given_copy_path(x->d, host, x->source, f->form == FORM_LINK);

    remove_copy(x, host);
    edited_put(f->is_secret ? &x->d->secrets : &x->d->files, path, f->contents);
}

static void ensure_contents(struct merging *x, const char *host, const struct given_file *f)
{
    const struct given_file given = given_file_find(x->d, host, x->m->dest);

    if (!given_contents_equal(&given, f)) {
        put_contents(x, host, f);
    }
}

static bool fits(const struct merging *x, const char *host, const struct given_file *present)
{
    const struct given_file given = given_file_find(x->d, host, x->m->dest);

    return given_file_fits(&given, present);
}

/* The caller's. */
static char *prepare_section(struct merging *x, const struct server_file *file)
{
    if (file->present.is_secret) {
        put_template(x);
    }
    return section_options(x->d, x->m->dest, file, &x->secret);
}

/* ---- the shared file ---- */

static bool has_vote(const struct merging *x, const struct host_path *h)
{
    return h->file.f != NULL && (!h->is_shipped || x->was_shared);
}

struct lead {
    const struct host_path *host; /* NULL: no host has a vote */
    size_t n_same_contents, n_same_file;
};

static struct lead find_lead(const struct merging *x)
{
    const struct host_path *end = x->m->hosts + x->m->n;
    struct lead best = {0};

    for (const struct host_path *h = x->m->hosts; h < end && 2 * best.n_same_file <= x->m->n; h++) {
        struct lead own = {.host = h};

        for (const struct host_path *other = x->m->hosts; other < end && has_vote(x, h); other++) {
            if (has_vote(x, other) &&
                given_contents_equal(&h->file.present, &other->file.present)) {
                own.n_same_contents++;
                own.n_same_file += given_file_fits(&h->file.present, &other->file.present);
            }
        }
        if (own.n_same_contents > best.n_same_contents ||
            (own.n_same_contents == best.n_same_contents && own.n_same_file > best.n_same_file)) {
            best = own;
        }
    }
    return best;
}

static size_t count_holders(const struct path_merge *m)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n; i++) {
        n += m->hosts[i].file.f != NULL;
    }
    return n;
}

static void remove_shared_section(struct merging *x)
{
    struct draft_section *s = draft_find(x->d, x->m->dest, NULL);

    if (s != NULL) {
        draft_remove(x->d, s);
    }
}

static void add_shared_section(struct merging *x, const struct server_file *file)
{
    _cleanup_free_ char *options = prepare_section(x, file);

    section_append(x->d, x->m->dest, NULL, options);
}

static void share(struct merging *x, const struct server_file *file)
{
    const bool had_section = draft_find(x->d, x->m->dest, NULL) != NULL;

    ensure_contents(x, NULL, &file->present);
    if (fits(x, NULL, &file->present) && (had_section || x->was_shared)) {
        return;
    }
    remove_shared_section(x);
    if (section_is_needed(x->d, file) || !fits(x, NULL, &file->present)) {
        add_shared_section(x, file);
        ensure_contents(x, NULL, &file->present);
    }
}

/* A host that loses its own copy then returns to the package's contents, and keeps a file. */
static const struct host_path *find_shipped(const struct path_merge *m)
{
    for (const struct host_path *h = m->hosts; h < m->hosts + m->n; h++) {
        if (h->is_shipped && !h->file.f->is_link) {
            return h;
        }
    }
    return NULL;
}

static void choose_shared(struct merging *x)
{
    const struct path_merge *m = x->m;
    const struct lead lead = find_lead(x);
    const size_t n_holders = count_holders(m);

    if (m->may_share && n_holders == 0) {
        remove_copy(x, NULL);
        remove_shared_section(x);
    }
    if (lead.host == NULL) {
        return;
    }
    if (m->may_share && n_holders == m->n && 2 * lead.n_same_contents > m->n) {
        share(x, &lead.host->file);
        return;
    }
    if (m->may_share && !x->was_shared && find_shipped(m) != NULL) {
        share(x, &find_shipped(m)->file);
        return;
    }
    /* A section with `copy` reaches only the hosts with a copy, so it needs no only_on. */
    if (!x->was_known && !lead.host->file.present.is_secret && !lead.host->file.f->is_link &&
        section_is_needed(x->d, &lead.host->file)) {
        add_shared_section(x, &lead.host->file);
    }
}

/* ---- the files of single hosts ---- */

static void forget_host(struct merging *x, struct host_path *h)
{
    struct draft_section *own = draft_find(x->d, x->m->dest, h->host);

    /* A host would delete a file if it left the site. */
    if (given_file_find(x->d, h->host, x->m->dest).form != FORM_NONE) {
        h->is_shipped = false;
    }
    remove_copy(x, h->host);
    if (own != NULL) {
        draft_drop_host(x->d, own, h->host);
    }
}

static bool is_left_to_package(const struct merging *x, const struct host_path *h)
{
    return h->is_shipped && given_file_find(x->d, h->host, x->m->dest).form == FORM_NONE;
}

/* Returns whether the host also needs a section of its own. */
static bool give_contents(struct merging *x, const struct host_path *h)
{
    const bool has_section = draft_find(x->d, x->m->dest, NULL) != NULL;

    if (h->file.f == NULL) {
        return !fits(x, h->host, &h->file.present);
    }
    ensure_contents(x, h->host, &h->file.present);
    if (!fits(x, h->host, &h->file.present)) {
        return true;
    }
    return !has_section && given_file_find(x->d, h->host, x->m->dest).is_own &&
        section_is_needed(x->d, &h->file);
}

static void add_host(json_t *sections, const char *options, const char *host)
{
    const char *others = json_string_value(json_object_get(sections, options));

    (void)json_object_set_new(sections, options,
        others != NULL ? json_sprintf("%s, %s", others, host) : json_string(host));
}

static void give_own_files(struct merging *x)
{
    const struct host_path *end = x->m->hosts + x->m->n;
    json_auto_t *sections = json_object(); /* {OPTIONS: the value of only_on} */
    const json_t *hosts;
    const char *options;

    for (const struct host_path *h = x->m->hosts; h < end; h++) {
        if (!is_left_to_package(x, h) && give_contents(x, h)) {
            _cleanup_free_ char *text = prepare_section(x, &h->file);

            add_host(sections, text, h->host);
            if (h->file.present.form == FORM_LINK) { /* the section has its target */
                remove_copy(x, h->host);
            }
        }
    }
    json_object_foreach(sections, options, hosts)
    {
        section_append(x->d, x->m->dest, json_string_value(hosts), options);
    }
    for (const struct host_path *h = x->m->hosts; h < end; h++) {
        if (h->file.f != NULL && draft_find(x->d, x->m->dest, h->host) != NULL) {
            ensure_contents(x, h->host, &h->file.present);
        }
    }
}

/* ---- the path ---- */

static bool has_copy_of(const struct draft *d, const char *host, const char *source)
{
    _cleanup_free_ char *file = given_copy_path(d, host, source, false);
    _cleanup_free_ char *link = given_copy_path(d, host, source, true);

    return edited_get(&d->files, file).data != NULL || edited_get(&d->files, link).data != NULL;
}

bool path_merge_has_copy(const struct draft *d, const json_t *hosts_of_site, const char *source)
{
    const json_t *unused;
    const char *host;

    json_object_foreach((json_t *)hosts_of_site, host, unused)
    {
        if (has_copy_of(d, host, source)) {
            return true;
        }
    }
    return has_copy_of(d, NULL, source);
}

static void remove_unused(struct merging *x)
{
    const struct draft_section *shared = draft_find(x->d, x->m->dest, NULL);
    _cleanup_free_ char *template = template_path(x);

    if (draft_option(shared, "copy") != NULL &&
        !path_merge_has_copy(x->d, x->m->hosts_of_site, x->source)) {
        remove_shared_section(x);
    }
    if (!given_file_has_secret(x->d, x->m->dest)) {
        edited_remove(&x->d->files, template);
    }
}

void path_merge_run(const struct path_merge *m)
{
    _cleanup_(merging_deinit) struct merging x = {.m = m,
        .d = m->d,
        .source = given_source(m->d, m->dest),
        .was_shared = given_file_find(m->d, NULL, m->dest).form != FORM_NONE};

    x.was_known = json_object_get(m->d->by_dest, m->dest) != NULL ||
        path_merge_has_copy(m->d, m->hosts_of_site, x.source);
    name_secret(&x);
    for (size_t i = 0; i < m->n; i++) {
        forget_host(&x, &m->hosts[i]);
    }
    choose_shared(&x);
    give_own_files(&x);
    remove_unused(&x);
}
