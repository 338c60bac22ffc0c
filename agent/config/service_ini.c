/* Reads a service from an INI file: sections in brackets, "name = value" below them.
 *
 * ini_file.h has the syntax. A table lists all names, with the sections that know them.
 *
 * [template] is [service] and [file NAME] in one section, as release de43acf has it. It keeps the
 * defaults of that release: see begin_template. */
#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <string.h>

#include "argv.h"
#include "duration.h"
#include "ini_file.h"
#include "scope.h"
#include "service_impl.h"
#include "suggest.h"
#include "unit_job.h"

enum section { IN_NOTHING, IN_SERVICE, IN_FILE, IN_FILES, IN_TEMPLATE, SECTIONS };

static const char *const section_names[] = {
    "", "[service]", "[file NAME]", "[files NAME]", "[template]"};
_Static_assert(ARRAY_SIZE(section_names) == SECTIONS, "a name for each section");

enum { VERIFY_TIMEOUT_MS = 10 * 1000, SHRINK_MAX_PERCENT = 50, LABEL_MAX = 64 };

/* Waits until `shell` is known: it decides how to split the text. */
struct command_line {
    char *text; /* owned */
    int line;
};

/* A key of live, own or min_keys. */
struct mark {
    const char *scope, *name;
    int line;
};

struct parser;

/* A name and its sections. */
struct row {
    const char *name;
    int sections; /* bits */
    int (*set)(struct parser *p, const char *value);
    size_t offset; /* of its member in struct parser; some setters need none */
};

struct parser {
    struct service s; /* becomes the result */
    const char *path;
    const char *template_dir;
    struct err *reterr;
    int line; /* being read, from 1 */

    enum section section;
    int section_line;
    const struct row *row; /* whose value is being read */
    uint64_t seen;         /* bit i: row i of the table was given in this section */
    bool is_quoted;        /* the value */
    bool has_service;
    bool has_rollout;
    bool is_shell;
    struct command_line check, reload, verify;
    struct mark *marks; /* owned */
    size_t n_marks;

    struct service_file *file; /* of the section */
    char **keys;               /* owned, without prefix */
    size_t n_keys;
};

#define fail(p, fmt, ...)                                                                          \
    err_set((p)->reterr, -EINVAL, "%s:%d: " fmt, (p)->path, (p)->line, ##__VA_ARGS__)

/* ---- values of files ---- */

static int set_src(struct parser *p, const char *value)
{
    service_file_set_src(p->file, p->template_dir, value);
    return 0;
}

/* In the dest of a set, the last component holds {{.name}} once, and there are no other braces. */
static int check_braces(struct parser *p, const char *value)
{
    const char *braces = strstr(value, "{{"), *name = strrchr(value, '/');

    if (p->section == IN_FILE && braces != NULL) {
        return fail(p, "a dest with {{...}} stands for many files and belongs below [files NAME]");
    }
    if (p->section == IN_FILES &&
        (braces == NULL || braces < name ||
            strncmp(braces, SERVICE_SET_NAME, strlen(SERVICE_SET_NAME)) != 0 ||
            strstr(braces + 1, "{{") != NULL)) {
        return fail(p,
            "the dest of a set has " SERVICE_SET_NAME
            " once in its file name, as /etc/app/" SERVICE_SET_NAME ".conf; this is '%s'",
            value);
    }
    return 0;
}

static int set_dest(struct parser *p, const char *value)
{
    if (value[0] != '/' || service_file_set_dest(p->file, value) < 0) {
        return fail(p, "dest is the absolute path of a file; this is '%s'", value);
    }
    return check_braces(p, p->file->dest);
}

static int set_prefix(struct parser *p, const char *value)
{
    p->file->prefix = clean_key(value, strlen(value));
    return 0;
}

static int add_key(struct parser *p, char *key_consume)
{
    if (p->n_keys == SERVICE_KEYS_MAX) {
        free(key_consume);
        return fail(p, "more than %d keys", SERVICE_KEYS_MAX);
    }
    LIST_ADD(p->keys, p->n_keys) = key_consume;
    return 0;
}

/* "/a /b", "a b" and "/a; b" may be two keys. "/my app" is a key with a blank. */
static bool may_be_two_keys(const char *key, const char *end)
{
    for (const char *c = key; c < end; c++) {
        if ((isblank((unsigned char)*c) && (key[0] != '/' || c[1] == '/')) ||
            (*c == ';' && (c + 1 == end || strchr("/ \t", c[1]) != NULL))) {
            return true;
        }
    }
    return false;
}

static int add_minimum(struct parser *p, char *text_consume);

/* Gives each key between commas to `add`. */
static int split_keys(
    struct parser *p, const char *value, int (*add)(struct parser *p, char *key_consume))
{
    for (const char *end; *value != '\0'; value = end + (*end == ',')) {
        const char *last;

        end = value + strcspn(value, ",");
        value += strspn(value, " \t");
        for (last = end; last > value && isblank((unsigned char)last[-1]); last--) {}
        if (last <= value) {
            return fail(p, "an empty key between commas; the key / stands for all keys");
        }
        if (add != add_minimum && !p->is_quoted && may_be_two_keys(value, last)) {
            return fail(p,
                "'%.*s' may be one key or several; put commas between keys, or quotes "
                "around a key with a blank or a semicolon",
                (int)(last - value), value);
        }
        if (add(p, clean_key(value, (size_t)(last - value))) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

static int set_keys(struct parser *p, const char *value)
{
    return split_keys(p, value, add_key);
}

static int set_each(struct parser *p, const char *value)
{
    p->file->each = clean_key(value, strlen(value));
    return 0;
}

/* A whole number below 2^32 - 1, which chown takes for "leave as it is". */
static bool parse_id(const char *value, unsigned *ret)
{
    char *end;
    unsigned long n = strtoul(value, &end, 10);

    *ret = (unsigned)n;
    return isdigit((unsigned char)value[0]) && *end == '\0' && n < UINT32_MAX;
}

/* Sets owner or group. */
static int set_id(struct parser *p, const char *value)
{
    bool is_group = strcmp(p->row->name, "group") == 0;
    unsigned *id = is_group ? &p->file->attrs.gid : &p->file->attrs.uid;
    const struct passwd *pw;
    const struct group *gr;

    if (parse_id(value, id)) {
        return 0;
    }
    pw = is_group ? NULL : getpwnam(value);
    gr = is_group ? getgrnam(value) : NULL;
    if (pw == NULL && gr == NULL) {
        const char *what = is_group ? "group" : "user";

        return fail(p, "%s is the name of a %s or a number; there is no %s '%s'", p->row->name,
            what, what, value);
    }
    *id = is_group ? gr->gr_gid : pw->pw_uid;
    return 0;
}

static int set_mode(struct parser *p, const char *value)
{
    char *end;
    unsigned long mode = strtoul(value, &end, 8);

    if (!isdigit((unsigned char)value[0]) || *end != '\0' || mode > 07777) {
        return fail(p, "mode is octal, 0000 to 0777; this is '%s'", value);
    }
    if (mode > 0777) {
        return fail(p, "mode is octal, 0000 to 0777; a configuration file has no set-id bits");
    }
    p->file->attrs.mode = (mode_t)mode;
    return 0;
}

/* ---- values of the service ---- */

/* The member of the parser for the present row. */
#define MEMBER(p, type) ((type *)(void *)((char *)(p) + (p)->row->offset))

static int set_command(struct parser *p, const char *value)
{
    *MEMBER(p, struct command_line) =
        (struct command_line){.text = xstrdup(value), .line = p->line};
    return 0;
}

static int set_duration(struct parser *p, const char *value)
{
    const struct duration_rule rule = {.max_ms = 24 * 60 * 60 * 1000};
    _cleanup_err_ struct err e = {0};

    if (duration_parse(value, &rule, MEMBER(p, uint64_t), &e) < 0) {
        return fail(p, "%s: %s", p->row->name, e.text);
    }
    return 0;
}

/* 0 stands for "no limit", which only a reload may have. */
static int set_timeout(struct parser *p, const char *value)
{
    bool may_be_none = p->row->offset == offsetof(struct parser, s.reload.timeout_ms);

    if (may_be_none && strcasecmp(value, "none") == 0) {
        p->s.reload.timeout_ms = 0;
        return 0;
    }
    if (set_duration(p, value) < 0) {
        return -EINVAL;
    }
    return *MEMBER(p, uint64_t) > 0 ? 0 : fail(p, "%s is more than 0", p->row->name);
}

static int set_shrink_max(struct parser *p, const char *value)
{
    char *end;
    unsigned long percent = strtoul(value, &end, 10);

    if (!isdigit((unsigned char)value[0]) || strcmp(end, "%") != 0 || percent > 100) {
        return fail(p, "%s is a share from 0%% to 100%%; this is '%s'", p->row->name, value);
    }
    p->s.shrink_max_percent = (unsigned)percent;
    return 0;
}

static int set_rollout(struct parser *p, const char *value)
{
    char *end;
    unsigned long n = strtoul(value, &end, 10);
    bool is_percent = strcmp(end, "%") == 0;

    p->has_rollout = true;
    if (strcasecmp(value, "all") == 0 || strcasecmp(value, "canary") == 0) {
        p->s.rollout.mode = strcasecmp(value, "all") == 0 ? ROLLOUT_ALL : ROLLOUT_CANARY;
    } else if (isdigit((unsigned char)value[0]) && n > 0 &&
        (is_percent ? n <= 100 : *end == '\0' && n <= INT32_MAX)) {
        p->s.rollout =
            (struct rollout_policy){is_percent ? ROLLOUT_PERCENT : ROLLOUT_COUNT, (unsigned)n};
    } else {
        return fail(p,
            "rollout is canary, all, a number of hosts or a share such as 25%%; this is '%s'",
            value);
    }
    return 0;
}

static int set_order(struct parser *p, const char *value)
{
    for (const char *c = value; *c != '\0'; c++) {
        if ((!isalnum((unsigned char)*c) && strchr("-_.", *c) == NULL) || c - value >= LABEL_MAX) {
            return fail(p, "order is a label of up to %d letters, digits and -_. ; this is '%s'",
                LABEL_MAX, value);
        }
    }
    p->s.order = xstrdup(value);
    return 0;
}

/* The scope must lie within the keys of a file, which may come later. */
static char *note_scope(struct parser *p, const char *key)
{
    char *scope = xstrdup(key[0] != '\0' ? key : "/");

    LIST_ADD(p->marks, p->n_marks) = (struct mark){scope, p->row->name, p->line};
    return scope;
}

static int check_marks(struct parser *p)
{
    return p->n_marks <= SERVICE_KEYS_MAX
        ? 0
        : fail(p, "live, own and min_keys have more than %d keys together", SERVICE_KEYS_MAX);
}

static int add_scope(struct parser *p, char *key_consume)
{
    struct service_scopes *list = MEMBER(p, struct service_scopes);

    LIST_ADD(list->scopes, list->n) = note_scope(p, key_consume);
    free(key_consume);
    return check_marks(p);
}

static int set_scopes(struct parser *p, const char *value)
{
    return split_keys(p, value, add_scope);
}

static int add_minimum(struct parser *p, char *text_consume)
{
    _cleanup_free_ char *text = text_consume, *key = NULL;
    size_t len = strcspn(text, " \t");
    unsigned n;

    if (!parse_id(text + len + strspn(text + len, " \t"), &n)) {
        return fail(p, "min_keys is a key and a number, as in: min_keys = /lb/backends 2");
    }
    key = clean_key(text, len);
    LIST_ADD(p->s.minimums, p->s.n_minimums) = (struct service_minimum){note_scope(p, key), n};
    return check_marks(p);
}

static int set_minimums(struct parser *p, const char *value)
{
    return split_keys(p, value, add_minimum);
}

static int set_choice(struct parser *p, const char *value, const char *no, const char *yes)
{
    bool is_yes = strcasecmp(value, yes) == 0;

    if (!is_yes && strcasecmp(value, no) != 0) {
        return fail(p, "%s is %s or %s; this is '%s'", p->row->name, yes, no, value);
    }
    *MEMBER(p, bool) = is_yes;
    return 0;
}

static int set_yes(struct parser *p, const char *value)
{
    int meaning = ini_boolean(value);

    return set_choice(p, meaning < 0 ? value : meaning == 1 ? "yes" : "no", "no", "yes");
}

static int set_drift(struct parser *p, const char *value)
{
    return set_choice(p, value, "report", "repair");
}

/* ---- the table ---- */

enum {
    SERVICE = 1 << IN_SERVICE | 1 << IN_TEMPLATE,
    FILES = 1 << IN_FILES,
    ANY_FILE = 1 << IN_FILE | 1 << IN_TEMPLATE | FILES,
};

#define AT(member) offsetof(struct parser, member)

static const struct row rows[] = {
    {"check", SERVICE, set_command, AT(check)},
    {"reload", SERVICE, set_command, AT(reload)},
    {"verify", SERVICE, set_command, AT(verify)},
    {"check_timeout", SERVICE, set_timeout, AT(s.check.timeout_ms)},
    {"reload_timeout", SERVICE, set_timeout, AT(s.reload.timeout_ms)},
    {"verify_timeout", SERVICE, set_timeout, AT(s.verify.timeout_ms)},
    {"shell", SERVICE, set_yes, AT(is_shell)},
    {"quiet_min", SERVICE, set_duration, AT(s.quiet_min_ms)},
    {"quiet_max", SERVICE, set_duration, AT(s.quiet_max_ms)},
    {"shrink_max", SERVICE, set_shrink_max, 0},
    {"drift", SERVICE, set_drift, AT(s.repairs_drift)},
    {"report_output", SERVICE, set_yes, AT(s.reports_output)},
    {"rollout", SERVICE, set_rollout, 0},
    {"settle", SERVICE, set_duration, AT(s.settle_ms)},
    {"order", SERVICE, set_order, 0},
    {"live", SERVICE, set_scopes, AT(s.live)},
    {"own", SERVICE, set_scopes, AT(s.own)},
    {"min_keys", SERVICE, set_minimums, 0},
    {"src", ANY_FILE, set_src, 0},
    {"dest", ANY_FILE, set_dest, 0},
    {"each", FILES, set_each, 0},
    {"keys", ANY_FILE, set_keys, 0},
    {"prefix", ANY_FILE, set_prefix, 0},
    {"owner", ANY_FILE, set_id, 0},
    {"group", ANY_FILE, set_id, 0},
    {"mode", ANY_FILE, set_mode, 0},
};
_Static_assert(ARRAY_SIZE(rows) <= 64, "one bit of `seen` for each row");

static int fail_unknown(struct parser *p, const char *name)
{
    _cleanup_strbuf_ struct strbuf known = {0};
    struct suggestion near = {0};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        if ((rows[i].sections & 1 << p->section) != 0) {
            strbuf_printf(&known, "%s%s", known.len > 0 ? ", " : "", rows[i].name);
            suggestion_offer(&near, name, rows[i].name);
        } else if (strcmp(rows[i].name, name) == 0) {
            int first = __builtin_ctz((unsigned)rows[i].sections);

            return fail(p, "'%s' belongs below %s", name, section_names[first]);
        }
    }
    return fail(p, "unknown name '%s'%s%s%s %s knows %s", name,
        near.best != NULL ? ", did you mean '" : ";", near.best != NULL ? near.best : "",
        near.best != NULL ? "'?" : "", section_names[p->section], strbuf_cstr(&known));
}

static int take_value(struct parser *p, struct ini *ini)
{
    bool is_text = p->row->set == set_scopes ||
        (p->row->sections != SERVICE && p->row->set != set_mode && p->row->set != set_id);
    struct ini_value v = {0};

    if (p->row->set == set_command) {
        v.text = ini_command(ini);
    } else if (ini->raw[strspn(ini->raw, " \t")] == '[') {
        return fail(p, "remove the brackets around the value of '%s'", ini->name);
    } else if (ini_value(ini, &v, p->reterr) < 0 ||
        (is_text && ini_check_comment(ini, v, ';', p->reterr) < 0)) {
        return -EINVAL;
    }
    p->is_quoted = v.is_quoted;
    return v.text[0] != '\0' ? p->row->set(p, v.text) : fail(p, "'%s' has no value", ini->name);
}

static int take_pair(struct parser *p, struct ini *ini)
{
    const char *name = ini->name;
    size_t i = 0;

    if (p->section == IN_NOTHING) {
        return fail(p, "'%s' stands before the first section, [service]", name);
    }
    while (i < ARRAY_SIZE(rows) &&
        ((rows[i].sections & 1 << p->section) == 0 || !ini_name_is(ini, rows[i].name))) {
        i++;
    }
    if (i == ARRAY_SIZE(rows)) {
        return fail_unknown(p, name);
    }
    if ((p->seen & 1ull << i) != 0 && rows[i].set != set_keys && rows[i].set != set_scopes &&
        rows[i].set != set_minimums) {
        return fail(p, "'%s' is given a second time", name);
    }
    p->seen |= 1ull << i;
    p->row = &rows[i];
    return take_value(p, ini);
}

/* ---- sections ---- */

static int end_file(struct parser *p)
{
    struct service_file *f = p->file;
    _cleanup_free_ char *header = p->section == IN_TEMPLATE
        ? xstrdup("template")
        : xasprintf("%s %s", p->section == IN_FILES ? "files" : "file", f->name);

    p->line = p->section_line;
    if (f->src == NULL || f->dest == NULL || (p->section == IN_FILES && f->each == NULL)) {
        return fail(p, "the section [%s] has no '%s'", header,
            f->src == NULL        ? "src"
                : f->dest == NULL ? "dest"
                                  : "each");
    }
    if (p->n_keys == 0 && f->prefix == NULL && f->each == NULL) {
        return fail(p,
            "the section [%s] has neither 'keys' nor 'prefix': name the keys that "
            "the template may read",
            header);
    }
    if (f->prefix == NULL) {
        f->prefix = xstrdup("");
    }
    if (f->each != NULL) { /* the template reads at least the key of its file */
        char *each = TAKE_PTR(f->each);

        f->each = xasprintf("%s%s", f->prefix, each);
        if (add_key(p, each) < 0) {
            return -EINVAL;
        }
    }
    if (p->n_keys == 0) {
        (void)add_key(p, xstrdup(""));
    }
    for (size_t i = 0; i < p->n_keys; i++) {
        LIST_ADD(p->s.named.scopes, p->s.named.n) = xasprintf("%s%s", f->prefix, p->keys[i]);
    }
    service_file_set_keys(f, TAKE_PTR(p->keys), p->n_keys);
    p->n_keys = 0;
    return 0;
}

static int end_section(struct parser *p)
{
    int line = p->line, rc = p->section >= IN_FILE ? end_file(p) : 0;

    if (rc == 0) {
        p->line = line;
    }
    return rc;
}

static int fail_section(struct parser *p, const char *header)
{
    if (strcmp(header, "file") == 0 || strcmp(header, "files") == 0) {
        return fail(p, "the section needs a name of its own, as [%s main]", header);
    }
    return fail(
        p, "unknown section [%s]; there are [service], [file NAME] and [files NAME]", header);
}

/* Its commands all know {{.dest}}, and have a time limit. It has no
 * rollout and no guard against shrinking, unless it asks for them. */
static int begin_template(struct parser *p, const char *header)
{
    if (strcmp(header, "template") != 0 ||
        (p->section != IN_NOTHING && p->section != IN_TEMPLATE)) {
        return fail(p,
            "[template] is a whole service with one file, and stands alone; "
            "for more, write [service] and [file NAME] instead");
    }
    if (p->section == IN_NOTHING) {
        p->section = IN_TEMPLATE;
        p->section_line = p->line;
        p->file = service_add_file(&p->s, p->s.name);
        p->s.reload.timeout_ms = p->s.verify.timeout_ms = COMMAND_TIMEOUT_MS;
        p->s.shrink_max_percent = 100;
        p->has_rollout = true;
    }
    return 0;
}

static int begin_section(struct parser *p, const char *header)
{
    const char *name = header + strcspn(header, " \t");
    size_t len = (size_t)(name - header);

    if (p->section == IN_TEMPLATE || strcmp(header, "template") == 0) {
        return begin_template(p, header);
    }
    if (end_section(p) < 0) {
        return -EINVAL;
    }
    name += strspn(name, " \t");
    p->section = strcmp(header, "service") == 0         ? IN_SERVICE
        : name[0] == '\0'                               ? IN_NOTHING
        : len == 4 && memcmp(header, "file", len) == 0  ? IN_FILE
        : len == 5 && memcmp(header, "files", len) == 0 ? IN_FILES
                                                        : IN_NOTHING;
    if (p->section == IN_NOTHING) {
        return fail_section(p, header);
    }
    p->section_line = p->line;
    p->seen = 0;
    if (p->section == IN_SERVICE) {
        bool is_second = p->has_service;

        p->has_service = true;
        return is_second ? fail(p, "there is a second section [service]") : 0;
    }
    if (p->s.n_files == SERVICE_FILES_MAX) {
        return fail(p, "more than %d files of one service", SERVICE_FILES_MAX);
    }
    for (size_t i = 0; i < p->s.n_files; i++) {
        if (strcmp(p->s.files[i].name, name) == 0) {
            return fail(p, "two sections have the name '%s'; choose another for one of them", name);
        }
    }
    p->file = service_add_file(&p->s, name);
    return 0;
}

static int read_lines(struct parser *p, struct bytes text)
{
    _cleanup_ini_ struct ini ini;
    int rc = ini_init(&ini, p->path, text, p->reterr);

    while (rc == 0 && (rc = ini_next(&ini, p->reterr)) > 0) {
        p->line = ini.line;
        rc = rc == INI_SECTION ? begin_section(p, ini.name) : take_pair(p, &ini);
    }
    return rc < 0 ? rc : end_section(p);
}

/* ---- the whole ---- */

/* After the swap the new file is at dest, so {{.src}} means dest too. */
static int expand_dest(struct parser *p, struct command *c)
{
    for (char **word = c->argv; *word != NULL; word++) {
        _cleanup_strbuf_ struct strbuf out = {0};
        _cleanup_err_ struct err e = {0};

        if (command_expand(*word, p->file->dest, p->file->dest, &out, &e) < 0) {
            return fail(p, "%s", e.text);
        }
        free(*word);
        *word = strbuf_take_cstr(&out);
    }
    return 0;
}

/* Tells "nginx -s reload" and "/bin/kill 1" from "/opt/my app/reload", which may not exist yet. */
static bool is_quoted_whole(const char *command)
{
    size_t len = strlen(command);
    _cleanup_free_ char *inner = NULL, *first = NULL;
    struct stat st;

    if (strchr("\"'", command[0]) == NULL || strchr(command + 1, command[0]) != command + len - 1) {
        return false;
    }
    inner = xstrndup(command + 1, len - 2);
    first = xstrndup(inner, strcspn(inner, " \t"));
    return strcmp(first, inner) != 0 && access(inner, X_OK) < 0 &&
        (strpbrk(first, "/$`") == NULL || strstr(inner, " -") != NULL ||
            strstr(inner, " /") != NULL || (stat(first, &st) == 0 && S_ISREG(st.st_mode)));
}

static int split(struct parser *p, const struct command_line *from, struct command *to)
{
    _cleanup_err_ struct err e = {0};

    if (from->text == NULL) {
        return 0;
    }
    p->line = from->line;
    if (is_quoted_whole(from->text)) {
        return fail(p, "quotes make the whole command the name of a program; remove the quotes");
    }
    if (p->is_shell && !unit_job_is_named(from->text)) {
        command_set_shell(to, from->text);
    } else if (argv_split(from->text, &to->argv, &e) < 0) {
        return fail(p, "the command cannot be split into words: %s", e.text);
    }
    if (!unit_job_is_named(to->argv[0])) {
        return p->section == IN_TEMPLATE && to != &p->s.check ? expand_dest(p, to) : 0;
    }
    if (unit_job_check(to->argv, &e) < 0) {
        return fail(p, "%s", e.text);
    }
    return to == (unit_job_only_asks(to->argv) ? &p->s.verify : &p->s.reload)
        ? 0
        : fail(p, "%s belongs to %s", to->argv[0],
              unit_job_only_asks(to->argv) ? "verify" : "reload");
}

/* A check with {{.src}} tests a single file. With several files, it could not say which. */
static int place_check(struct parser *p)
{
    struct service *s = &p->s;
    _cleanup_err_ struct err e = {0};

    if (p->check.text == NULL || strstr(p->check.text, "{{") == NULL) {
        return 0;
    }
    p->line = p->check.line;
    if (command_try_expansion(&s->check, &e) < 0) {
        return fail(p, "%s", e.text);
    }
    if (s->n_files > 1 || s->files[0].each != NULL) {
        return fail(p,
            "{{.src}} stands for a single file, but this service has several; the check "
            "sees all new files in their places: write the path of dest");
    }
    s->files[0].check = s->check;
    s->check = (struct command){.timeout_ms = s->check.timeout_ms};
    return 0;
}

/* Whether the files see a key of the scope. */
static bool overlaps(const struct service *s, const char *scope)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        if (scope_covers(bytes_str(scope), bytes_str(s->scopes[i]))) {
            return true;
        }
    }
    return scopes_cover(s->scopes, s->n_scopes, bytes_str(scope));
}

static int complete_marks(struct parser *p)
{
    struct service *s = &p->s;

    for (size_t i = 0; i < p->n_marks; i++) {
        if (!overlaps(s, p->marks[i].scope)) {
            p->line = p->marks[i].line;
            return fail(p,
                "%s names %s, which no file has in its keys; write the full key, with its prefix",
                p->marks[i].name, p->marks[i].scope);
        }
    }
    for (size_t i = 0; i < s->live.n; i++) {
        size_t k = 0;

        while (k < s->n_minimums && strcmp(s->minimums[k].scope, s->live.scopes[i]) != 0) {
            k++;
        }
        if (k == s->n_minimums) {
            LIST_ADD(s->minimums, s->n_minimums) =
                (struct service_minimum){xstrdup(s->live.scopes[i]), 1};
        }
    }
    s->live.n = s->live.n > 0 ? scopes_reduce(s->live.scopes, s->live.n) : 0;
    return 0;
}

static int complete(struct parser *p)
{
    struct service *s = &p->s;

    if (s->n_files == 0) {
        p->line = MAX(p->line, 1);
        return fail(p, "there is no section [file NAME]; a service has at least one file");
    }
    if (s->quiet_max_ms == UINT64_MAX) { /* not given */
        s->quiet_max_ms = 4 * s->quiet_min_ms;
    } else if (s->quiet_max_ms < s->quiet_min_ms) {
        return fail(p, "quiet_max is shorter than quiet_min");
    }
    if (split(p, &p->check, &s->check) < 0 || split(p, &p->reload, &s->reload) < 0 ||
        split(p, &p->verify, &s->verify) < 0) {
        return -EINVAL;
    }
    if (s->verify.argv == NULL && s->reload.argv != NULL && unit_job_is_named(s->reload.argv[0])) {
        s->verify.argv = unit_job_verification(s->reload.argv);
    }
    if (!p->has_rollout && s->reload.argv != NULL) {
        s->rollout.mode = ROLLOUT_CANARY;
    }
    if (s->rollout.mode != ROLLOUT_ALL && !service_has_hooks(s)) {
        return fail(p, "a rollout needs reload or verify, by which a host judges a change");
    }
    if (s->rollout.mode == ROLLOUT_ALL && (s->settle_ms != 0 || s->order != NULL)) {
        return fail(p, "settle and order need a rollout, such as rollout = canary");
    }
    service_set_scopes(s);
    return complete_marks(p) < 0 ? -EINVAL : place_check(p);
}

int service_parse_ini(const char *name, const char *path, struct bytes text,
    const char *template_dir, struct service **ret, struct err *reterr)
{
    struct service *s = service_new(name, text);
    struct parser p = {.s = *s, .path = path, .template_dir = template_dir, .reterr = reterr};
    int rc;

    p.s.verify.timeout_ms = VERIFY_TIMEOUT_MS;
    p.s.shrink_max_percent = SHRINK_MAX_PERCENT;
    p.s.quiet_max_ms = UINT64_MAX;
    rc = read_lines(&p, text);
    if (rc == 0) {
        rc = complete(&p);
    }
    texts_free(p.keys, p.n_keys);
    free(p.marks);
    free(p.check.text);
    free(p.reload.text);
    free(p.verify.text);
    *s = p.s;
    *ret = rc == 0 ? s : service_free(s);
    return rc;
}
