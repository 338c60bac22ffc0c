/* A site lives in a repository, beside files that are not Decree's. The table below tells them
 * apart, and refuses names that were probably meant for Decree: a misspelt file of values would
 * delete keys. Strangers may commit to the repository, so no link is followed. */
#include <errno.h>
#include <fnmatch.h>
#include <fts.h>

#include "escape.h"
#include "file.h"
#include "leftovers.h"
#include "site.h"

enum use { USE_IGNORE, USE_MENTION, USE_TAKE, USE_REFUSE };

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
    {SITE_CONF_FILE, USE_TAKE, NULL},
    {SITE_VALUES_FILE, USE_TAKE, NULL},
    {"hosts/*/*", USE_REFUSE, "the values of a host are in hosts/NAME.yaml"},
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
    {"*/*", USE_MENTION, NULL},
    {"*.y*ml", USE_MENTION, NULL},
    {"*", USE_IGNORE, NULL},
};

enum { MENTIONS_MAX = 10 };

struct reading {
    struct site *site;
    size_t top_len; /* of the directory's path, with a slash */
    uint64_t bytes;
    unsigned mentions;
};

static const struct rule *rule_of(const char *path)
{
    const struct rule *r = rules;

    while (r < &rules[ARRAY_SIZE(rules) - 1] &&
        fnmatch(r->pattern, path,
            FNM_PATHNAME | FNM_LEADING_DIR | (r->use == USE_REFUSE ? FNM_CASEFOLD : 0)) != 0) {
        r++;
    }
    return r;
}

/* A link to a directory, or a directory that cannot be read, may hide a whole group. */
static bool hides_files(const FTSENT *e)
{
    struct stat st;

    return e->fts_level <= 2 && (e->fts_level == 0 || e->fts_name[0] != '.') &&
        e->fts_info != FTS_F && (stat(e->fts_path, &st) < 0 || S_ISDIR(st.st_mode));
}

static int read_file(struct reading *r, const FTSENT *e, const char *path, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    const struct rule *rule = rule_of(path);

    if (leftover_by_name(path) || leftover_by_ending(path)) {
        return 0;
    }
    if (rule->use == USE_REFUSE) {
        return err_set(reterr, -EINVAL, "%s: %s", e->fts_path, rule->remedy);
    }
    if (rule->use != USE_TAKE && !hides_files(e)) {
        if (rule->use == USE_MENTION && r->mentions++ < MENTIONS_MAX) {
            text_printf(stderr, "decree: %s is no part of the site\n", e->fts_path);
        }
        return 0;
    }
    if (e->fts_info != FTS_F) {
        return err_set(reterr, -EINVAL, "%s: %s", e->fts_path,
            e->fts_errno != 0 ? strerror(e->fts_errno)
                              : "a link or a special file is not read; put a copy there");
    }
    r->bytes += (uint64_t)e->fts_statp->st_size + strlen(path);
    if (r->bytes > SITE_BYTES_MAX) {
        return err_set(reterr, -EINVAL,
            "%s: a site has at most %d MiB; store large values with decree import", e->fts_path,
            SITE_BYTES_MAX >> 20);
    }
    if (file_read(e->fts_path, SITE_BYTES_MAX, &text, reterr) < 0) {
        return -EINVAL;
    }
    tree_add(
        &r->site->files, (struct tree_entry){.key = bytes_str(path), .value = strbuf_bytes(&text)});
    return 0;
}

int site_read_directory(struct site *s, const char *path, struct err *reterr)
{
    _cleanup_free_ char *top =
        xasprintf("%s%s", path, path[0] == '\0' || path[strlen(path) - 1] == '/' ? "" : "/");
    struct reading r = {.site = s, .top_len = strlen(top)};
    FTS *walk = access(top, R_OK) == 0
        ? fts_open((char *[]){top, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL)
        : NULL;
    int rc = 0;

    if (walk == NULL) {
        return err_set(reterr, -EINVAL, "cannot read the directory %s: %s", path, strerror(errno));
    }
    for (FTSENT *e; rc == 0 && (e = fts_read(walk)) != NULL;) {
        if (e->fts_info != FTS_D && e->fts_info != FTS_DP) {
            rc = read_file(&r, e, e->fts_path + r.top_len, reterr);
        } else if (e->fts_level > 0 && e->fts_level <= 2 && e->fts_name[0] == '.') {
            (void)fts_set(walk, e, FTS_SKIP);
        }
    }
    (void)fts_close(walk);
    return rc != 0 || s->files.n > 0
        ? rc
        : err_set(reterr, -EINVAL,
              "%s is no site: it has neither GROUP/conf.d/NAME.conf nor " SITE_VALUES_FILE
              "; see decree apply --help",
              path);
}
