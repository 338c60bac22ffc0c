/* The edits are put together in memory, and parsed with the existing site, before anything is
 * written. */
#include "init_state.h"

#include <errno.h>
#include <libgen.h>

#include "adoption_name.h"
#include "groups.h"
#include "scope.h"
#include "site_owner.h"

void init_deinit(struct init *x)
{
    struct tree *trees[] = {&x->old_files, &x->old_secrets, &x->files, &x->new_secrets};

    for (struct server *s = x->servers; s != NULL && s < x->servers + x->n_servers; s++) {
        free(s->from);
        server_survey_deinit(&s->survey);
        adoption_deinit(&s->adoption);
        free(s->why_skipped);
    }
    for (size_t i = 0; i < ARRAY_SIZE(trees); i++) {
        tree_deinit(trees[i]);
    }
    free(x->servers);
    free(x->site);
    free(x->secrets);
    site_deinit(&x->whole);
    strbuf_deinit(&x->conf_lines);
    err_clear(&x->error);
}

/* ---- the site ---- */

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

    if (site_read_directory(s, x->site, &x->error) < 0 && s->files.n > 0) {
        return -EINVAL;
    }
    for (struct tree_entry *e = s->files.entries; e < s->files.entries + s->files.n; e++) {
        /* The clusters give different values to the same keys. */
        e->is_deleted = site_is_cluster_file((const char *)e->key.data);
    }
    tree_add_all(&x->old_files, &s->files);
    if (site_infer_keys(s, BYTES_LITERAL(""), &x->error) < 0) {
        return -EINVAL;
    }
    x->is_new_site = s->files.n == 0;
    return 0;
}

int init_begin(struct init *x)
{
    if (groups_check_name(x->request.group, &x->error) < 0 || find_places(x) < 0) {
        return -EINVAL;
    }
    return read_site(x);
}

int init_survey(const struct cli *cli, struct init *x, struct server *server)
{
    if (server_survey_is_remote(server->from)) {
        return server_survey_fetch(&server->survey, server->from, &x->error);
    }
    return server_survey_take(&server->survey, server->from, cli->host, &x->error);
}

/* ---- the edits ---- */

static int check_is_absent(struct init *x, const char *in_site)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", x->site, in_site);
    struct stat st;

    if (lstat(path, &st) < 0) {
        return 0;
    }
    return err_set(&x->error, -EINVAL, "%s exists; rename it, or name another --group", path);
}

int init_check_is_new(struct init *x, const struct adoption *a)
{
    int rc = check_is_absent(x, a->conf_path);

    for (size_t i = 0; i < a->files.n && rc == 0; i++) {
        if (tree_find(&x->old_files, a->files.entries[i].key) != NULL) {
            rc = check_is_absent(x, (const char *)a->files.entries[i].key.data);
        }
    }
    if (rc != 0) {
        return rc;
    }
    return check_is_absent(x, a->source_path);
}

static struct bytes old_conf(const struct init *x)
{
    const struct tree_entry *found = tree_find(&x->old_files, BYTES_LITERAL(SITE_CONF_FILE));

    return found != NULL ? found->value : BYTES_LITERAL("");
}

static bool has_unmarked_secret(const struct init *x, const struct adoption *a)
{
    for (size_t i = 0; i < a->secrets.n; i++) {
        _cleanup_free_ char *key = xasprintf("/%s", (const char *)a->secrets.entries[i].key.data);

        if (!secret_is_marked(strbuf_bytes(&x->whole.marks), bytes_str(key))) {
            return true;
        }
    }
    return false;
}

static int extend_conf(struct init *x, const struct adoption *a)
{
    const struct bytes conf = old_conf(x);
    const char *line_end = memchr(conf.data, '\r', conf.len) != NULL ? "\r\n" : "\n";
    const bool is_open = x->conf_lines.len == 0 && conf.len > 0 && conf.data[conf.len - 1] != '\n';

    if (x->is_new_site && x->conf_lines.len == 0) {
        strbuf_printf(&x->conf_lines, "%slarge_files = yes\n", x->request.conf_line);
    }
    if (!has_unmarked_secret(x, a)) {
        return 0;
    }
    if (memchr(conf.data, '\0', conf.len) != NULL) {
        return err_set(&x->error, -EINVAL,
            "%s/" SITE_CONF_FILE " is UTF-16; add the line \"secret = %s\" yourself, and try again",
            x->site, a->mark);
    }
    strbuf_printf(&x->conf_lines, "%ssecret = %s%s", is_open ? line_end : "", a->mark, line_end);
    return 0;
}

/* Finds a dest of another service, and too large a site. */
static int check_whole_site(struct init *x)
{
    struct site *s = &x->whole;
    _cleanup_strbuf_ struct strbuf conf = {0};

    strbuf_append_bytes(&conf, old_conf(x));
    strbuf_append_bytes(&conf, strbuf_bytes(&x->conf_lines));
    site_deinit(s);
    *s = (struct site){0};
    tree_add_all(&s->files, &x->old_files);
    tree_add(&s->files,
        (struct tree_entry){.key = BYTES_LITERAL(SITE_CONF_FILE), .value = strbuf_bytes(&conf)});
    tree_add_all(&s->files, &x->files);
    if (site_infer_keys(s, BYTES_LITERAL(""), &x->error) < 0 ||
        site_check_sizes(s, &x->error) < 0) {
        return -EINVAL;
    }
    if (s->faults.n > 0) {
        _cleanup_free_ char *faults = diagnostics_text(&s->faults);

        return err_set(&x->error, -EINVAL, "%s", faults);
    }
    return 0;
}

int init_add(struct init *x, const struct adoption *a)
{
    if (a->files.n + a->secrets.n == 0) {
        return 0;
    }
    for (size_t i = 0; i < a->files.n; i++) {
        tree_add(&x->files, a->files.entries[i]);
    }
    tree_add_all(&x->new_secrets, &a->secrets);
    return extend_conf(x, a) < 0 ? -EINVAL : check_whole_site(x);
}
