/* Decides which hosts go into the draft at a path; path_merge.c decides how. A host's file is
 * fetched if it differs from the live version, unless the directory differs from that version too.
 */
#include "drafting.h"
#include "scope.h"
#include "unit_file.h"

static void note(
    struct drafting *x, enum adopted_as kind, const char *dest, const char *host, const char *what)
{
    (void)json_object_set_new(object_in(x->a->paths[kind], dest), host, json_string(what));
}

enum verdict { HOST_FITS, HOST_DIFFERS, HOST_STAYS };

static bool is_applied(const struct drafting *x, const char *host, const char *dest)
{
    const struct given_file now = given_file_find(&x->d, host, dest);
    const struct given_file live =
        x->is_live ? given_file_find(&x->live, host, dest) : (struct given_file){0};

    return given_file_fits(&now, &live) && given_file_fits(&live, &now);
}

/* Whether the site gives the host a file above or below the dest. */
static bool changes_kind(const struct drafting *x, const char *host, const char *dest)
{
    const json_t *unused;
    const char *path;

    json_object_foreach(x->found, path, unused)
    {
        const bool is_related = scope_covers(bytes_str(path), bytes_str(dest)) ||
            scope_covers(bytes_str(dest), bytes_str(path));

        if (is_related && given_file_find(&x->d, host, path).form != FORM_NONE) {
            return true;
        }
    }
    return false;
}

static enum verdict judge(
    struct drafting *x, const struct adopted_host *h, const struct host_path *p, const char *dest)
{
    const struct given_file now = given_file_find(&x->d, p->host, dest);
    const bool has_live = x->is_live && h->runs_live_version;
    const struct given_file live = has_live ? given_file_find(&x->live, p->host, dest) : now;
    const bool is_own = now.is_own || draft_find(&x->d, dest, p->host) != NULL;

    if (!draft_reaches(&x->d, p->host) ||
        (p->file.f == NULL && drafting_is_unread(x, p->host, dest))) {
        return HOST_STAYS;
    }
    if (given_file_fits(&now, &p->file.present)) {
        return HOST_FITS;
    }
    if (p->is_shipped && now.form == FORM_NONE && live.form == FORM_NONE) {
        return HOST_FITS;
    }
    if (given_file_fits(&live, &p->file.present)) {
        return HOST_STAYS;
    }
    if ((has_live || is_own) && !is_applied(x, p->host, dest)) {
        note(x, ADOPTED_UNAPPLIED, dest, p->host, "");
        return HOST_STAYS;
    }
    if (x->in->root != NULL && now.form == FORM_NONE && changes_kind(x, p->host, dest)) {
        originals_leave_out(p->file.o, dest,
            "a file has become a directory, or the reverse; first delete the old path in the site");
        return HOST_STAYS;
    }
    return HOST_DIFFERS;
}

/* The survey of a path within a tree does not count the directories above that path. */
static bool has_private_parent(const struct drafting *x, const struct adopted_host *h)
{
    const char *parent = h->survey->private_parent;

    return parent != NULL && x->in->root != NULL && x->d.tree != NULL &&
        scope_covers(bytes_str(x->d.root), bytes_str(parent));
}

static struct host_path look_up(
    const struct drafting *x, const struct adopted_host *h, const char *dest)
{
    struct originals *o = &h->survey->originals;
    const json_t *position = json_object_get(json_object_get(x->found, dest), name_of(h));
    const struct original *f = position != NULL ? &o->files[json_integer_value(position)] : NULL;
    const bool is_named = strcmp(dest, x->top) == 0;
    /* The site would delete the package's file, so the host needs a copy. */
    const bool is_deleted = draft_option(draft_find(&x->d, dest, NULL), "absent") != NULL;
    struct host_path p = {.host = name_of(h), .file = server_file_of(o, f)};

    if (f != NULL) {
        p.is_shipped = f->is_shipped && !x->in->copies_all && !is_named && !is_deleted;
        p.file.present.is_secret |=
            has_private_parent(x, h) && !f->is_shipped && !f->has_access_rules;
    }
    return p;
}

/* Lists the differing hosts first, and returns their number. The fitting hosts follow. */
static size_t list_hosts(struct drafting *x, struct path_merge *m)
{
    size_t n_differing = 0;

    for (const struct adopted_host *h = x->in->hosts; h < x->in->hosts + x->in->n_hosts; h++) {
        const struct host_path p = look_up(x, h, m->dest);
        const enum verdict verdict = judge(x, h, &p, m->dest);
        const size_t at = verdict == HOST_DIFFERS ? n_differing++ : m->n;

        if (verdict != HOST_STAYS) {
            memmove(&m->hosts[at + 1], &m->hosts[at], (m->n++ - at) * sizeof(p));
            m->hosts[at] = p;
        }
    }
    return n_differing;
}

/* A file stays out of git if it is private on any host, or a secret of the site. */
static void spread_secrecy(const struct path_merge *m, size_t n_differing)
{
    bool is_secret = given_file_has_secret(m->d, m->dest);

    for (size_t i = 0; i < n_differing; i++) {
        is_secret = is_secret || m->hosts[i].file.present.is_secret;
    }
    for (size_t i = 0; i < m->n; i++) {
        struct given_file *f = &m->hosts[i].file.present;

        f->is_secret = is_secret && f->form == FORM_FILE && f->contents.len > 0;
    }
}

static bool can_spell(const struct path_merge *m)
{
    bool needs_section = json_object_get(m->d->by_dest, m->dest) != NULL;
    bool can_quote = section_can_quote(m->dest);

    for (const struct host_path *h = m->hosts; h < m->hosts + m->n; h++) {
        const struct original *f = h->file.f;

        needs_section |= f != NULL ? section_is_needed(m->d, &h->file)
                                   : given_file_find(m->d, NULL, m->dest).form != FORM_NONE;
        can_quote &= f == NULL || !f->is_link || section_can_quote((const char *)f->contents.data);
    }
    return can_quote || !needs_section;
}

/* Before the first apply, only the hosts can tell that nobody has edited the shared file. */
static bool may_hide_edit(const struct drafting *x, const struct path_merge *m)
{
    const struct given_file shared = given_file_find(&x->d, NULL, m->dest);

    for (size_t i = 0; i < m->n; i++) {
        if (given_contents_equal(&shared, &m->hosts[i].file.present)) {
            return false;
        }
    }
    return !x->is_live && shared.form != FORM_NONE;
}

static void leave_out(const struct drafting *x, const char *dest, const char *why)
{
    for (const struct adopted_host *h = x->in->hosts; h < x->in->hosts + x->in->n_hosts; h++) {
        originals_leave_out(&h->survey->originals, dest, why);
    }
}

/* A guess; NULL if nothing points to another program. */
static const char *why_of_other(const struct original *f)
{
    const char *text = (const char *)f->contents.data;

    if (original_is_link_of_package(f)) {
        return "a package makes and removes this link";
    }
    if (f->is_link) {
        return strstr(text, "/letsencrypt/") != NULL ? "certbot makes its target on each host"
                                                     : NULL;
    }
    if (strstr(text, "# managed by Certbot") != NULL) {
        return "certbot edits it";
    }
    if (strstr(text, "-----BEGIN CERTIFICATE-----") != NULL) {
        return "a program such as certbot may renew this certificate and its key";
    }
    return NULL;
}

static void note_result(struct drafting *x, const struct host_path *h, const char *dest)
{
    const struct given_file shared = given_file_find(&x->d, NULL, dest), *own = &h->file.present;
    const char *why = h->file.f != NULL ? why_of_other(h->file.f) : NULL;

    if (why != NULL) {
        tree_add(
            &x->a->of_others, (struct tree_entry){.key = bytes_str(dest), .value = bytes_str(why)});
    }
    if (own->is_secret) {
        note(x, ADOPTED_SECRET, dest, h->host, "");
    }
    if (shared.form == FORM_NONE) {
        note(x, own->form == FORM_NONE ? ADOPTED_REMOVED : ADOPTED_OWN, dest, h->host, "");
    } else if (given_file_fits(&shared, own)) {
        note(x, ADOPTED_SHARED, dest, h->host, "");
    } else if (given_contents_equal(&shared, own)) {
        note(x, ADOPTED_DIFFERS, dest, h->host, "owner or mode");
    } else {
        note(x, ADOPTED_DIFFERS, dest, h->host, own->form == FORM_NONE ? "missing" : "contents");
    }
}

static void note_results(struct drafting *x, const struct path_merge *m, size_t n_merged)
{
    for (size_t i = 0; i < m->n; i++) {
        const struct host_path *h = &m->hosts[i];
        const bool is_given = given_file_find(&x->d, h->host, m->dest).form != FORM_NONE;

        if (h->is_shipped && !is_given) {
            note(x, ADOPTED_SHIPPED, m->dest, h->host, "");
        } else if (i < n_merged) {
            note_result(x, h, m->dest);
        }
    }
}

void drafting_adopt_path(struct drafting *x, const char *dest)
{
    struct path_merge m = {.d = &x->d,
                          .dest = dest,
                          .hosts = x->hosts,
                          .hosts_of_site = x->hosts_of_site},
                      merged;
    size_t n_differing;

    if (given_file_is_handwritten(&x->d, dest)) {
        leave_out(x, dest, "the site has a template, a condition or further options for it");
        return;
    }
    n_differing = list_hosts(x, &m);
    spread_secrecy(&m, n_differing);
    if (n_differing > 0 && !can_spell(&m)) {
        leave_out(x, dest, "a service file cannot spell its name or its target");
        return;
    }
    while (n_differing > 0 && may_hide_edit(x, &m)) {
        note(x, ADOPTED_UNAPPLIED, dest, m.hosts[--n_differing].host, "");
    }
    if (n_differing > 0) {
        merged = m;
        merged.may_share = x->in->may_share && m.n == x->in->n_hosts;
        merged.n = merged.may_share ? m.n : n_differing;
        path_merge_run(&merged);
        x->a->n_files++;
        x->a->has_units = x->a->has_units || unit_path_can_be_owned(dest);
    }
    note_results(x, &m, n_differing);
}

static bool is_removed_on_all_hosts(const struct drafting *x, struct bytes dest)
{
    for (size_t i = 0; i < x->in->n_hosts; i++) {
        if (tree_find(&x->in->hosts[i].survey->removed, dest) == NULL) {
            return false;
        }
    }
    return true;
}

static bool is_in_site(const struct drafting *x, const char *dest)
{
    _cleanup_free_ char *source = given_source(&x->d, dest);

    return draft_find(&x->d, dest, NULL) != NULL || given_file_is_handwritten(&x->d, dest) ||
        path_merge_has_copy(&x->d, x->hosts_of_site, source);
}

void drafting_adopt_removals(struct drafting *x)
{
    const struct tree *first = &x->in->hosts[0].survey->removed;

    for (size_t i = 0; i < x->in->n_hosts; i++) {
        (void)tree_sort(&x->in->hosts[i].survey->removed);
    }
    for (size_t i = 0; i < first->n && x->in->may_share; i++) {
        const char *dest = (const char *)first->entries[i].key.data;
        _cleanup_free_ char *options = NULL;

        if (!is_removed_on_all_hosts(x, bytes_str(dest)) || is_in_site(x, dest)) {
            continue;
        }
        if (!section_can_quote(dest)) {
            leave_out(x, dest, "a service file cannot spell its name");
            continue;
        }
        options = section_options(&x->d, dest, &(struct server_file){0}, NULL);
        section_append(&x->d, dest, NULL, options);
        x->a->n_files++;
        for (size_t k = 0; k < x->in->n_hosts; k++) {
            note(x, ADOPTED_REMOVED, dest, name_of(&x->in->hosts[k]), "");
        }
    }
}
