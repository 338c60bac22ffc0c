/* A site lives in a repository, beside files that are not Decree's. The table below tells them
 * apart, and refuses names that were probably meant for Decree: a misspelt file of values would
 * delete keys. Strangers may commit to the repository, so no link is followed.
 *
 * GROUP/files may hold anything, such as a private key. So a second walk reads only those of its
 * files that a service names, and their counterparts in GROUP/hosts/HOST. */
#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <limits.h>

#include "escape.h"
#include "file.h"
#include "file_hosts.h"
#include "link_mark.h"
#include "saved_text.h"
#include "set_names.h"
#include "site.h"
#include "stray_files.h"
#include "v3.h"

enum use { USE_IGNORE, USE_MENTION, USE_WARN, USE_TAKE, USE_REFUSE };

/* The first match counts. A pattern also matches all paths below it. */
static const struct rule {
    const char *pattern;
    enum use use;
    const char *remedy;
} rules[] = {
    {".*", USE_IGNORE, NULL},
    {"__MACOSX", USE_IGNORE, NULL},
    {"*/.*", USE_IGNORE, NULL},
    {"*/*/.git*", USE_IGNORE, NULL},
    {"*/conf.d/.*", USE_IGNORE, NULL},
    {"conf.d", USE_REFUSE,
        "services belong to a group: move them to GROUP/conf.d, or name the directory above"},
    {"templates", USE_REFUSE, "templates belong to a group: move them to GROUP/templates"},
    {SITE_VALUES_DIRECTORY "/*.yaml", USE_TAKE, NULL},
    {SITE_DEFAULTS_DIRECTORY "/*.yaml", USE_TAKE, NULL},
    {SITE_DEFAULTS_DIRECTORY "/*.[yj]*", USE_WARN, "rename it so that it ends in .yaml"},
    {"*/" SITE_DEFAULTS_DIRECTORY, USE_WARN,
        "a site must have a single " SITE_DEFAULTS_DIRECTORY ", at its top"},
    {"hosts/*/*", USE_REFUSE, "the values of a host are in hosts/NAME.yaml"},
    {"*/" SITE_VALUES_DIRECTORY "/.*", USE_IGNORE, NULL},
    {"*/" SITE_VALUES_DIRECTORY "/*.yaml", USE_TAKE, NULL},
    {SITE_VALUES_DIRECTORY "/*.[yj]*", USE_REFUSE, "rename it so that it ends in .yaml"},
    {"*/" SITE_VALUES_DIRECTORY "/*.[yj]*", USE_REFUSE, "rename it so that it ends in .yaml"},
    {SITE_CONF_FILE, USE_TAKE, NULL},
    {SITE_VALUES_FILE, USE_TAKE, NULL},
    {"hosts/*.yaml", USE_TAKE, NULL},
    {"*/" SITE_VALUES_FILE, USE_TAKE, NULL},
    {"*/conf.d/*/*", USE_REFUSE, "a service lies directly in conf.d: move it there"},
    {"*/conf.d/*.conf", USE_TAKE, NULL},
    {"*/templates/*", USE_TAKE, NULL},
    {"*/conf.d/*.toml", USE_REFUSE, "a site takes no files of confd: write it as NAME.conf"},
    {"*/conf.d/*.conf", USE_REFUSE, "write conf.d and .conf in small letters"},
    {"*/conf.d/*.conf.txt", USE_REFUSE, "rename it so that it ends in .conf"},
    {"site.conf*", USE_REFUSE, "rename it to " SITE_CONF_FILE},
    {"values.[yj]*", USE_REFUSE, "rename it to " SITE_VALUES_FILE},
    {"*/values.[yj]*", USE_REFUSE, "rename it to " SITE_VALUES_FILE},
    {"hosts/*.[yj]*", USE_REFUSE, "rename it to hosts/NAME.yaml"},
    {"*/*.md", USE_IGNORE, NULL},
    {"defaults.y*ml", USE_WARN, "defaults are in " SITE_DEFAULTS_DIRECTORY "/NAME.yaml"},
    {"host_vars", USE_WARN, "the values of a host are in hosts/NAME.yaml"},
    {"group_vars", USE_WARN, "the values of a group are in GROUP/values.yaml"},
    {"*/conf.d/*.y*ml", USE_WARN, "a service must be an INI file, NAME.conf"},
    {"*/*", USE_MENTION, NULL},
    {"*.y*ml", USE_MENTION, NULL},
    {"*[Ss]igners*", USE_MENTION, NULL},
    {"*", USE_IGNORE, NULL},
};

enum { MENTIONS_MAX = 10, WALK_FLAGS = FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR };

struct reading {
    struct site *site;
    size_t top_len; /* of the directory's path, with a slash */
    uint64_t bytes, text_bytes;
    unsigned n_services, mentions;
    bool has_service, has_clusters;
    char *inner_site; /* owned; a directory below the top that has a group with a service */
};

static const struct rule taken = {.use = USE_TAKE};

static const struct rule *rule_of(const char *path)
{
    const struct rule *r = rules;

    if (strcmp(path, SITE_SIGNERS_FILE) == 0) { /* a group may have this name too */
        return &taken;
    }
    while (r < &rules[ARRAY_SIZE(rules) - 1] &&
        fnmatch(r->pattern, path,
            FNM_PATHNAME | FNM_LEADING_DIR | (r->use == USE_REFUSE ? FNM_CASEFOLD : 0)) != 0) {
        r++;
    }
    return r;
}

/* Without the option `clusters`, this directory is a group like any other. */
static const struct rule *rule_with_clusters(const char *path)
{
    static const struct rule misnamed = {SITE_CLUSTERS_DIRECTORY "/*.[yj]*", USE_REFUSE,
        "rename it to " SITE_CLUSTERS_DIRECTORY "/NAME.yaml"};
    const struct rule *usual = rule_of(path);

    if (usual->use != USE_MENTION) {
        return usual;
    }
    if (site_is_cluster_file(path) || site_is_cluster_signers(path)) {
        return &taken;
    }
    return fnmatch(misnamed.pattern, path, FNM_PATHNAME | FNM_CASEFOLD) == 0 ? &misnamed : usual;
}

/* A link to a directory, or a directory that cannot be read, may hide a whole group. */
static bool hides_files(const FTSENT *e)
{
    struct stat st;

    return e->fts_level <= 2 && (e->fts_level == 0 || e->fts_name[0] != '.') &&
        e->fts_info != FTS_F && (stat(e->fts_path, &st) < 0 || S_ISDIR(st.st_mode));
}

bool site_is_template(const char *path)
{
    return fnmatch("*/templates/*", path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;
}

static int take_file(struct reading *r, const FTSENT *e, struct err *reterr)
{
    const char *path = e->fts_path + r->top_len;
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes contents;
    uint64_t size;

    if (e->fts_info != FTS_F) {
        return err_set(reterr, -EINVAL, "%s: %s", e->fts_path,
            e->fts_errno != 0 ? strerror(e->fts_errno)
                              : "a link or a special file is not read; put a copy there");
    }
    size = (uint64_t)e->fts_statp->st_size + strlen(path);
    r->bytes += size;
    r->text_bytes += site_is_values_file(path) ? size : 0;
    r->n_services += fnmatch("*/conf.d/*.conf", path, FNM_PATHNAME) == 0;
    if (r->n_services > SITE_SERVICES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s: a site has at most %d services; make similar files with a single [files] section",
            e->fts_path, SITE_SERVICES_MAX);
    }
    if (r->text_bytes > SITE_TEXT_BYTES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s: the values of a site have at most %d MiB; store large values with decree import",
            e->fts_path, SITE_TEXT_BYTES_MAX >> 20);
    }
    if (r->bytes > SITE_LARGE_BYTES_MAX || size > SITE_LARGE_GROUP_BYTES_MAX + strlen(path)) {
        return err_set(reterr, -EINVAL,
            "%s: even with large_files, a site has at most %d MiB, and a group %d MiB; ship large "
            "files as packages",
            e->fts_path, SITE_LARGE_BYTES_MAX >> 20, SITE_LARGE_GROUP_BYTES_MAX >> 20);
    }
    if (file_read(e->fts_path, SITE_LARGE_GROUP_BYTES_MAX, &text, reterr) < 0) {
        return -EINVAL;
    }
    contents = strbuf_bytes(&text);
    /* Editors hide the mark, and programs take it for a part of the first word. */
    if (site_is_template(path)) {
        contents = saved_text_without_mark(contents);
    }
    tree_add(&r->site->files, (struct tree_entry){.key = bytes_str(path), .value = contents});
    return 0;
}

static void note_service(struct reading *r, const FTSENT *e, const char *path, enum use use)
{
    const FTSENT *site;

    if (fnmatch("*/conf.d/*.conf", path, FNM_PATHNAME) == 0) {
        r->has_service = true;
    }
    if (r->inner_site != NULL || use != USE_MENTION || fnmatch("*/*/conf.d/*.conf", path, 0) != 0) {
        return;
    }
    site = e->fts_parent->fts_parent->fts_parent;
    r->inner_site = xstrndup(e->fts_path, site->fts_pathlen);
}

static int read_file(struct reading *r, const FTSENT *e, const char *path, struct err *reterr)
{
    const struct rule *rule = r->has_clusters ? rule_with_clusters(path) : rule_of(path);

    if (leftover_by_name(path) || leftover_by_ending(path)) {
        return 0;
    }
    if (rule->use == USE_REFUSE) {
        return err_set(reterr, -EINVAL, "%s: %s", e->fts_path, rule->remedy);
    }
    note_service(r, e, path, rule->use);
    if (rule->use != USE_TAKE && !hides_files(e)) {
        if (rule->use == USE_MENTION && r->mentions++ < MENTIONS_MAX) {
            text_printf(stderr, "decree: %s is not part of the site\n", e->fts_path);
        } else if (rule->use == USE_WARN && r->mentions++ < MENTIONS_MAX) {
            (void)diagnostics_add(
                &r->site->strays, AT_FILE(path), "this is not part of the site; %s", rule->remedy);
        }
        return 0;
    }
    return take_file(r, e, reterr);
}

/* ---- GROUP/files ---- */

/* The path itself or a directory above it is named; or with is_directory, a path below it. */
static bool is_wanted(const struct tree *named, const char *path, bool is_directory)
{
    _cleanup_free_ char *below = xasprintf("%s/", path);
    const size_t i = tree_seek(named, bytes_str(below));

    for (size_t end = 0; below[end] != '\0'; end++) {
        if (below[end] == '/' && tree_find(named, bytes_make(below, end)) != NULL) {
            return true;
        }
    }
    return is_directory && i < named->n &&
        bytes_starts_with(named->entries[i].key, bytes_str(below));
}

/* Within a tree. Only the text of the target is read. */
static int take_link(struct reading *r, const FTSENT *e, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s" SITE_LINK_MARK, e->fts_path + r->top_len);
    char target[PATH_MAX];
    const ssize_t len = readlink(e->fts_path, target, sizeof(target));

    if (len < 0) {
        return err_set(reterr, -EINVAL, "%s: %s", e->fts_path, strerror(errno));
    }
    r->bytes += (size_t)len + strlen(path);
    tree_add(&r->site->files,
        (struct tree_entry){.key = bytes_str(path), .value = bytes_make(target, (size_t)len)});
    return 0;
}

static bool is_in_tree(const struct tree *named, const char *path)
{
    _cleanup_free_ char *parent = xstrndup(path, (size_t)(strrchr(path, '/') - path));

    return is_wanted(named, parent, false);
}

/* GROUP, GROUP/hosts or GROUP/hosts/HOST. */
static bool leads_to_copies(const FTSENT *e, const char *path)
{
    if (e->fts_info != FTS_D || e->fts_name[0] == '.' || e->fts_level > 3) {
        return false;
    }
    return fnmatch("*/" SERVICE_HOSTS_DIRECTORY, path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;
}

/* Unlike a shared file, the copy of a host may miss its source in silence. */
static void mention_unused_copy(struct reading *r, const FTSENT *e, const char *path)
{
    const bool is_of_hosts =
        fnmatch("*/" SERVICE_HOSTS_DIRECTORY "/*", path, FNM_PATHNAME | FNM_LEADING_DIR) == 0;

    if (is_of_hosts && e->fts_name[0] != '.' && r->mentions++ < MENTIONS_MAX) {
        text_printf(stderr,
            "decree: %s is not part of the site. A copy in GROUP/hosts/HOST/ has the same path as "
            "in GROUP/files/, and a service names it\n",
            e->fts_path);
    }
}

/* Whether the copy of a set may name this file, or a file below this directory. */
static bool fits_copy_of_set(const struct tree *named, const char *path, bool is_directory)
{
    for (size_t i = 0; i < named->n; i++) {
        _cleanup_free_ char *pattern = xstrdup((const char *)named->entries[i].key.data);

        if (strstr(pattern, SERVICE_SET_NAME) == NULL) {
            continue;
        }
        if (!is_directory && pattern_matches(pattern, path)) {
            return true;
        }
        for (char *slash; is_directory && (slash = strrchr(pattern, '/')) != NULL;) {
            *slash = '\0';
            if (pattern_matches(pattern, path)) {
                return true;
            }
        }
    }
    return false;
}

/* Returns 1 for an entry to skip. */
static int read_if_named(
    struct reading *r, const FTSENT *e, const struct tree *named, struct err *reterr)
{
    const char *path = e->fts_path + r->top_len;
    _cleanup_free_ char *shared = site_shared_path(path);
    const char *source = shared != NULL ? shared : path;

    if (leads_to_copies(e, path)) {
        return 0;
    }
    if (leftover_on_disk(e->fts_path) && tree_find(named, bytes_str(source)) == NULL) {
        return 1;
    }
    if (!is_wanted(named, source, e->fts_info != FTS_F) &&
        !fits_copy_of_set(named, source, e->fts_info == FTS_D)) {
        mention_unused_copy(r, e, path);
        return 1;
    }
    if (path_has_link_mark(path)) {
        return err_set(reterr, -EINVAL, "%s: the name has braces; rename the file", e->fts_path);
    }
    if (e->fts_info == FTS_SL && e->fts_level > 2 && is_in_tree(named, source)) {
        return take_link(r, e, reterr);
    }
    return e->fts_info != FTS_D ? take_file(r, e, reterr) : 0;
}

static int read_named(struct reading *r, char *top, struct err *reterr)
{
    _cleanup_tree_ struct tree named = {0};
    json_auto_t *sources = json_array();
    FTS *walk;
    int rc = 0;

    for (size_t i = 0; i < r->site->files.n; i++) {
        if (fnmatch("*/conf.d/*", (const char *)r->site->files.entries[i].key.data, FNM_PATHNAME) ==
            0) {
            site_list_sources(&r->site->files.entries[i], sources);
        }
    }
    v3_for_each (source, sources) {
        tree_add(&named, (struct tree_entry){.key = bytes_str(json_string_value(source))});
    }
    (void)tree_sort(&named);
    walk = named.n > 0 ? fts_open((char *[]){top, NULL}, WALK_FLAGS, NULL) : NULL;
    for (FTSENT *e; walk != NULL && rc == 0 && (e = fts_read(walk)) != NULL;) {
        if (e->fts_level > 0 && e->fts_info != FTS_DP &&
            (rc = read_if_named(r, e, &named, reterr)) == 1) {
            (void)fts_set(walk, e, FTS_SKIP);
            rc = 0;
        }
    }
    if (walk != NULL) {
        (void)fts_close(walk);
    }
    return rc;
}

/* From the directory above a site, its values.yaml would pass for the values of a group. */
static int check_is_site(const struct reading *r, const char *path, struct err *reterr)
{
    if (!r->has_service && r->inner_site != NULL) {
        return err_set(reterr, -EINVAL,
            "%s is not a site: it has no GROUP/conf.d/NAME.conf. Did you mean %s?", path,
            r->inner_site);
    }
    if (r->site->files.n == 0) {
        return err_set(reterr, -EINVAL,
            "%s is not a site: it has neither GROUP/conf.d/NAME.conf nor " SITE_VALUES_FILE
            "; decree init DIR writes a small site",
            path);
    }
    return 0;
}

static bool has_copies(const FTSENT *directory)
{
    return directory->fts_level == 2 &&
        (strcmp(directory->fts_name, SITE_FILES_DIRECTORY) == 0 ||
            strcmp(directory->fts_name, SERVICE_HOSTS_DIRECTORY) == 0);
}

int site_read_directory(struct site *s, const char *path, struct err *reterr)
{
    _cleanup_free_ char *top =
        xasprintf("%s%s", path, path[0] == '\0' || path[strlen(path) - 1] == '/' ? "" : "/");
    _cleanup_str_list_ struct str_list clusters = site_conf_clusters(path);
    struct reading r = {.site = s, .has_clusters = clusters.n > 0, .top_len = strlen(top)};
    FTS *walk = access(top, R_OK) == 0 ? fts_open((char *[]){top, NULL}, WALK_FLAGS, NULL) : NULL;
    int rc = 0;

    if (walk == NULL) {
        return err_set(reterr, -EINVAL, "cannot read the directory %s: %s", path, strerror(errno));
    }
    for (FTSENT *e; rc == 0 && (e = fts_read(walk)) != NULL;) {
        if (e->fts_info != FTS_D && e->fts_info != FTS_DP) {
            rc = read_file(&r, e, e->fts_path + r.top_len, reterr);
        } else if (e->fts_level > 0 && e->fts_level <= 2 &&
            (e->fts_name[0] == '.' || has_copies(e))) {
            (void)fts_set(walk, e, FTS_SKIP);
        }
    }
    (void)fts_close(walk);
    if (rc == 0) {
        rc = read_named(&r, top, reterr);
    }
    if (rc == 0) {
        rc = check_is_site(&r, path, reterr);
    }
    free(r.inner_site);
    return rc;
}
