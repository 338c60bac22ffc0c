/* A directory does not say which hosts are in which groups. So the check renders each service for a
 * host that is only in the service's group, and for each host that has values, copies or
 * sections for it. */
#include "site_check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>

#include "drained_urls.h"
#include "escape.h"
#include "found_secrets.h"
#include "host_bundles.h"
#include "offline_site.h"
#include "progress.h"
#include "scope.h"
#include "site_jobs.h"
#include "site_undecided.h"
#include "v3.h"

void findings_deinit(struct findings *f)
{
    diagnostics_deinit(&f->mistakes);
    diagnostics_deinit(&f->warnings);
    diagnostics_deinit(&f->notes);
    site_messages_deinit(&f->messages);
    json_decref(f->unknown);
    json_decref(f->contents);
}

void findings_locate(struct findings *f, const struct site *s, const char *directory)
{
    const struct site_sources from = {s, directory, .marks = {0}};
    const struct diagnostics *const lists[SITE_SEVERITIES] = {
        [SITE_ERROR] = &f->mistakes, [SITE_WARNING] = &f->warnings, [SITE_NOTE] = &f->notes};

    for (enum site_severity severity = 0; severity < SITE_SEVERITIES; severity++) {
        for (size_t i = 0; i < lists[severity]->n; i++) {
            (void)site_messages_add(&f->messages, &from, severity, &lists[severity]->all[i]);
        }
    }
}

/* After a misspelt path, the right value seems unused. */
static void drop_typos(const struct site *s, struct findings *f)
{
    for (size_t i = f->warnings.n; i > 0; i--) {
        if (diagnostics_have(&s->typos, &f->warnings.all[i - 1])) {
            diagnostics_drop(&f->warnings, i - 1);
        }
    }
}

static void add_render_warnings(
    const struct offline *o, const struct rendered *r, bool is_guess, struct findings *f)
{
    for (size_t i = 0; i < r->warnings.n; i++) {
        if (!diagnostics_have(&o->site.warnings, &r->warnings.all[i])) {
            (void)diagnostics_add_copy(&f->warnings, &r->warnings.all[i]);
        }
    }
    if (r->n_left_out > 0 && !is_guess) {
        _cleanup_diagnostic_ struct diagnostic left_out = rendered_diagnose_left_out(r);

        (void)diagnostics_add_copy(&f->mistakes, &left_out);
    }
}

static struct findings read_site(
    struct offline *o, const struct site_input *input, bool has_any_host)
{
    _cleanup_err_ struct err e = {0};
    struct findings f = {};

    if (offline_read(o, input, has_any_host, &e) < 0) {
        (void)diagnostics_add_copy(&f.mistakes, e.parts);
        f.is_incomplete = true;
    } else {
        site_note_undecided(&o->site, &o->site.notes);
    }
    f.unknown = json_incref(o->unknown);
    diagnostics_add_all(&f.mistakes, &o->site.faults);
    diagnostics_add_all(&f.warnings, &o->site.warnings);
    diagnostics_add_all(&f.notes, &o->site.notes);
    return f;
}

/* ---- check ---- */

static void check_jobs(
    struct offline *o, const struct service *s, const struct rendered *r, struct findings *f)
{
    if (!site_jobs_find_mistakes(r, &f->mistakes)) {
        offline_note(o, s, "whether systemd accepts the calendar of each job");
    }
}

/* Only a host knows the mode of an existing file. A new file with a secret is private, but a
 * private key without a mark does not make it so. */
static void check_exposures(const struct service *s, const struct rendered *r, struct findings *f)
{
    for (const struct rendered_file *x = r->files; x < r->files + r->n; x++) {
        const struct hazard h = {
            .kind = rendered_file_exposure(x, !x->is_secret), .service = s->name, .path = x->dest};

        if (h.kind == HAZARD_NONE) {
            continue;
        }
        _cleanup_free_ char *cause = hazard_describe(&h), *conf = service_site_path(s);
        struct diagnostics *list = h.kind == HAZARD_SECRET_IN_UNIT ? &f->mistakes : &f->warnings;

        diagnostic_set_remedy_sentence(
            diagnostics_add(list, AT_LINE(conf, x->file->line), "%s", cause),
            hazard_remedy(h.kind));
    }
}

enum trial { TRIAL_PASSED, TRIAL_FAILED, TRIAL_LACKS_OWN_KEY };

/* Renders the service. A failure that may come from something unknown here counts as passed. */
static enum trial try_service(
    struct offline *o, struct service *s, struct findings *f, struct err *reterr)
{
    _cleanup_(rendered_deinit) struct rendered r = {0};
    _cleanup_err_ struct err e = {0};
    bool is_guess;
    int rc = offline_render(o, s, &r, &is_guess, &e);

    if (rc == 0) {
        add_render_warnings(o, &r, is_guess, f);
        check_jobs(o, s, &r, f);
        check_exposures(s, &r, f);
        drained_urls_find(site_find_group(&o->site, s->group), &r, &f->mistakes);
    }
    if (rc < 0 && is_guess) {
        _cleanup_free_ char *line = xasprintf("whether this fails there too: %s", e.text);
        _cleanup_free_ char *text = text_escaped(bytes_str(line));

        offline_note(o, s, text);
    } else if (rc < 0) {
        (void)err_copy(reterr, &e);
    }
    f->n_files += strcmp(s->host->name, SITE_ANY_HOST) == 0 && s->host->n_groups == 0 ? r.n : 0;
    if (rc == 0 || is_guess) {
        return TRIAL_PASSED;
    }
    return r.lacks_own_key ? TRIAL_LACKS_OWN_KEY : TRIAL_FAILED;
}

/* The whole group decides about a fault, since a source may lie only with other hosts. */
static void load_for_host(struct offline *o, struct host_bundles *bundles,
    const struct host_facts *host, struct services_config *ret)
{
    if (host->n_groups == 1) {
        const struct config_bundle bundle = host_bundles_get(bundles, host->name);
        const struct config_sources from = {.host = *host,
            .bundles = &bundle,
            .n_bundles = 1,
            .is_elsewhere = true,
            .only = bundles->s->name};

        (void)services_config_load(&from, ret, NULL);
    }
    if (ret->n == 0) {
        services_config_deinit(ret);
        offline_load(o, host, bundles->s->name, ret);
    }
}

static bool try_host(struct offline *o, struct host_bundles *bundles, const struct host_facts *host,
    struct findings *f, struct err *reterr)
{
    const struct service *s = bundles->s;
    _cleanup_(services_config_deinit) struct services_config c = {0};

    load_for_host(o, bundles, host, &c);
    if (c.n == 0 && c.n_faults > 0) {
        (void)err_take(reterr, -EINVAL, diagnostic_copy(&c.faults[0].parts));
        return false;
    }
    for (size_t i = 0; i < c.n; i++) {
        if (strcmp(c.services[i]->group, s->group) == 0) {
            return try_service(o, c.services[i], f, reterr) == TRIAL_PASSED;
        }
    }
    return true;
}

/* Whether the layer has a value, or a shape, below the service's keys. */
static bool has_values_for(
    const struct site *site, const char *top, const char *name, const struct service *s)
{
    const struct tree *const trees[] = {&site->values, &site->shapes};

    for (size_t k = 0; k < ARRAY_SIZE(trees) * s->named.n; k++) {
        const struct tree *t = trees[k % ARRAY_SIZE(trees)];
        _cleanup_free_ char *scope =
            xasprintf("%s%s%s", top, name, s->named.scopes[k / ARRAY_SIZE(trees)]);
        _cleanup_free_ char *below = scope_below(scope);
        const size_t i = tree_seek(t, bytes_str(below));

        if (tree_find(t, bytes_str(scope)) != NULL ||
            (i < t->n && bytes_starts_with(t->entries[i].key, bytes_str(below)))) {
            return true;
        }
    }
    return false;
}

/* Returns whether the service renders for some host or with some further group. */
static bool try_layers(
    struct offline *o, struct host_bundles *bundles, bool has_passed, struct findings *f)
{
    const struct service *s = bundles->s;
    const struct site *site = &o->site;
    const char *groups[] = {s->group};
    bool ret = false;

    for (size_t i = tree_seek(&site->files, BYTES_LITERAL(SITE_HOSTS_DIRECTORY "/"));
        i < site->files.n &&
        bytes_starts_with(site->files.entries[i].key, BYTES_LITERAL(SITE_HOSTS_DIRECTORY "/"));
        i++) {
        const char *path = (const char *)site->files.entries[i].key.data,
                   *file = strchr(path, '/') + 1;
        _cleanup_free_ char *name = xstrndup(file, strlen(file) - strlen(".yaml"));
        _cleanup_err_ struct err e = {0};

        if (!has_values_for(site, SITE_HOST_VALUES, name, s)) {
            continue;
        }
        if (try_host(o, bundles,
                &(struct host_facts){.name = name, .groups = groups, .n_groups = 1}, f, &e)) {
            ret = true;
        } else if (has_passed) {
            err_prefix(&e, "with %s", path);
            (void)diagnostics_add_copy(&f->mistakes, e.parts);
        }
    }
    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        const char *both[] = {g->name, s->group};
        _cleanup_err_ struct err e = {0};

        /* A group without services, such as staging, exists for the services of other groups. */
        if (strcmp(g->name, s->group) == 0 || (has_passed ? g->config->n > 0 : ret) ||
            !has_values_for(site, SITE_GROUP_VALUES, g->name, s)) {
            continue;
        }
        if (try_host(o, bundles,
                &(struct host_facts){.name = SITE_ANY_HOST, .groups = both, .n_groups = 2}, f,
                &e)) {
            ret = true;
        } else if (has_passed) {
            err_prefix(&e, "with %s/" SITE_VALUES_FILE, g->name);
            (void)diagnostics_add_copy(&f->warnings, e.parts);
        }
    }
    return ret;
}

static void try_named_hosts(struct offline *o, struct host_bundles *bundles, struct findings *f)
{
    const struct name_set *names = host_bundles_names(bundles);
    const char *groups[] = {bundles->s->group};

    for (size_t i = 0; i < names->n; i++) {
        const struct host_facts host = {.name = names->items[i], .groups = groups, .n_groups = 1};
        _cleanup_err_ struct err e = {0};

        if (!try_host(o, bundles, &host, f, &e)) {
            err_prefix(&e, "on %s", host.name);
            (void)diagnostics_add_copy(&f->mistakes, e.parts);
        }
    }
}

static void check_service(struct offline *o, struct service *s, struct findings *f)
{
    _cleanup_(host_bundles_deinit) struct host_bundles bundles = {
        .group = site_find_group(&o->site, s->group), .s = s};
    _cleanup_err_ struct err e = {0};
    const enum trial trial = try_service(o, s, f, &e);
    const bool has_passed = trial == TRIAL_PASSED;
    const bool passes_elsewhere = try_layers(o, &bundles, has_passed, f);

    if (has_passed) {
        try_named_hosts(o, &bundles, f);
    } else if (passes_elsewhere || trial == TRIAL_LACKS_OWN_KEY) {
        offline_note(o, s, "whether each host has the values of its own that the service needs");
    } else {
        (void)diagnostics_add_copy(&f->mistakes, e.parts);
    }
}

static struct findings check_cluster(const struct site_input *input, const struct shaped *secrets)
{
    _cleanup_(offline_deinit) struct offline o = {.given_secrets = secrets};
    struct findings f = read_site(&o, input, true);

    if (o.is_read) {
        site_jobs_find_skipped(&(struct site){0}, &o.site, &f.mistakes);
    }
    for (size_t g = 0; g < o.site.n_groups && o.is_read; g++) {
        for (size_t i = 0; i < o.site.groups[g].config->n; i++) {
            check_service(&o, o.site.groups[g].config->services[i], &f);
        }
    }
    if (f.mistakes.n > 0) {
        drop_typos(&o.site, &f);
    }
    findings_locate(&f, &o.site, input->directory);
    return f;
}

/* ---- all clusters ---- */

/* Returns what makes a message equal in two clusters, which the caller frees. */
static char *identity_of(const struct site_message *m)
{
    _cleanup_free_ char *text = diagnostic_text(&m->found);
    _cleanup_free_ char *escaped = text_escaped(bytes_str(text));

    return xasprintf("%d %s", (int)m->severity, escaped);
}

static void note_cluster(json_t *clusters, const struct site_messages *list, const char *cluster)
{
    for (size_t i = 0; i < list->n; i++) {
        _cleanup_free_ char *identity = identity_of(&list->all[i]);

        names_add(clusters, identity, cluster);
    }
}

/* A mistake or a warning names its clusters, unless it holds for all of them. */
static void name_clusters(struct site_message *m, const json_t *clusters, size_t n_clusters)
{
    _cleanup_free_ char *identity = identity_of(m);

    m->clusters = json_incref(json_object_get(clusters, identity));
    if (json_array_size(m->clusters) < n_clusters) {
        _cleanup_free_ char *names = names_brief(m->clusters);
        _cleanup_free_ char *scope = xasprintf("in %s", names);

        diagnostic_set(&m->found.scope, scope);
    }
}

/* Moves the messages of all clusters into a single list, with the errors first. */
static void merge_clusters(
    struct findings *each, const struct str_list *names, struct site_messages *to)
{
    json_auto_t *clusters = json_object();

    for (size_t k = 0; k < names->n; k++) {
        note_cluster(clusters, &each[k].messages, names->items[k]);
    }
    for (enum site_severity severity = 0; severity < SITE_SEVERITIES; severity++) {
        for (size_t k = 0; k < names->n; k++) {
            for (size_t i = 0; i < each[k].messages.n; i++) {
                struct site_message *m = &each[k].messages.all[i];

                if (m->severity != severity) {
                    continue;
                }
                if (severity != SITE_NOTE) {
                    name_clusters(m, clusters, names->n);
                }
                site_messages_move(to, m);
            }
        }
    }
}

/* The secrets are read only once, since they may come through a pipe. */
static struct findings check_clusters(struct site_input input, const struct str_list *clusters)
{
    _cleanup_shaped_ struct shaped secrets = {0};
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ struct findings *each = xcalloc(clusters->n, sizeof(*each));
    struct findings all = {.unknown = json_object()};

    if (input.secrets != NULL && site_secrets_read(&secrets, input.secrets, &e) != 0) {
        (void)site_messages_add(&all.messages, nullptr, SITE_ERROR, e.parts);
        return all;
    }
    for (size_t i = 0; i < clusters->n; i++) {
        input.cluster = clusters->items[i];
        each[i] = check_cluster(&input, &secrets);
        (void)json_object_update(all.unknown, each[i].unknown);
        all.n_files += each[i].n_files;
        all.is_incomplete = all.is_incomplete || each[i].is_incomplete;
    }
    merge_clusters(each, clusters, &all.messages);
    for (size_t i = 0; i < clusters->n; i++) {
        findings_deinit(&each[i]);
    }
    return all;
}

struct findings site_check(const struct site_input *input)
{
    _cleanup_str_list_ struct str_list clusters = site_conf_clusters(input->directory);

    if (input->cluster == NULL && clusters.n > 1) {
        return check_clusters(*input, &clusters);
    }
    return check_cluster(input, NULL);
}

/* ---- render ---- */

static int open_out(const char *path, struct err *reterr)
{
    _cleanup_free_ struct dirent **entries = NULL;
    int n = dir_make(path, reterr) == 0 ? scandir(path, &entries, NULL, NULL) : -1;
    int fd = n >= 0 ? open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;

    for (int i = 0; i < n; i++) {
        free(entries[i]);
    }
    if (fd >= 0 && n <= 2) {
        return fd;
    }
    cleanup_close_(&fd);
    return err_set(reterr, -EINVAL,
        "--out: %s is not a new or empty directory; remove it, or name another", path);
}

int site_write_file(int directory, const char *path, struct bytes contents, mode_t mode)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    _cleanup_close_ int parent = place_make_parents(directory, path, NULL), fd = -1;

    if (parent < 0) {
        return parent;
    }
    if (S_ISLNK(mode)) {
        _cleanup_free_ char *target = xstrndup((const char *)contents.data, contents.len);

        return symlinkat(target, parent, name) == 0 ? 0 : -errno;
    }
    fd = openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    return fd >= 0 && fchmod(fd, mode) == 0 ? file_write_all(fd, contents) : -errno;
}

static void write_files(const struct rendered *r, int out, struct findings *f)
{
    enum { MODE_USUAL = 0644 };

    for (const struct rendered_file *x = r->files; x < r->files + r->n; x++) {
        const mode_t mode = x->attrs.mode != (mode_t)-1 ? x->attrs.mode
            : x->is_secret                              ? file_attrs_private.mode
                                                        : MODE_USUAL;
        const bool is_there = !x->is_left_out && x->file->kind != FILE_ABSENT;
        const int rc =
            is_there ? site_write_file(out, x->dest + 1, strbuf_bytes(&x->contents), mode) : 0;

        if (rc < 0) {
            (void)diagnostics_add(
                &f->mistakes, NOWHERE, "cannot write %s below --out: %s", x->dest, strerror(-rc));
        }
        f->n_files += is_there && rc == 0;
    }
}

static json_t *describe_file(const struct rendered_file *x, struct mask *mask)
{
    _cleanup_strbuf_ struct strbuf masked = {0};
    json_t *text;

    mask_apply(mask, strbuf_bytes(&x->contents), &masked);
    if (x->file->kind == FILE_LINK) {
        return json_sprintf("(a link to %s)\n", strbuf_cstr(&masked));
    }
    text = strlen(strbuf_cstr(&masked)) == masked.len ? json_string(strbuf_cstr(&masked)) : NULL;
    return text != NULL ? text
                        : json_sprintf("(%zu bytes that are not UTF-8 text)\n", x->contents.len);
}

static void collect_files(
    const struct offline *o, const struct service *s, const struct rendered *r, struct findings *f)
{
    _cleanup_mask_ struct mask mask = {.marks = strbuf_bytes(&o->site.marks)};

    offline_fill_mask(o, s, &mask);
    for (const struct rendered_file *x = r->files; x < r->files + r->n; x++) {
        if (!x->is_left_out && x->file->kind != FILE_ABSENT) {
            (void)json_object_set_new(f->contents, x->dest, describe_file(x, &mask));
            f->n_files++;
        }
    }
}

/* Returns NULL with a mistake unless a single group has services, or this dest if it is not NULL.
 */
static const char *only_group(const struct site *s, const char *dest, struct findings *f)
{
    json_auto_t *names = json_array();
    _cleanup_free_ char *list = NULL;
    const char *found = NULL;

    for (size_t i = 0; i < s->n_groups; i++) {
        if (dest != NULL ? site_group_makes(&s->groups[i], dest) : s->groups[i].config->n > 0) {
            found = s->groups[i].name;
            json_array_append_new(names, json_string(found));
        }
    }
    if (json_array_size(names) == 1) {
        return found;
    }
    list = names_brief(names);
    if (found != NULL) {
        (void)diagnostics_add(
            &f->mistakes, NOWHERE, "the site has several groups (%s); choose with --group", list);
    } else if (dest != NULL) {
        (void)diagnostics_add(&f->mistakes, NOWHERE,
            "%s is neither a directory nor a file that the site makes", dest);
    } else {
        (void)diagnostics_add(&f->mistakes, NOWHERE, "the site has no service");
    }
    return NULL;
}

static void render_host(
    struct offline *o, const struct host_facts *host, int out, struct findings *f)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};

    offline_load(o, host, NULL, &c);
    for (size_t i = 0; i < c.n_faults; i++) {
        (void)diagnostics_add_copy(&f->mistakes, &c.faults[i].parts);
    }
    for (size_t i = 0; i < c.n; i++) {
        _cleanup_(rendered_deinit) struct rendered r = {0};
        _cleanup_err_ struct err e = {0};
        bool is_guess;

        if (offline_render(o, c.services[i], &r, &is_guess, &e) < 0) {
            (void)diagnostics_add_copy(&f->mistakes, e.parts);
        } else {
            add_render_warnings(o, &r, is_guess, f);
        }
        if (out >= 0) {
            write_files(&r, out, f);
        } else {
            collect_files(o, c.services[i], &r, f);
        }
    }
}

static void keep_only(const char *dest, struct findings *f)
{
    json_t *kept = json_pack("{s:O*}", dest, json_object_get(f->contents, dest));

    json_decref(f->contents);
    f->contents = kept;
    f->n_files = json_object_size(kept);
    if (f->n_files == 0 && f->mistakes.n == 0) {
        (void)diagnostics_add(
            &f->mistakes, NOWHERE, "this host gets no file %s; check --host and --group", dest);
    }
}

struct findings site_render(
    const struct site_input *input, const struct host_facts *host, struct render_target to)
{
    _cleanup_(offline_deinit) struct offline o = {0};
    struct findings f = read_site(&o, input, false);
    _cleanup_err_ struct err e = {0};
    _cleanup_close_ int fd = -1;
    struct host_facts facts = *host;
    const char *group;

    facts.name = host->name != NULL ? host->name : SITE_ANY_HOST;
    if (host->groups == NULL && f.mistakes.n == 0) {
        group = only_group(&o.site, to.dest, &f);
        facts.groups = &group;
        facts.n_groups = 1;
    }
    if (to.out == NULL) {
        f.contents = json_object();
    } else if (f.mistakes.n == 0) {
        fd = open_out(to.out, &e);
    }
    if (e.code != 0) {
        (void)diagnostics_add_copy(&f.mistakes, e.parts);
    }
    for (size_t i = 0; i < host->n_groups && o.is_read; i++) {
        if (site_find_group(&o.site, host->groups[i]) == NULL) {
            (void)diagnostics_add(&f.warnings, NOWHERE,
                "--group: the site has no directory %s; is its name misspelt?", host->groups[i]);
        }
    }
    if (f.mistakes.n == 0) {
        render_host(&o, &facts, fd, &f);
    }
    if (to.dest != NULL) {
        keep_only(to.dest, &f);
    }
    findings_locate(&f, &o.site, input->directory);
    return f;
}
