/* Services claim their names and files: two services with the same file would overwrite each other.
 * Local services go first, then the services of groups; both in the order of their names. */
#include <errno.h>

#include "config_loader.h"
#include "service_job.h"

void config_add_fault(
    struct services_config *c, const char *group, const char *name, const struct diagnostic *d)
{
    LIST_ADD(c->faults, c->n_faults) = (struct service_fault){xstrdup(name), diagnostic_text(d),
        group != NULL ? xstrdup(group) : NULL, diagnostic_copy(d)};
}

/* Searches the c->n services that are settled. */
static struct service *find_service(const struct services_config *c, const char *name)
{
    for (size_t i = 0; i < c->n; i++) {
        if (strcmp(c->services[i]->name, name) == 0) {
            return c->services[i];
        }
    }
    return NULL;
}

/* ---- destinations ---- */

/* Returns -EEXIST for a file with a claim, be it of the same service. */
static int claim(struct services_config *c, const struct service *s, const struct service_file *f,
    struct err *reterr)
{
    const struct claim *first = claims_find(&c->claims, f->dest);
    bool is_same_path = first != NULL && strcmp(first->path, f->dest) == 0;

    if (first == NULL) {
        claims_add(&c->claims, f->dest, s->name);
        return 0;
    }
    if (s->group != NULL) {
        const struct service *owner = find_service(c, first->service);
        const char *group = owner != NULL ? owner->group : NULL;
        _cleanup_free_ char *conf = service_site_path(s);

        return err_at(reterr, -EEXIST, AT_FILE(conf),
            "dest %s belongs to the service %s%s%s already", f->dest, first->service,
            group != NULL ? " of the group " : "", group != NULL ? group : "");
    }
    return err_set(reterr, -EEXIST, "%s%s: dest %s belongs to the service %s already%s%s",
        s->is_confd ? f->name : s->name, s->is_confd ? "" : ".conf", f->dest, first->service,
        is_same_path ? "" : "; a link or a mount makes it the same file as ",
        is_same_path ? "" : first->path);
}

/* Two sets may choose different entries for the same dest. The render finds a file of both. */
static bool can_share_dest(const struct service_file *a, const struct service_file *b)
{
    if (a->kind == FILE_ABSENT || b->kind == FILE_ABSENT) {
        return true;
    }
    return a->filter.field != NULL && b->filter.field != NULL;
}

/* Whether another section of the service claims the dest for this file. */
static bool shares_claim(const struct service *s, const struct service_file *f)
{
    for (const struct service_file *other = s->files; f->each != NULL && other < f; other++) {
        if (strcmp(other->dest, f->dest) == 0 && can_share_dest(other, f)) {
            return true;
        }
    }
    return f->is_shadowed || file_is_for_others(&f->hosts);
}

/* confd's files are independent of each other, so a conflict costs a single file. */
static bool claim_all(struct services_config *c, struct service *s)
{
    size_t kept = 0;

    for (size_t i = 0; i < s->n_files; i++) {
        _cleanup_err_ struct err e = {0};

        if (shares_claim(s, &s->files[i]) || claim(c, s, &s->files[i], &e) == 0) {
            s->files[kept++] = s->files[i];
            continue;
        }
        config_add_fault(c, s->group, s->name, e.parts);
        if (!s->is_confd) {
            return false;
        }
        service_file_deinit(&s->files[i]);
    }
    if (kept > 0 && kept < s->n_files) {
        s->n_files = kept;
        service_set_scopes(s);
    }
    s->n_files = kept;
    return kept > 0;
}

static bool gives_way(
    const struct claims *claims, const struct service *s, const struct service_file *f)
{
    /* The timer and the service of a job stay or go together. */
    const struct service_file *first = f->job != NULL && !service_job_is_timer(f) ? f - 1 : f;
    const struct service_file *last = f->job != NULL ? first + 1 : f;
    const struct claim *claim = claims_find(claims, first->dest);

    if (!file_is_for_others(&f->hosts)) {
        return false;
    }
    claim = claim != NULL ? claim : claims_find(claims, last->dest);
    return claim != NULL && (f->tree == NULL || strcmp(claim->service, s->name) != 0);
}

/* A section for other hosts removes its file here, as after a false condition. So it must leave the
 * service if another section writes that file. */
static void drop_taken_files(const struct claims *claims, struct service *s)
{
    _cleanup_free_ bool *is_taken = xcalloc(s->n_files + 1, sizeof(*is_taken));
    size_t kept = 0;

    for (size_t i = 0; i < s->n_files; i++) {
        is_taken[i] = gives_way(claims, s, &s->files[i]);
    }
    for (size_t i = 0; i < s->n_files; i++) {
        if (is_taken[i]) {
            s->digest += bytes_hash(bytes_str(s->files[i].dest));
            service_file_deinit(&s->files[i]);
        } else {
            s->files[kept++] = s->files[i];
        }
    }
    s->n_files = kept;
}

static void drop_all_taken_files(struct services_config *c)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->n; i++) {
        drop_taken_files(&c->claims, c->services[i]);
        if (c->services[i]->n_files > 0) {
            c->services[kept++] = c->services[i];
        } else {
            service_free(c->services[i]);
        }
    }
    c->n = kept;
}

/* Whoever writes the keys of a set must not choose the contents of other files. */
static void find_taken_names(const struct claims *claims, struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        struct service_file *f = &s->files[i];

        if (f->each != NULL) {
            f->taken.names = claims_find_names(claims, f->dest, &f->taken.n);
        }
        for (size_t k = 0; k < f->taken.n; k++) {
            s->digest += bytes_hash(bytes_str(f->taken.names[k])); /* they come in any order */
        }
    }
}

/* ---- local services against groups ---- */

static bool overrides(struct service *local, const char *group, const char *name)
{
    _cleanup_free_ char *before = NULL;

    if (local == NULL || local->group != NULL) {
        return false;
    }
    before = local->overrides;
    local->overrides = xasprintf(
        "%s%s%s/%s", before != NULL ? before : "", before != NULL ? ", " : "", group, name);
    local->digest += bytes_hash(bytes_str(local->overrides));
    return true;
}

/* A mistake in a local file does not hand its service over to the group. */
static bool is_overridden(struct services_config *c, const struct service *s)
{
    bool ret = overrides(find_service(c, s->name), s->group, s->name);

    for (size_t i = 0; i < c->n_faults && !ret; i++) {
        ret = c->faults[i].group == NULL && strcmp(c->faults[i].name, s->name) == 0;
    }
    for (size_t i = 0; i < s->n_files && !ret; i++) {
        const struct claim *first = claims_find(&c->claims, s->files[i].dest);

        if (file_is_for_others(&s->files[i].hosts)) {
            continue;
        }
        ret = first != NULL && overrides(find_service(c, first->service), s->group, s->name);
    }
    return ret;
}

static void drop_overridden_faults(struct services_config *c)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->n_faults; i++) {
        struct service_fault f = c->faults[i];

        if (f.group != NULL && overrides(find_service(c, f.name), f.group, f.name)) {
            service_fault_deinit(&f);
        } else {
            c->faults[kept++] = f;
        }
    }
    c->n_faults = kept;
}

/* ---- all ---- */

static int by_name(const void *a, const void *b)
{
    return strcmp((*(struct service *const *)a)->name, (*(struct service *const *)b)->name);
}

static int by_rank(const void *a, const void *b)
{
    const char *x = (*(struct service *const *)a)->group, *y = (*(struct service *const *)b)->group;
    int order = (x != NULL) - (y != NULL);

    order = order != 0 ? order : by_name(a, b);
    return order == 0 && x != NULL && y != NULL ? strcmp(x, y) : order;
}

static bool claim_name(struct services_config *c, const struct service *s)
{
    const struct service *last = c->n > 0 ? c->services[c->n - 1] : NULL;
    _cleanup_diagnostic_ struct diagnostic fault = {};

    if (last == NULL || strcmp(last->name, s->name) != 0) {
        return true;
    }
    if (s->group == NULL) {
        fault = diagnostic_make(
            NOWHERE, "two files of conf.d make a service called %s: rename one of them", s->name);
    } else {
        _cleanup_free_ char *conf = service_site_path(s);

        fault = diagnostic_make(AT_FILE(conf),
            "the group %s has a service of this name too, and a host is in both groups: rename one "
            "of the files",
            last->group);
    }
    config_add_fault(c, s->group, s->name, &fault);
    return false;
}

static void sort(struct services_config *c, int (*compare)(const void *a, const void *b))
{
    if (c->n > 0) {
        qsort(c->services, c->n, sizeof(struct service *), compare);
    }
}

void config_settle(struct services_config *c)
{
    size_t n = c->n;

    sort(c, by_rank);
    c->n = 0;
    for (size_t i = 0; i < n; i++) {
        struct service *s = c->services[i];

        if ((s->group == NULL || !is_overridden(c, s)) && claim_name(c, s) && claim_all(c, s)) {
            c->services[c->n++] = s;
        } else {
            wanted_paths_add(c->paths, s, false);
            service_free(s);
        }
    }
    drop_overridden_faults(c);
    if (!c->claims.is_elsewhere) { /* the command needs the sections of all hosts */
        drop_all_taken_files(c);
    }
    sort(c, by_name);
    for (size_t i = 0; i < c->n; i++) {
        find_taken_names(&c->claims, c->services[i]);
    }
}
