/* The new service is put together in memory, and parsed with the existing site, before anything is
 * written. Each file is new, but for a line at the end of site.conf. A failed write removes the new
 * files again, so the command can be repeated. */
#include "init_from.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>

#include "adoption_name.h"
#include "groups.h"
#include "init_state.h"
#include "link_mark.h"
#include "place.h"
#include "replace.h"
#include "scope.h"
#include "set_names.h"
#include "site.h"
#include "site_check.h"

enum { FILE_MODE = 0644 };

static void init_deinit(struct init *x)
{
    free(x->site);
    free(x->secrets);
    site_deinit(&x->whole);
    server_survey_deinit(&x->survey);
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

static bool overlaps(const struct init *x, struct bytes source)
{
    if (bytes_is(source, "/") || scope_covers(bytes_str(x->site), source)) {
        return true;
    }
    return scope_covers(source, bytes_str(x->site)) || scope_covers(source, bytes_str(x->secrets));
}

static int find_places(struct init *x)
{
    _cleanup_free_ char *source = realpath(x->request.from, NULL);

    x->site = resolve(x->request.directory);
    if (x->site == NULL) {
        return err_set(&x->error, -EINVAL, "cannot make the directory %s: %s", x->request.directory,
            strerror(errno));
    }
    x->secrets = xasprintf("%s" SITE_SECRETS_ENDING, x->site);
    if (source != NULL && overlaps(x, bytes_str(source))) {
        return err_set(&x->error, -EINVAL,
            "the site %s overlaps with %s; name a directory elsewhere", x->site, source);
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
    x->survey.originals.managed = g != NULL ? json_incref(g->dests) : NULL;
    return 0;
}

static int take_survey(const struct cli *cli, struct init *x)
{
    if (server_survey_is_remote(x->request.from)) {
        return server_survey_fetch(&x->survey, x->request.from, &x->error);
    }
    return server_survey_take(&x->survey, x->request.from, cli->host, &x->error);
}

static int draft_service(struct init *x)
{
    _cleanup_free_ char *directory = xasprintf("%s/%s", x->site, x->request.group);

    if (x->request.wants_jobs) {
        x->adoption.service = adoption_choose_cron_name(x->survey.originals.top, directory);
        return cron_move_make(&x->adoption, &x->survey, x->request.group, &x->move, &x->error);
    }
    x->adoption.service = adoption_choose_name(
        &x->survey.originals, directory, site_find_group(&x->whole, x->request.group), &x->error);
    if (x->adoption.service == NULL) {
        return -EINVAL;
    }
    return adoption_make(&x->adoption, &x->survey, x->request.group, &x->error);
}

/* Files that nobody manages may match such a dest too, so the operator must decide. */
static void note_files_of_patterns(struct init *x)
{
    const struct originals *o = &x->survey.originals;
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

int init_from_run(struct cli *cli, struct init_request request)
{
    _cleanup_(init_deinit) struct init x = {
        .request = request, .survey.is_for_jobs = request.wants_jobs};
    int rc = groups_check_name(request.group, &x.error);

    rc = rc != 0 ? rc : find_places(&x);
    rc = rc != 0 ? rc : read_site(&x);
    rc = rc != 0 ? rc : take_survey(cli, &x);
    rc = rc != 0 ? rc : draft_service(&x);
    rc = rc != 0 ? rc : check_is_new(&x, x.adoption.conf_path);
    rc = rc != 0 ? rc : check_is_new(&x, x.adoption.source_path);
    rc = rc != 0 ? rc : check_whole_site(&x);
    rc = rc != 0 ? rc : write_all(&x);
    if (rc != 0) {
        remove_written(&x);
        init_report_staying_lines(&x.move);
        err_prefix(&x.error, "nothing is written");
        return cmd_fail(rc, &x.error);
    }
    note_files_of_patterns(&x);
    return init_report(cli, &x);
}
