/* Reads all files of conf.d in the order of their names, and then the bundles. */
#include "services_config.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "config_loader.h"
#include "diagnostic.h"
#include "log.h"
#include "signed_values.h"
#include "site_keys.h"

static bool ends_with(const char *name, const char *end)
{
    size_t n = strlen(name), m = strlen(end);

    return n >= m && strcmp(name + n - m, end) == 0;
}

/* ---- one file ---- */

/* The name of a service cannot contain slashes: "web/app.toml" makes "web:app". */
static char *name_of(const char *file)
{
    const char *suffix = ends_with(file, ".toml") ? ".toml"
        : ends_with(file, ".conf")                ? ".conf"
                                                  : "";
    char *name = xstrndup(file, strlen(file) - strlen(suffix));

    for (char *c = name; *c != '\0'; c++) {
        *c = *c == '/' ? ':' : *c;
    }
    return name;
}

/* A service that cannot be loaded still wants its paths. Mostly the host only lacks a user. */
static void want_paths_of_fault(struct loader *l, const char *name, struct bytes text)
{
    const struct service_origin origin = {l->template_dir, l->bundle->group, &l->from->host, .is_elsewhere = true};
    struct service *s = NULL;
    _cleanup_err_ struct err e = {0};

    if (service_parse_ini(name, name, text, &origin, &s, &e) == 0) {
        wanted_paths_add(l->c->paths, s, false);
    } else {
        l->c->paths->has_unknown_dest = true;
    }
    service_free(s);
}

/* file is the path below conf.d. */
static void load_file(struct loader *l, const char *file)
{
    _cleanup_free_ char *path = xasprintf("%s/conf.d/%s", l->conf_dir, file);
    _cleanup_free_ char *name = name_of(file);
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_err_ struct err e = {0};
    const struct service_origin origin = {.template_dir = l->template_dir,
        .group = l->bundle != NULL ? l->bundle->group : NULL,
        .host = &l->from->host,
        .may_lack_keys = l->from->may_lack_keys,
        .may_lack_owners = true,
        .is_elsewhere = l->from->is_elsewhere};
    const char *prefix = l->from->prefix != NULL ? l->from->prefix : "";
    struct service *s = NULL;
    int rc = strlen(name) <= CONFIG_SERVICE_NAME_MAX
        ? loader_read(l, path, SERVICE_TEXT_MAX, &text, &e)
        : err_at(&e, -ENAMETOOLONG, AT_FILE(path), "the name is longer than %d bytes",
              CONFIG_SERVICE_NAME_MAX);

    if (rc == 0) {
        rc = ends_with(file, ".conf")
            ? service_parse_ini(name, path, strbuf_bytes(&text), &origin, &s, &e)
            : service_parse_confd(name, path, strbuf_bytes(&text), l->template_dir, prefix, &s, &e);
    }
    if (rc == 0) {
        s->is_elsewhere = l->from->is_elsewhere;
        s->host = host_facts_copy(&l->from->host);
        s->digest += host_facts_hash(s->host);
        rc = loader_add_templates(l, path, s, &e);
    }
    if (rc == 0 && l->signed_values != NULL) {
        signed_values_attach(l->signed_values, s);
        service_set_scopes(s);
    }
    if (rc < 0) {
        config_add_fault(l->c, origin.group, name, e.parts);
        service_free(s);
        if (l->bundle != NULL) {
            want_paths_of_fault(l, name, strbuf_bytes(&text));
        }
    } else if (s->is_confd) {
        LIST_ADD(l->confd, l->n_confd) = s;
    } else {
        LIST_ADD(l->c->services, l->c->n) = s;
    }
}

/* ---- the directory ---- */

/* Kubernetes mounts files as links into a directory "..DATE", which is not read a second time.
 * Emacs locks a file with a link ".#NAME". macOS keeps attributes in "._NAME". */
static int is_config(const struct dirent *d)
{
    return strncmp(d->d_name, "..", 2) != 0 && strncmp(d->d_name, ".#", 2) != 0 &&
        strncmp(d->d_name, "._", 2) != 0 && strcmp(d->d_name, ".") != 0;
}

/* Some file systems do not tell the type of a directory's entries. */
static bool is_dir(const char *path, const struct dirent *d)
{
    struct stat st;

    return d->d_type == DT_DIR ||
        (d->d_type == DT_UNKNOWN && lstat(path, &st) == 0 && S_ISDIR(st.st_mode));
}

/* below is "" or the path of a directory below conf.d with a slash at its end. As confd, this reads
 * files through links, but not directories. */
static int load_dir(struct loader *l, const char *below, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s/conf.d/%s", l->conf_dir, below);
    struct dirent **entries = NULL;
    int rc = config_trust_check(&l->trust, path, reterr);
    int n = rc == 0 ? scandir(path, &entries, is_config, alphasort) : 0;

    if (n < 0) {
        rc = err_because(reterr, -errno, "cannot read the directory %s", path);
    }
    for (int i = 0; i < n; i++) {
        const char *name = entries[i]->d_name;
        _cleanup_free_ char *file = xasprintf("%s%s", below, name);
        _cleanup_free_ char *whole = xasprintf("%s%s", path, name);
        bool is_ini = below[0] == '\0' && name[0] != '.' && ends_with(name, ".conf");

        if (is_dir(whole, entries[i])) {
            _cleanup_free_ char *deeper = xasprintf("%s/", file), *fault = name_of(file);
            _cleanup_err_ struct err e = {0};

            if (load_dir(l, deeper, &e) < 0) {
                config_add_fault(l->c, NULL, fault, e.parts);
            }
        } else if ((is_ini || ends_with(name, "toml")) && l->n_files++ < CONFIG_FILES_MAX) {
            load_file(l, file);
        } else if (below[0] == '\0' &&
            (fnmatch("[!.]*.conf", name, FNM_CASEFOLD) == 0 || ends_with(name, ".conf.txt")) &&
            !is_ini) {
            log_warn("not a service: %s; rename it so that it ends in .conf", whole);
        } else if (name[0] != '.' && !ends_with(name, "~") &&
            (below[0] == '\0' || ends_with(name, ".conf"))) { /* not each file of a .git */
            log_info(
                "not a service: %s is neither NAME.conf directly in conf.d, nor a TOML file of "
                "confd",
                whole);
        }
        free(entries[i]);
    }
    free(entries);
    return rc;
}

static void loader_deinit(struct loader *l)
{
    free(l->confd);
    free(l->sorted);
    (void)signed_values_unref(l->signed_values);
    free(l->conf_dir);
    free(l->template_dir);
    loader_free_templates(l);
    loader_free_copies(l);
    tree_deinit(&l->host_copies);
    config_trust_deinit(&l->trust);
}

static int load_local(
    const struct config_sources *from, struct services_config *c, struct err *reterr)
{
    _cleanup_free_ char *cwd = from->conf_dir[0] != '/' ? getcwd(NULL, 0) : NULL;
    _cleanup_(loader_deinit) struct loader l = {
        .from = from,
        .conf_dir =
            xasprintf("%s%s%s", cwd != NULL ? cwd : "", cwd != NULL ? "/" : "", from->conf_dir),
        .c = c,
    };
    _cleanup_free_ char *conf_d = xasprintf("%s/conf.d", l.conf_dir);
    struct stat st;
    int rc;

    if (from->may_lack_conf_d && lstat(conf_d, &st) < 0 && errno == ENOENT) {
        return 0;
    }
    l.template_dir = xasprintf("%s/templates", l.conf_dir);
    rc = load_dir(&l, "", reterr);
    if (l.n_files > CONFIG_FILES_MAX) {
        rc = err_set(reterr, -E2BIG, "%s has more than %d files", conf_d, CONFIG_FILES_MAX);
    }
    l.n_confd = service_merge_confd(l.confd, l.n_confd);
    for (size_t i = 0; i < l.n_confd; i++) {
        LIST_ADD(c->services, c->n) = l.confd[i];
    }
    return rc;
}

static int by_path(const void *a, const void *b)
{
    return strcmp((*(const struct config_text *const *)a)->path,
        (*(const struct config_text *const *)b)->path);
}

static void load_bundle(
    const struct config_sources *from, const struct config_bundle *b, struct services_config *c)
{
    _cleanup_(loader_deinit) struct loader l = {.from = from,
        .bundle = b,
        .signed_values = from->is_elsewhere ? NULL : signed_values_load(from, b),
        .conf_dir = xstrdup(b->group),
        .template_dir = xasprintf("%s/templates", b->group),
        .sorted = xcalloc(b->n + 1, sizeof(*l.sorted)),
        .c = c};
    _cleanup_free_ char *only = from->only != NULL ? xasprintf("conf.d/%s.conf", from->only) : NULL;
    bool is_sorted = true;

    for (size_t i = 0; i < b->n; i++) {
        l.sorted[i] = &b->files[i];
        is_sorted = is_sorted && (i == 0 || by_path(&l.sorted[i - 1], &l.sorted[i]) < 0);
    }
    if (!is_sorted) {
        qsort(l.sorted, b->n, sizeof(*l.sorted), by_path);
    }
    loader_index_host_copies(&l);
    for (size_t i = 0; i < b->n; i++) {
        const char *path = b->files[i].path;

        if (only != NULL && strcmp(path, only) != 0) {
            continue;
        }
        if (fnmatch("conf.d/*.conf", path, FNM_PATHNAME | FNM_PERIOD) == 0) {
            load_file(&l, path + strlen("conf.d/"));
        } else if (strcmp(path, SITE_GIVEN_UP) == 0 && b->files[i].text.len > 0) {
            wanted_paths_add_given_up(c->paths, b->group, b->files[i].text, from->host.name);
        } else if (fnmatch("conf.d/[!.]*[!~]", path, 0) == 0) {
            _cleanup_diagnostic_ struct diagnostic warning = diagnostic_make(NOWHERE,
                "not a service: %s/%s; a group's services are the files NAME.conf directly in "
                "conf.d",
                b->group, path);

            loader_warn(&l, &warning);
        }
    }
}

/* A section with a condition may be meant for other hosts, so only its render can tell. */
static const struct diagnostic *find_absent_owner(const struct service *s)
{
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        const bool may_be_off = s->when != NULL || f->when != NULL || file_is_for_others(&f->hosts);

        if (f->owners.error.cause != NULL && !may_be_off) {
            return &f->owners.error;
        }
    }
    return NULL;
}

/* The setup of any service may create the owner. Without a setup, nothing will. */
static void refuse_absent_owners(struct services_config *c)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->n; i++) {
        if (service_setup(c->services[i]).len > 0) {
            return;
        }
    }
    for (size_t i = 0; i < c->n; i++) {
        struct service *s = c->services[i];
        const struct diagnostic *error = find_absent_owner(s);

        if (error == NULL) {
            c->services[kept++] = s;
            continue;
        }
        config_add_fault(c, s->group, s->name, error);
        if (s->group != NULL) {
            wanted_paths_add(c->paths, s, false);
        }
        service_free(s);
    }
    c->n = kept;
}

int services_config_load(
    const struct config_sources *from, struct services_config *ret, struct err *reterr)
{
    int rc;

    *ret = (struct services_config){.claims.is_elsewhere = from->is_elsewhere};
    ret->paths = wanted_paths_new();
    rc = from->conf_dir != NULL ? load_local(from, ret, reterr) : 0;
    for (size_t i = 0; i < from->n_bundles; i++) {
        load_bundle(from, &from->bundles[i], ret);
    }
    refuse_absent_owners(ret);
    config_settle(ret);
    for (size_t i = 0; i < ret->n; i++) {
        wanted_paths_add(ret->paths, ret->services[i], true);
    }
    for (size_t i = 0; i < ret->n_faults; i++) {
        texts_add(&ret->paths->memory, &ret->paths->faults, ret->faults[i].name);
    }
    wanted_paths_finish(ret->paths);
    if (rc < 0) {
        services_config_deinit(ret);
    }
    return rc;
}

void service_fault_deinit(struct service_fault *f)
{
    free(f->name);
    free(f->text);
    free(f->group);
    diagnostic_deinit(&f->parts);
}

void service_faults_free(struct service_fault *faults, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        service_fault_deinit(&faults[i]);
    }
    free(faults);
}

void services_config_deinit(struct services_config *c)
{
    for (size_t i = 0; i < c->n; i++) {
        service_free(c->services[i]);
    }
    service_faults_free(c->faults, c->n_faults);
    diagnostics_deinit(&c->warnings);
    claims_deinit(&c->claims);
    wanted_paths_replace(&c->paths, NULL);
    free(c->services);
    *c = (struct services_config){0};
}
