/* Reads all files of conf.d in the order of their names. Then the services, in the order of theirs,
 * claim their files: two services with the same file would overwrite each other. */
#include "services_config.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "config_trust.h"
#include "crc32c.h"
#include "file.h"
#include "log.h"
#include "service_impl.h"
#include "template.h"

/* Read once for all files that use it. */
struct loaded_template {
    struct hmap_node node;
    char *path;
    uint32_t digest;
    struct template *template; /* owned, as by the files */
};

struct loader {
    char *conf_dir; /* owned, absolute */
    char *template_dir;
    const char *prefix;
    struct config_trust trust;
    struct hmap templates;
    struct services_config *c;
    struct service **confd; /* owned: services of a single file each, before they are merged */
    size_t n_confd;
    size_t n_files;
};

static bool ends_with(const char *name, const char *end)
{
    size_t n = strlen(name), m = strlen(end);

    return n >= m && strcmp(name + n - m, end) == 0;
}

static void add_fault(struct services_config *c, const char *name, const char *text)
{
    LIST_ADD(c->faults, c->n_faults) = (struct service_fault){xstrdup(name), xstrdup(text)};
}

/* ---- one file ---- */

static int read_safely(
    struct loader *l, const char *path, size_t size_max, struct strbuf *ret, struct err *reterr)
{
    int rc = config_trust_check(&l->trust, path, reterr);

    return rc < 0 ? rc : file_read(path, size_max, ret, reterr);
}

static void warn_lint(void *data, const char *text)
{
    (void)data;
    log_warn("template does what may surprise: %s", text);
}

static int load_template(
    struct loader *l, const char *path, struct loaded_template **ret, struct err *reterr)
{
    uint64_t hash = bytes_hash(bytes_str(path));
    _cleanup_strbuf_ struct strbuf text = {0};
    struct template *parsed;
    int rc;

    for (struct hmap_node *n = hmap_first(&l->templates, hash); n; n = hmap_next_same(n)) {
        *ret = container_of(n, struct loaded_template, node);
        if (strcmp((*ret)->path, path) == 0) {
            return 0;
        }
    }
    rc = read_safely(l, path, CONFIG_TEMPLATE_MAX, &text, reterr);
    if (rc == 0) {
        rc = template_parse(strrchr(path, '/') + 1, strbuf_bytes(&text), &parsed, reterr);
    }
    if (rc < 0) {
        return rc;
    }
    template_lint(parsed, warn_lint, NULL);
    *ret = xmalloc(sizeof(**ret));
    **ret = (struct loaded_template){
        .path = xstrdup(path), .digest = crc32c(0, text.data, text.len), .template = parsed};
    hmap_insert(&l->templates, &(*ret)->node, hash);
    return 0;
}

static int load_templates(struct loader *l, struct service *s, struct err *reterr)
{
    for (size_t i = 0; i < s->n_files; i++) {
        struct loaded_template *t;
        int rc = load_template(l, s->files[i].src, &t, reterr);

        if (rc < 0) {
            return rc;
        }
        s->files[i].template = template_ref(t->template);
        s->templates_digest += t->digest; /* in any order */
        uint64_t digests[] = {s->digest, t->digest};
        s->digest = bytes_hash(bytes_make(digests, sizeof(digests)));
    }
    return 0;
}

static void free_templates(struct loader *l)
{
    struct hmap_node *n;

    while ((n = hmap_pop(&l->templates)) != NULL) {
        struct loaded_template *t = container_of(n, struct loaded_template, node);

        template_free(t->template);
        free(t->path);
        free(t);
    }
    hmap_deinit(&l->templates);
}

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

/* file is the path below conf.d. */
static void load_file(struct loader *l, const char *file)
{
    _cleanup_free_ char *path = xasprintf("%s/conf.d/%s", l->conf_dir, file);
    _cleanup_free_ char *name = name_of(file);
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_err_ struct err e = {0};
    struct service *s = NULL;
    int rc = strlen(name) <= CONFIG_SERVICE_NAME_MAX
        ? read_safely(l, path, SERVICE_TEXT_MAX, &text, &e)
        : err_set(&e, -ENAMETOOLONG, "%s: the name is longer than %d bytes", path,
              CONFIG_SERVICE_NAME_MAX);

    if (rc == 0) {
        rc = ends_with(file, ".conf")
            ? service_parse_ini(name, path, strbuf_bytes(&text), l->template_dir, &s, &e)
            : service_parse_confd(
                  name, path, strbuf_bytes(&text), l->template_dir, l->prefix, &s, &e);
    }
    if (rc == 0) {
        rc = load_templates(l, s, &e);
        if (rc < 0) {
            err_prefix(&e, "%s", path);
        }
    }
    if (rc < 0) {
        add_fault(l->c, name, e.text);
        service_free(s);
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
                add_fault(l->c, fault, e.text);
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
    return err_set(reterr, -EEXIST, "%s%s: dest %s belongs to the service %s already%s%s",
        s->is_confd ? f->name : s->name, s->is_confd ? "" : ".conf", f->dest, first->service,
        is_same_path ? "" : "; a link or a mount makes it the same file as ",
        is_same_path ? "" : first->path);
}

/* confd's files are independent of each other, so a conflict costs a single file. */
static bool claim_all(struct services_config *c, struct service *s)
{
    size_t kept = 0;

    for (size_t i = 0; i < s->n_files; i++) {
        _cleanup_err_ struct err e = {0};

        if (claim(c, s, &s->files[i], &e) == 0) {
            s->files[kept++] = s->files[i];
            continue;
        }
        add_fault(c, s->name, e.text);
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

/* Whoever writes the keys of a set must not choose the contents of other files. */
static void find_taken_names(const struct claims *claims, struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        struct service_file *f = &s->files[i];

        if (f->each != NULL) {
            f->taken_names =
                claims_find_names(claims, f->dest, SERVICE_SET_NAME, &f->n_taken_names);
        }
        for (size_t k = 0; k < f->n_taken_names; k++) {
            s->digest += bytes_hash(bytes_str(f->taken_names[k])); /* they come in any order */
        }
    }
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(struct service *const *)a)->name, (*(struct service *const *)b)->name);
}

static void settle(struct services_config *c)
{
    size_t kept = 0;

    qsort(c->services, c->n, sizeof(*c->services), by_name);
    for (size_t i = 0; i < c->n; i++) {
        struct service *s = c->services[i];

        if (kept > 0 && strcmp(c->services[kept - 1]->name, s->name) == 0) {
            _cleanup_free_ char *text = xasprintf(
                "two files of conf.d make a service called %s: rename one of them", s->name);

            add_fault(c, s->name, text);
            service_free(s);
        } else if (claim_all(c, s)) {
            c->services[kept++] = s;
        } else {
            service_free(s);
        }
    }
    c->n = kept;
    for (size_t i = 0; i < c->n; i++) {
        find_taken_names(&c->claims, c->services[i]);
    }
}

int services_config_load(
    const char *conf_dir, const char *prefix, struct services_config *ret, struct err *reterr)
{
    _cleanup_free_ char *cwd = conf_dir[0] != '/' ? getcwd(NULL, 0) : NULL;
    struct loader l = {
        .conf_dir = xasprintf("%s%s%s", cwd != NULL ? cwd : "", cwd != NULL ? "/" : "", conf_dir),
        .prefix = prefix,
        .c = ret,
    };
    int rc;

    *ret = (struct services_config){0};
    l.template_dir = xasprintf("%s/templates", l.conf_dir);
    rc = load_dir(&l, "", reterr);
    if (l.n_files > CONFIG_FILES_MAX) {
        rc = err_set(
            reterr, -E2BIG, "%s/conf.d has more than %d files", l.conf_dir, CONFIG_FILES_MAX);
    }
    l.n_confd = service_merge_confd(l.confd, l.n_confd);
    ret->services = xreallocarray(ret->services, ret->n + l.n_confd + 1, sizeof(*ret->services));
    for (size_t i = 0; i < l.n_confd; i++) {
        ret->services[ret->n++] = l.confd[i];
    }
    settle(ret);
    free(l.confd);
    free(l.conf_dir);
    free(l.template_dir);
    free_templates(&l);
    config_trust_deinit(&l.trust);
    if (rc < 0) {
        services_config_deinit(ret);
    }
    return rc;
}

void service_faults_free(struct service_fault *faults, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        free(faults[i].name);
        free(faults[i].text);
    }
    free(faults);
}

void services_config_deinit(struct services_config *c)
{
    for (size_t i = 0; i < c->n; i++) {
        service_free(c->services[i]);
    }
    service_faults_free(c->faults, c->n_faults);
    claims_deinit(&c->claims);
    free(c->services);
    *c = (struct services_config){0};
}
