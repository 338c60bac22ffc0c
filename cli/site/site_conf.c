/* site.conf has the settings of the whole site: its clusters, marks of secrets, the first group,
 * the waves, the failures that a version may pass, how files are stored, and what happens to an old
 * checkout or after a rollback. */
#include <errno.h>

#include "cluster_name.h"
#include "diagnostic.h"
#include "file.h"
#include "groups.h"
#include "ini_file.h"
#include "path_clean.h"
#include "secret_marks.h"
#include "site.h"
#include "suggest.h"

static int add_mark(struct site *s, struct ini_value v, int line, struct err *reterr)
{
    if (!v.is_quoted && strpbrk(v.text, ", \t#;") != NULL) {
        return err_set(
            reterr, -EINVAL, "write a line for each prefix, or quotes around this prefix");
    }
    if (secret_marks_check(v.text, reterr) < 0) {
        return -EINVAL;
    }
    /* Each key of a site begins with a slash, as `keys = db` means /db. */
    strbuf_printf(&s->marks, "%s%s\n", v.text[0] == '/' ? "" : "/", v.text);
    LIST_ADD(s->mark_lines, s->n_marks) = line;
    return s->marks.len <= SECRET_MARKS_BYTES_MAX
        ? 0
        : err_set(reterr, -EINVAL, "the marks have more than %d KiB; mark a common prefix instead",
              SECRET_MARKS_BYTES_MAX >> 10);
}

static int add_unsigned(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    _cleanup_free_ char *given = xasprintf("/%s", v.text), *below = NULL;
    _cleanup_strbuf_ struct strbuf scope = {0};

    if (strpbrk(v.text, v.is_quoted ? "\n*{" : "\n*{, \t#;") != NULL) {
        return err_set(reterr, -EINVAL,
            "write a line for each prefix, without patterns: unsigned = /lb/certs/");
    }
    path_clean(&scope, bytes_str(given));
    below = xasprintf("%s/", strbuf_cstr(&scope));
    if (scope.len <= 1 || site_is_reserved(bytes_str(below))) {
        return err_set(reterr, -EINVAL,
            "unsigned takes a prefix such as /lb/certs/, which also covers the values of groups "
            "and hosts");
    }
    strbuf_printf(&s->unsigned_scopes, "%s\n", strbuf_cstr(&scope));
    return 0;
}

static int set_first(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    if (s->first != NULL) {
        return err_set(reterr, -EINVAL,
            "only one group can be first; order the others with 'order' in their services");
    }
    s->first = xstrdup(v.text);
    return groups_check_name(s->first, reterr) < 0 ? -EINVAL : 0;
}

static int set_clusters(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    const bool is_repeated = s->clusters.n > 0;

    if (!is_repeated) {
        s->clusters = str_list_split(v.text);
    }
    if (is_repeated || s->clusters.n == 0) {
        return err_set(
            reterr, -EINVAL, "put all names on one line: clusters = staging, production");
    }
    for (size_t i = 0; i < s->clusters.n; i++) {
        if (cluster_name_check(s->clusters.items[i], reterr) < 0) {
            return -EINVAL;
        }
        if (names_find(s->clusters.items, i, s->clusters.items[i]) >= 0) {
            return err_set(
                reterr, -EINVAL, "%s is listed twice; remove it once", s->clusters.items[i]);
        }
    }
    return 0;
}

static int set_stale(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    s->allows_stale = strcasecmp(v.text, "warning") == 0;
    return s->allows_stale || strcasecmp(v.text, "error") == 0
        ? 0
        : err_set(reterr, -EINVAL, "stale_checkout must be warning or error");
}

static int set_after_rollback(
    struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    s->allows_returns = strcasecmp(v.text, "warning") == 0;
    return s->allows_returns || strcasecmp(v.text, "error") == 0
        ? 0
        : err_set(reterr, -EINVAL, "after_rollback must be warning or error");
}

static int set_max_failures(
    struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    return amount_parse(v.text, &s->max_failures)
        ? 0
        : err_set(
              reterr, -EINVAL, "max_failures must be a number of hosts, or a share such as 5%%");
}

static int set_large_files(
    struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    const int meaning = ini_boolean(v.text);

    s->has_large_files = meaning == 1;
    return meaning >= 0 ? 0 : err_set(reterr, -EINVAL, "large_files must be yes or no");
}

static int set_remove_files(
    struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    const int meaning = ini_boolean(v.text);

    s->keeps_files = meaning == 0;
    return meaning >= 0 ? 0 : err_set(reterr, -EINVAL, "remove_files must be yes or no");
}

static int name_option(int rc, const char *name, struct err *reterr)
{
    if (rc < 0) {
        err_prefix(reterr, "%s", name);
    }
    return rc;
}

static int set_waves(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    if (s->waves.sizes.n > 0) {
        return err_set(
            reterr, -EINVAL, "waves is given twice; put all sizes on one line: 10%%, 50%%");
    }
    return name_option(wave_sizes_parse(v.text, &s->waves.sizes, reterr), "waves", reterr);
}

static int set_bake(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    return name_option(wave_bake_parse(v.text, &s->waves.bake_ms, reterr), "bake", reterr);
}

static int set_spread(struct site *s, struct ini_value v, int line _unused_, struct err *reterr)
{
    if (s->waves.spread[0] != '\0') {
        return err_set(reterr, -EINVAL, "spread is given twice; it takes a single label");
    }
    return name_option(wave_spread_parse(v.text, &s->waves, reterr), "spread", reterr);
}

static const struct site_option {
    const char *name;
    int (*set)(struct site *s, struct ini_value v, int line, struct err *reterr);
} options[] = {{"secret", add_mark}, {"first", set_first}, {"waves", set_waves}, {"bake", set_bake},
    {"spread", set_spread}, {"max_failures", set_max_failures}, {"large_files", set_large_files},
    {"stale_checkout", set_stale}, {"clusters", set_clusters}, {"remove_files", set_remove_files},
    {"unsigned", add_unsigned}, {"after_rollback", set_after_rollback}};

static int refuse_line(const struct ini *ini, bool is_pair, struct err *reterr)
{
    struct suggestion near = {0};

    if (is_pair && ini_name_is(ini, "gate")) {
        return err_set(reterr, -EINVAL, "a gate runs on your machine, so it is a flag: --gate");
    }
    for (size_t i = 0; i < ARRAY_SIZE(options) && is_pair; i++) {
        suggestion_offer(&near, ini->name, options[i].name);
    }
    if (near.best != NULL) {
        return err_set(
            reterr, -EINVAL, "unknown option '%s'; did you mean '%s'?", ini->name, near.best);
    }
    return err_set(reterr, -EINVAL,
        "this file has only lines such as: secret = /lb/certs/, first = staging, waves = 10%%, "
        "clusters = production, bake = 5m, spread = zone, max_failures = 1, large_files = yes, "
        "or unsigned = /lb/certs/; see decree help site.conf");
}

static int take_pair(struct site *s, struct ini *ini, bool is_pair, struct err *reterr)
{
    const struct site_option *option = NULL;
    struct ini_value v;
    int rc;

    for (size_t i = 0; i < ARRAY_SIZE(options) && is_pair; i++) {
        option = ini_name_is(ini, options[i].name) ? &options[i] : option;
    }
    if (option != NULL && ini_value(ini, &v, reterr) < 0) {
        return -EINVAL;
    }
    rc = option != NULL ? option->set(s, v, ini->line, reterr) : refuse_line(ini, is_pair, reterr);
    if (rc < 0) {
        err_locate(reterr, AT_LINE(SITE_CONF_FILE, ini->line));
    }
    return rc;
}

int site_conf_parse(struct site *s, struct bytes text, struct err *reterr)
{
    _cleanup_ini_ struct ini ini = {0};
    int rc = ini_init(&ini, SITE_CONF_FILE, text, reterr);

    while (rc == 0 && (rc = ini_next(&ini, reterr)) > INI_END) {
        rc = take_pair(s, &ini, rc == INI_PAIR, reterr);
    }
    return rc;
}

struct str_list site_conf_clusters(const char *directory)
{
    _cleanup_free_ char *path = xasprintf("%s/" SITE_CONF_FILE, directory);
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_err_ struct err e = {0};
    struct site s = {0};
    struct stat st;

    if (lstat(path, &st) < 0 || !S_ISREG(st.st_mode)) {
        return s.clusters;
    }
    if (file_read(path, SITE_BYTES_MAX, &text, &e) < 0 ||
        site_conf_parse(&s, strbuf_bytes(&text), &e) < 0) {
        str_list_deinit(&s.clusters);
        s.clusters = (struct str_list){0};
    }
    free(s.first);
    free(s.mark_lines);
    strbuf_deinit(&s.marks);
    strbuf_deinit(&s.unsigned_scopes);
    return s.clusters;
}
