/* The new service is put together in memory, and parsed with the existing site, before anything is
 * written. Each file is new, but for a line at the end of site.conf. A failed write removes the new
 * files again, so the command can be repeated. */
#include "init_from.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>

#include "adoption.h"
#include "fleet_json.h"
#include "groups.h"
#include "link_mark.h"
#include "place.h"
#include "replace.h"
#include "scope.h"
#include "set_names.h"
#include "shell_word.h"
#include "site.h"
#include "site_check.h"
#include "site_place.h"
#include "site_serial.h"
#include "state_dir.h"
#include "table.h"
#include "this_host.h"

#define SECRETS_ENDING "-secrets"

enum { FILE_MODE = 0644 };

/* All owned, but for the request. The three paths are absolute, and have no links. */
struct init {
    struct init_request request;
    char *source, *site, *secrets;
    struct site whole; /* the existing site, and later also the new service */
    bool is_new_site;
    struct originals originals;
    struct adoption adoption;
    struct strbuf conf_lines; /* for the end of site.conf */
    struct tree written;      /* each path, with the directory that it was written into */
    struct err error;
};

static void init_deinit(struct init *x)
{
    free(x->source);
    free(x->site);
    free(x->secrets);
    site_deinit(&x->whole);
    originals_deinit(&x->originals);
    adoption_deinit(&x->adoption);
    strbuf_deinit(&x->conf_lines);
    tree_deinit(&x->written);
    err_clear(&x->error);
}

/* ---- before the write ---- */

/* As realpath, but the last part may be missing. */
static char *resolve(const char *path)
{
    _cleanup_free_ char *for_parent = xstrdup(path), *for_name = xstrdup(path), *parent = NULL;
    char *whole = realpath(path, NULL);

    if (whole != NULL || errno != ENOENT || path[0] == '\0') {
        return whole;
    }
    parent = realpath(dirname(for_parent), NULL);
    if (parent == NULL) {
        return NULL;
    }
    return xasprintf("%s/%s", parent[1] != '\0' ? parent : "", basename(for_name));
}

static bool is_in_source(const struct init *x, const char *path)
{
    return strcmp(x->source, "/") == 0 || scope_covers(bytes_str(x->source), bytes_str(path));
}

static int find_places(struct init *x)
{
    x->source = realpath(x->request.from, NULL);
    if (x->source == NULL) {
        return err_set(
            &x->error, -EINVAL, "--from: cannot read %s: %s", x->request.from, strerror(errno));
    }
    x->site = resolve(x->request.directory);
    if (x->site == NULL) {
        return err_set(&x->error, -EINVAL, "cannot make the directory %s: %s", x->request.directory,
            strerror(errno));
    }
    x->secrets = xasprintf("%s" SECRETS_ENDING, x->site);
    if (is_in_source(x, x->site) || is_in_source(x, x->secrets) ||
        scope_covers(bytes_str(x->site), bytes_str(x->source))) {
        return err_set(&x->error, -EINVAL,
            "the site %s overlaps with %s; name a directory elsewhere", x->site, x->source);
    }
    return 0;
}

static int read_site(struct init *x)
{
    struct site *s = &x->whole;
    const struct site_group *g;

    if (site_read_directory(s, x->site, &x->error) < 0 && s->files.n > 0) {
        return -EINVAL;
    }
    for (struct tree_entry *e = s->files.entries; e < s->files.entries + s->files.n; e++) {
        /* The clusters give different values to the same keys. */
        e->is_deleted = site_is_cluster_file((const char *)e->key.data);
    }
    if (site_infer_keys(s, BYTES_LITERAL(""), &x->error) < 0) {
        return -EINVAL;
    }
    x->is_new_site = s->files.n == 0;
    g = site_find_group(s, x->request.group);
    x->originals.managed = g != NULL ? json_incref(g->dests) : NULL;
    return 0;
}

/* A service with templates, such as the example of `decree init`, may have the usual name. */
static int choose_name(struct init *x)
{
    _cleanup_free_ char *group = xasprintf("%s/%s", x->site, x->request.group);
    _cleanup_free_ char *usual = adoption_name(&x->originals);
    _cleanup_free_ char *conf = xasprintf("conf.d/%s.conf", usual);
    _cleanup_free_ char *copy = xasprintf(SITE_FILES_DIRECTORY "/%s", usual);

    if (file_exists(group, conf) && file_exists(group, copy)) {
        return err_set(
            &x->error, -EINVAL, "%s/%s exists; rename it, or name another --group", group, conf);
    }
    x->adoption.service = xasprintf("%s%s", usual, file_exists(group, conf) ? "-files" : "");
    return 0;
}

/* Files that nobody manages may match such a dest too, so the operator must decide. */
static void note_files_of_patterns(struct init *x)
{
    const struct originals *o = &x->originals;
    const json_t *unused;
    const char *dest;

    json_object_foreach(o->managed, dest, unused)
    {
        _cleanup_free_ char *for_any_host = text_replace(dest, SITE_HOST_WORD, "*");
        _cleanup_free_ char *pattern = text_replace(for_any_host, SERVICE_SET_NAME, "*");

        if (strcmp(pattern, dest) == 0) {
            continue;
        }
        for (const struct original *f = o->files; f < o->files + o->n; f++) {
            if (fnmatch(pattern, f->path, FNM_PATHNAME) == 0) {
                tree_add(&x->adoption.of_others,
                    (struct tree_entry){.key = bytes_str(f->path),
                        .value = bytes_str("another service of the site may have written it")});
            }
        }
    }
}

static int check_is_new(struct init *x, const char *in_site)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", x->site, in_site);
    struct stat st;

    if (lstat(path, &st) < 0) {
        return 0;
    }
    return err_set(&x->error, -EINVAL, "%s exists; rename it, or name another --group", path);
}

/* Fills conf_lines, and adds them to the site in memory. */
static int extend_conf(struct init *x, struct site *s)
{
    const struct tree_entry *found = tree_find(&s->files, BYTES_LITERAL(SITE_CONF_FILE));
    const struct bytes conf = found != NULL ? found->value : BYTES_LITERAL("");
    const char *line_end = memchr(conf.data, '\r', conf.len) != NULL ? "\r\n" : "\n";
    const char *mark = x->adoption.mark;
    _cleanup_strbuf_ struct strbuf whole = {0};

    if (x->is_new_site) {
        strbuf_printf(
            &x->conf_lines, "%slarge_files = yes\nremove_files = yes\n", x->request.conf_line);
    }
    if (x->adoption.secrets.n > 0 && !secret_is_marked(strbuf_bytes(&s->marks), bytes_str(mark))) {
        const bool is_open = conf.len > 0 && conf.data[conf.len - 1] != '\n';

        if (memchr(conf.data, '\0', conf.len) != NULL) {
            return err_set(&x->error, -EINVAL,
                "%s/" SITE_CONF_FILE
                " is UTF-16; add the line \"secret = %s\" yourself, and try again",
                x->site, mark);
        }
        strbuf_printf(&x->conf_lines, "%ssecret = %s%s", is_open ? line_end : "", mark, line_end);
    }
    strbuf_append_bytes(&whole, conf);
    strbuf_append_bytes(&whole, strbuf_bytes(&x->conf_lines));
    tree_add(&s->files,
        (struct tree_entry){.key = BYTES_LITERAL(SITE_CONF_FILE), .value = strbuf_bytes(&whole)});
    return 0;
}

/* Finds a dest of another service, and too large a site. */
static int check_whole_site(struct init *x)
{
    struct site *s = &x->whole;

    if (extend_conf(x, s) < 0) {
        return -EINVAL;
    }
    tree_add_all(&s->files, &x->adoption.files);
    if (site_infer_keys(s, BYTES_LITERAL(""), &x->error) < 0 ||
        site_check_sizes(s, &x->error) < 0) {
        return -EINVAL;
    }
    if (s->faults.len > 0) {
        return err_set(&x->error, -EINVAL, "%.*s", (int)s->faults.len - 1, strbuf_cstr(&s->faults));
    }
    return 0;
}

/* ---- the write ---- */

static int cannot_write(struct init *x, const char *path, int error)
{
    return err_set(&x->error, -EINVAL, "cannot write %s: %s", path, strerror(error));
}

static int write_files(struct init *x, const char *top, const struct tree *files, mode_t mode)
{
    _cleanup_close_ int fd = open(top, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) {
        return cannot_write(x, top, errno);
    }
    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        const char *key = (const char *)e->key.data;
        const bool is_link = path_has_link_mark(key);
        _cleanup_free_ char *name =
            xstrndup(key, e->key.len - (is_link ? strlen(SITE_LINK_MARK) : 0));
        _cleanup_free_ char *path = xasprintf("%s/%s", top, name);
        int rc;

        if (faccessat(fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0) {
            return err_set(&x->error, -EINVAL, "%s exists; move it away", path);
        }
        tree_add(&x->written, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(top)});
        rc = site_write_file(fd, name, e->value, is_link ? PLACE_LINK_MODE : mode);
        if (rc < 0) {
            return cannot_write(x, path, -rc);
        }
    }
    return 0;
}

/* The site's repository may also enclose this directory. */
static int write_secrets(struct init *x)
{
    _cleanup_tree_ struct tree for_git = {0};

    if (mkdir(x->secrets, S_IRWXU) == 0) {
        tree_add(&for_git,
            (struct tree_entry){.key = bytes_str(".gitignore"), .value = bytes_str("*\n")});
        if (write_files(x, x->secrets, &for_git, FILE_MODE) < 0) {
            return -EINVAL;
        }
    } else if (errno != EEXIST) {
        return cannot_write(x, x->secrets, errno);
    }
    return write_files(x, x->secrets, &x->adoption.secrets, file_attrs_private.mode);
}

static int append_to_conf(struct init *x)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_CONF_FILE, x->site);
    _cleanup_close_ int fd =
        open(path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, FILE_MODE);
    const int rc = fd >= 0 ? file_write_all(fd, strbuf_bytes(&x->conf_lines)) : -errno;

    return rc == 0 ? 0 : cannot_write(x, path, -rc);
}

static int write_all(struct init *x)
{
    if (mkdir(x->site, ACCESSPERMS) < 0 && errno != EEXIST) {
        return cannot_write(x, x->site, errno);
    }
    if (x->adoption.secrets.n > 0 && write_secrets(x) < 0) {
        return -EINVAL;
    }
    if (write_files(x, x->site, &x->adoption.files, FILE_MODE) < 0) {
        return -EINVAL;
    }
    return x->conf_lines.len > 0 ? append_to_conf(x) : 0;
}

/* Also removes the directories that become empty. */
static void remove_written(const struct init *x)
{
    for (size_t i = 0; i < x->written.n; i++) {
        _cleanup_free_ char *path = xstrdup((const char *)x->written.entries[i].key.data);

        (void)unlink(path);
        while (strlen(path) > x->written.entries[i].value.len) {
            *strrchr(path, '/') = '\0';
            (void)rmdir(path);
        }
    }
}

/* ---- the report ---- */

static json_t *list_paths(struct tree *paths, const char *label, struct strbuf *text)
{
    json_t *list = json_array();

    (void)tree_sort(paths);
    for (size_t i = 0; i < paths->n; i++) {
        _cleanup_free_ char *path = text_escaped(paths->entries[i].key);
        const char *why = (const char *)paths->entries[i].value.data;

        strbuf_printf(text, "%s %s: %s\n", label, path, why);
        json_array_append_new(list, json_pack("{s:s, s:s}", "path", path, "reason", why));
    }
    return list;
}

static void name_files_of_others(struct adoption *a, json_t *json, struct strbuf *text)
{
    (void)json_object_set_new(json, "other_owners", list_paths(&a->of_others, "look at", text));
    if (a->of_others.n > 0) {
        strbuf_printf(text,
            "Decree and another program would undo each other's changes. To leave such a file "
            "out,\n"
            "delete it from %s/, and any section for it from %s.\n",
            a->source_path, a->conf_path);
    }
}

static json_t *list_lines(const struct str_list *lines, const char *label, struct strbuf *text)
{
    json_t *list = json_array();

    for (size_t i = 0; i < lines->n; i++) {
        _cleanup_free_ char *line = text_escaped(bytes_str(lines->items[i]));

        strbuf_printf(text, "%s %s\n", label, line);
        json_array_append_new(list, json_string(line));
    }
    return list;
}

static void name_pages(const struct adoption_pages *p, json_t *json, struct strbuf *text)
{
    (void)json_object_set_new(json, "verify", list_lines(&p->urls, "verify asks", text));
    (void)json_object_set_new(
        json, "not_verified", list_lines(&p->omitted, "not in verify:", text));
    if (p->urls.n == 0) {
        strbuf_append_str(text,
            "No front page answers with 2xx here. Fill in verify, or a wrong upstream reaches all "
            "hosts.\n");
    } else if (p->omitted.n > 0) {
        strbuf_append_str(text, "Add a page of each further application to verify.\n");
    }
}

/* Files below a home directory are rarely secrets, so the operator must decide. */
static void name_private_parent(const struct init *x, json_t *json, struct strbuf *text)
{
    _cleanup_free_ char *path = xstrdup(x->source);
    struct stat st;

    for (char *slash; (slash = strrchr(path, '/')) != path;) {
        *slash = '\0';
        if (stat(path, &st) == 0 && (st.st_mode & S_IXOTH) == 0) {
            field_set_text(json, "private_parent", path);
            strbuf_append_str(text, "Other users cannot enter ");
            text_escape(text, bytes_str(path));
            strbuf_append_str(text, ", so look for passwords in the site before you commit it.\n");
            return;
        }
    }
}

static bool host_runs_a_site(const struct cli *cli)
{
    _cleanup_free_ char *text =
        file_load(this_host_setting(cli->host, HOST_STATE_DIR), STATE_SERIALS);
    json_auto_t *saved = json_of_text(bytes_str(text != NULL ? text : ""));
    const json_t *serial;
    const char *group;

    json_object_foreach(json_object_get(saved, "groups"), group, serial)
    {
        if (site_serial_read(serial).number != 0) {
            return true;
        }
    }
    return false;
}

static void warn_of_second_site(const struct cli *cli, const struct init *x, struct strbuf *text)
{
    _cleanup_free_ char *site = shell_word(x->request.directory);

    if (x->is_new_site && host_runs_a_site(cli)) {
        strbuf_printf(text,
            "warning: this host runs a site already. The new site would replace it, and may have\n"
            "copies of its rendered files. To add to the running site, remove the new "
            "directories,\n"
            "run decree site export %s, and repeat this command.\n",
            site);
    }
}

static int report(struct cli *cli, struct init *x)
{
    const struct adoption *a = &x->adoption;
    _cleanup_free_ char *site = site_place_word(x->request.directory),
                        *secrets = shell_word(x->secrets);
    _cleanup_str_list_ struct str_list clusters = site_conf_clusters(x->site);
    _cleanup_strbuf_ struct strbuf text = {0};
    json_t *json = json_pack("{s:s, s:s, s:I, s:o}", "group", x->request.group, "service",
        a->service, "files", (json_int_t)a->n_files, "left_out",
        list_paths(&x->originals.left_out, "left out", &text));

    name_files_of_others(&x->adoption, json, &text);
    if (a->is_proxy) {
        name_pages(&a->pages, json, &text);
    }
    strbuf_printf(&text, "The service %s has %zu file%s.\n", a->conf_path, a->n_files,
        a->n_files == 1 ? "" : "s");
    if (!a->has_commands) {
        strbuf_append_str(&text, "Fill in its check and its reload.\n");
    }
    if (a->secrets.n > 0) {
        field_set_text(json, "secrets", x->secrets);
        strbuf_printf(&text, "%zu private file%s in %s; keep this directory out of git.\n",
            a->secrets.n, a->secrets.n == 1 ? " is" : "s are", secrets);
    }
    if (a->secrets.n < a->n_files) {
        name_private_parent(x, json, &text);
    }
    warn_of_second_site(cli, x, &text);
    strbuf_printf(&text, "Next, see how the hosts of the group %s differ:\n\n  decree plan%s",
        x->request.group, site);
    if (clusters.n > 1) {
        strbuf_printf(&text, " --to %s", cli->cluster != NULL ? cli->cluster : "CLUSTER");
    }
    if (a->secrets.n > 0) { /* the hosts need a permission for the time of the plan */
        strbuf_printf(&text, " --yes --secrets %s", secrets);
    }
    return cmd_say(cli, json, "%s\n", strbuf_cstr(&text));
}

int init_from_run(struct cli *cli, struct init_request request)
{
    _cleanup_(init_deinit) struct init x = {.request = request};
    int rc = groups_check_name(request.group, &x.error);

    rc = rc != 0 ? rc : find_places(&x);
    rc = rc != 0 ? rc : read_site(&x);
    rc = rc != 0 ? rc : originals_read(&x.originals, x.source, &x.error);
    rc = rc != 0 ? rc : choose_name(&x);
    rc = rc != 0 ? rc : adoption_make(&x.adoption, &x.originals, request.group, &x.error);
    rc = rc != 0 ? rc : check_is_new(&x, x.adoption.conf_path);
    rc = rc != 0 ? rc : check_is_new(&x, x.adoption.source_path);
    rc = rc != 0 ? rc : check_whole_site(&x);
    rc = rc != 0 ? rc : write_all(&x);
    if (rc != 0) {
        remove_written(&x);
        err_prefix(&x.error, "nothing is written");
        return cmd_fail(rc, &x.error);
    }
    note_files_of_patterns(&x);
    return report(cli, &x);
}
