/* The names of a service file. A table lists each name with the sections that know it, and with the
 * function that checks and takes its value. */
#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "drain_rule.h"
#include "duration.h"
#include "haproxy_update.h"
#include "page_urls.h"
#include "replace.h"
#include "service_ini.h"
#include "service_job.h"
#include "suggest.h"

static const char *const section_names[] = {"", "[service]", "[file NAME]", "[files NAME]",
    "[tree NAME]", "[unit NAME]", "[job NAME]", "[template]"};
static_assert(ARRAY_SIZE(section_names) == SECTIONS, "a name for each section");

enum { LABEL_MAX = 64 };

/* ---- values of files ---- */

static int set_prefix(struct parser *p, const char *value)
{
    p->file->prefix = clean_key(value, strlen(value));
    return 0;
}

int service_ini_add_key(struct parser *p, char *key_consume)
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
        if (!p->is_quoted && last - value >= 2 && memcmp(last - 2, "/*", 2) == 0) {
            return fail(
                p, "a key stands for all keys below it, and is not a pattern; remove the star");
        }
        if (add(p, clean_key(value, (size_t)(last - value))) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

static int set_keys(struct parser *p, const char *value)
{
    if (p->section == IN_SERVICE) {
        p->hook.line = p->line;
    }
    return split_keys(p, value, service_ini_add_key);
}

static int set_each(struct parser *p, const char *value)
{
    p->file->each = clean_key(value, strlen(value));
    return 0;
}

static int set_name(struct parser *p, const char *value)
{
    if (strstr(value, "{{") != NULL) {
        return fail(p, "name must be a field of the entries, without braces, as in: name = login");
    }
    p->file->name_field = xstrdup(value + (value[0] == '.'));
    return 0;
}

static int set_when(struct parser *p, const char *value)
{
    const bool is_of_file = p->section != IN_SERVICE && p->section != IN_TEMPLATE;
    char **when = is_of_file ? &p->file->when : &p->s.when;
    bool is_own;

    if (value[0] == '.' && p->section == IN_FILES) {
        return service_ini_set_filter(p, value);
    }
    if (value[0] != '/' || value[1] == '\0' ||
        (!p->is_quoted && strpbrk(value, " \t,=|&") != NULL)) {
        return fail(p,
            "when must be a single key, as in: when = /mail/relay. For any other condition, name a "
            "value with !template; this is '%s'",
            value);
    }
    *when = clean_key(value, strlen(value));
    if (is_of_file) {
        return 0;
    }
    is_own = service_ini_fill_host(p, when);
    return service_ini_name_key(p, *when, is_own);
}

/* ---- values of the service ---- */

/* The member of the parser for the present row. */
#define MEMBER(p, type) ((type *)(void *)((char *)(p) + (p)->row->offset))

/* Local files have always passed braces in reload and verify on to the program. */
static int set_command(struct parser *p, const char *value)
{
    const bool is_of_file = p->section != IN_SERVICE && p->section != IN_TEMPLATE;
    struct command_line *c =
        is_of_file ? &LIST_ADD(p->own_reloads, p->n_own_reloads) : MEMBER(p, struct command_line);
    _cleanup_free_ char *text = text_replace(value, "{{ stamp }}", SERVICE_STAMP);

    value = c == &p->verify ? text : value;
    *c = (struct command_line){.line = p->line, .file = p->s.n_files - 1};
    if (page_urls_are_meant(value) && page_urls_compute_key(value)) {
        return fail(p,
            "verify: the key of a value takes no braces; give each host its own value of the same "
            "key");
    }
    if (p->s.group == NULL && c != &p->check && !page_urls_are_meant(value)) {
        c->text = xstrdup(value);
    } else if (service_ini_mark_host(p, value, &c->text) < 0) {
        return -EINVAL;
    } else {
        (void)service_ini_fill_host(p, &c->text);
    }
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

static int set_settle(struct parser *p, const char *value)
{
    int rc = set_duration(p, value);

    p->s.delays.second_verify_ms = MIN(p->s.delays.second_verify_ms, p->s.delays.settle_ms);
    return rc;
}

static int set_drain(struct parser *p, const char *value)
{
    constexpr int DRAIN_MAX_MINUTES = DRAIN_MAX_MS / (60 * 1000);

    if (set_duration(p, value) < 0) {
        return -EINVAL;
    }
    p->drain_line = p->line;
    return p->s.announce.drain_ms <= DRAIN_MAX_MS
        ? 0
        : fail(p, "drain is at most %d minutes", DRAIN_MAX_MINUTES);
}

static int set_interval(struct parser *p, const char *value)
{
    if (strcasecmp(value, "none") == 0 || ini_boolean(value) == 0) {
        *MEMBER(p, uint64_t) = 0;
        return 0;
    }
    return set_duration(p, value);
}

static int set_shrink_max(struct parser *p, const char *value)
{
    char *end;
    unsigned long percent = strtoul(value, &end, 10);

    if (!isdigit((unsigned char)value[0]) || strcmp(end, "%") != 0 || percent > 100) {
        return fail(p, "%s must be a share from 0%% to 100%%; this is '%s'", p->row->name, value);
    }
    p->s.shrink_max_percent = (unsigned)percent;
    p->has_shrink_max = true;
    return 0;
}

bool rollout_policy_parse(const char *value, struct rollout_policy *ret)
{
    char *end;
    unsigned long n = strtoul(value, &end, 10);
    bool is_percent = strcmp(end, "%") == 0;

    if (strcasecmp(value, "all") == 0 || strcasecmp(value, "canary") == 0) {
        ret->mode = strcasecmp(value, "all") == 0 ? ROLLOUT_ALL : ROLLOUT_CANARY;
    } else if (isdigit((unsigned char)value[0]) && n > 0 &&
        (is_percent ? n <= 100 : *end == '\0' && n <= INT32_MAX)) {
        *ret = (struct rollout_policy){
            .mode = is_percent ? ROLLOUT_PERCENT : ROLLOUT_COUNT, .width = (unsigned)n};
    } else {
        return false;
    }
    return true;
}

static int set_rollout(struct parser *p, const char *value)
{
    p->has_rollout = true;
    if (!rollout_policy_parse(value, &p->s.rollout)) {
        return fail(p,
            "rollout must be canary, all, a number of hosts or a share such as 25%%; this is '%s'",
            value);
    }
    return 0;
}

static int set_order(struct parser *p, const char *value)
{
    for (const char *c = value; *c != '\0'; c++) {
        if ((!isalnum((unsigned char)*c) && strchr("-_.", *c) == NULL) || c - value >= LABEL_MAX) {
            return fail(p,
                "order must be a label of up to %d letters, digits and -_. ; this is '%s'",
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

    (void)service_ini_fill_host(p, &scope);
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

    if (!service_parse_id(text + len + strspn(text + len, " \t"), &n)) {
        return fail(p, "min_keys must be a key and a number, as in: min_keys = /lb/backends 2");
    }
    key = clean_key(text, len);
    LIST_ADD(p->s.minimums, p->s.n_minimums) = (struct service_minimum){note_scope(p, key), n};
    return check_marks(p);
}

static int set_minimums(struct parser *p, const char *value)
{
    return split_keys(p, value, add_minimum);
}

static int set_choice(
    struct parser *p, const char *value, const char *no, const char *yes, bool *ret)
{
    bool is_yes = strcasecmp(value, yes) == 0;

    if (!is_yes && strcasecmp(value, no) != 0) {
        return fail(p, "%s must be %s or %s; this is '%s'", p->row->name, yes, no, value);
    }
    *ret = is_yes;
    return 0;
}

static int take_yes(struct parser *p, const char *value, bool *ret)
{
    int meaning = ini_boolean(value);

    return set_choice(p, meaning < 0 ? value : meaning == 1 ? "yes" : "no", "no", "yes", ret);
}

static int set_yes(struct parser *p, const char *value)
{
    return take_yes(p, value, MEMBER(p, bool));
}

static int set_mkdir(struct parser *p, const char *value)
{
    return take_yes(p, value, &p->file->makes_dir);
}

static int set_on_error(struct parser *p, const char *value)
{
    return set_choice(p, value, "stop", "skip", &p->file->skips_failed);
}

static int set_dialect(struct parser *p, const char *value)
{
    bool is_consul = false;
    int rc = set_choice(p, value, "decree", "consul-template", &is_consul);

    p->file->dialect = is_consul ? TEMPLATE_CONSUL : TEMPLATE_DECREE;
    return rc;
}

static int set_delimiters(struct parser *p, const char *value)
{
    size_t len = strcspn(value, " \t");
    const char *right = value + len + strspn(value + len, " \t");

    if (len == 0 || right[0] == '\0' || strpbrk(right, " \t") != NULL) {
        return fail(p, "delimiters are two words, as in: delimiters = [[ ]]");
    }
    p->file->left_delimiter = xstrndup(value, len);
    p->file->right_delimiter = xstrdup(right);
    return 0;
}

static int set_trim_blocks(struct parser *p, const char *value)
{
    return take_yes(p, value, &p->file->trims_blocks);
}

static int set_instances_min(struct parser *p, const char *value)
{
    const size_t len = strcspn(value, " %");
    const bool is_share = strcmp(value + len + strspn(value + len, " "), "%") == 0;
    _cleanup_free_ char *digits = is_share ? xstrndup(value, len) : xstrdup(value);
    unsigned n;

    if (!service_parse_id(digits, &n) || n > (is_share ? 100U : INT32_MAX)) {
        return fail(
            p, "min_instances must be a number, or a share from 0%% to 100%%; this is '%s'", value);
    }
    p->s.min_instances.count = is_share ? 0 : (int)n;
    p->s.min_instances.percent = is_share ? n : 0;
    return 0;
}

static int set_health(struct parser *p, const char *value)
{
    p->health_line = p->line;
    p->s.health = xstrdup(value);
    (void)service_ini_fill_host(p, &p->s.health);
    return 0;
}

static int set_pidfile(struct parser *p, const char *value)
{
    if (value[0] != '/') {
        return fail(
            p, "pidfile must be an absolute path, such as /run/nginx.pid; this is '%s'", value);
    }
    p->proxy_line = p->line;
    p->s.proxy.pidfile = xstrdup(value);
    (void)service_ini_fill_host(p, &p->s.proxy.pidfile);
    return 0;
}

static int set_update(struct parser *p, const char *value)
{
    const size_t len = strlen(HAPROXY_UPDATE_PREFIX);

    if (strncasecmp(value, HAPROXY_UPDATE_PREFIX, len) != 0 || value[len] != '/') {
        return fail(p,
            "update names HAProxy's stats socket, as in: update = " HAPROXY_UPDATE_PREFIX
            "/run/haproxy/admin.sock; this is '%s'",
            value);
    }
    p->proxy_line = p->line;
    p->s.proxy.socket = xstrdup(value + len);
    (void)service_ini_fill_host(p, &p->s.proxy.socket);
    if (strlen(p->s.proxy.socket) > HAPROXY_SOCKET_PATH_MAX) {
        return fail(p, "the path of a socket may have at most %d bytes", HAPROXY_SOCKET_PATH_MAX);
    }
    return 0;
}

static int set_drift(struct parser *p, const char *value)
{
    return set_choice(p, value, "report", "repair", MEMBER(p, bool));
}

/* The offset of these rows is the field. */
static int set_announce(struct parser *p, const char *value)
{
    _cleanup_err_ struct err e = {0};

    if (announce_spec_set(&p->s.announce, (enum announce_field)p->row->offset, value, &e) < 0) {
        return fail(p, "%s: %s", p->row->name, e.text);
    }
    return 0;
}

/* ---- the table ---- */

enum {
    SERVICE = 1 << IN_SERVICE | 1 << IN_TEMPLATE,
    FILES = 1 << IN_FILES,
    PLAIN = 1 << IN_FILE | FILES,
    ANY_FILE = PLAIN | 1 << IN_TEMPLATE,
    UNIT = 1 << IN_UNIT,
    TREE = 1 << IN_TREE,
    JOB = 1 << IN_JOB,
};

#define AT(member) offsetof(struct parser, member)

static const struct row rows[] = {
    {"check", SERVICE, set_command, AT(check)},
    {"reload", SERVICE, set_command, AT(reload)},
    {"verify", SERVICE, set_command, AT(verify)},
    {"restart", SERVICE, set_command, AT(restart)},
    {"setup", SERVICE, service_ini_set_setup, 0},
    {"pidfile", SERVICE, set_pidfile, 0},
    {"update", SERVICE, set_update, 0},
    {"check_timeout", SERVICE, set_timeout, AT(s.check.timeout_ms)},
    {"reload_timeout", SERVICE, set_timeout, AT(s.reload.timeout_ms)},
    {"verify_timeout", SERVICE, set_timeout, AT(s.verify.timeout_ms)},
    {"verify_interval", SERVICE, set_interval, AT(s.delays.verify_interval_ms)},
    {"shell", SERVICE, set_yes, AT(is_shell)},
    {"quiet_min", SERVICE, set_duration, AT(s.delays.quiet_min_ms)},
    {"quiet_max", SERVICE, set_duration, AT(s.delays.quiet_max_ms)},
    {"shrink_max", SERVICE, set_shrink_max, 0},
    {"drift", SERVICE, set_drift, AT(s.repairs_drift)},
    {"report_output", SERVICE, set_yes, AT(s.reports_output)},
    {"rollout", SERVICE, set_rollout, 0},
    {"settle", SERVICE, set_settle, AT(s.delays.settle_ms)},
    {"order", SERVICE, set_order, 0},
    {"live", SERVICE, set_scopes, AT(s.live)},
    {"own", SERVICE, set_scopes, AT(s.own)},
    {"min_keys", SERVICE, set_minimums, 0},
    {"min_instances", SERVICE, set_instances_min, 0},
    {"announce", SERVICE, set_announce, ANNOUNCE_SERVICE},
    {"announce_port", SERVICE, set_announce, ANNOUNCE_PORT},
    {"announce_address", SERVICE, set_announce, ANNOUNCE_ADDRESS},
    {"announce_tags", SERVICE, set_announce, ANNOUNCE_TAGS},
    {"announce_check", SERVICE, set_announce, ANNOUNCE_CHECK},
    {"announce_interval", SERVICE, set_announce, ANNOUNCE_INTERVAL},
    {"drain", SERVICE, set_drain, AT(s.announce.drain_ms)},
    {"health", SERVICE, set_health, 0},
    {"src", ANY_FILE | TREE | UNIT, service_ini_set_src, 0},
    {"copy", PLAIN | UNIT, service_ini_set_copy, 0},
    {"link", PLAIN, service_ini_set_link, 0},
    {"absent", PLAIN, service_ini_set_absent, 0},
    {"dest", ANY_FILE | TREE, service_ini_set_dest, 0},
    {"instances", UNIT, service_ini_set_instances, 0},
    {"each", FILES, set_each, 0},
    {"name", FILES, set_name, 0},
    {"keys", ANY_FILE | UNIT, set_keys, 0},
    {"keys", 1 << IN_SERVICE | TREE | JOB, set_keys, 0},
    {"prefix", ANY_FILE | UNIT, set_prefix, 0},
    {"owner", ANY_FILE | TREE, service_ini_set_id, ID_OWNER},
    {"group", ANY_FILE | TREE, service_ini_set_id, ID_GROUP},
    {"mode", ANY_FILE | TREE | UNIT, service_ini_set_mode, false},
    {"dir_owner", ANY_FILE | TREE, service_ini_set_id, ID_DIR_OWNER},
    {"dir_group", ANY_FILE | TREE, service_ini_set_id, ID_DIR_GROUP},
    {"dir_mode", ANY_FILE | TREE, service_ini_set_mode, true},
    {"reload", PLAIN | TREE, set_command, 0},
    {"mkdir", ANY_FILE, set_mkdir, 0},
    {"dialect", ANY_FILE | UNIT, set_dialect, 0},
    {"delimiters", ANY_FILE | UNIT, set_delimiters, 0},
    {"trim_blocks", ANY_FILE | UNIT, set_trim_blocks, 0},
    {"on_error", FILES, set_on_error, 0},
    {"when", SERVICE | PLAIN | TREE | JOB | UNIT, set_when, 0},
    {"only_on", SERVICE | PLAIN | TREE | JOB | UNIT, service_ini_set_only_on, 0},
    {"on", JOB, service_ini_set_on, 0},
    {"run", JOB, service_ini_set_run, 0},
    {"user", JOB, service_ini_set_user, 0},
    {"timeout", JOB, service_ini_set_job_timeout, 0},
    {"shell", JOB, service_ini_set_job_shell, 0},
    {"retries", JOB, service_ini_set_retries, 0},
    {"ttl", JOB, service_ini_set_job_ttl, 0},
    {"hosts", JOB, service_ini_set_hosts, 0},
    {"dir", JOB, service_ini_set_dir, 0},
    {"env", JOB, service_ini_set_env, 0},
};
static_assert(ARRAY_SIZE(rows) <= ROWS_MAX, "`seen` has room for each row");

static int fail_unknown(struct parser *p, const char *name)
{
    _cleanup_strbuf_ struct strbuf known = {0};
    struct suggestion near = {0};

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        if ((rows[i].sections & 1 << p->section) != 0) {
            strbuf_printf(&known, "%s%s", known.len > 0 ? ", " : "", rows[i].name);
            suggestion_offer(&near, name, rows[i].name);
        } else if (strcmp(rows[i].name, name) == 0 && rows[i].sections != JOB) {
            int first = __builtin_ctz((unsigned)rows[i].sections);

            return fail(p, "'%s' belongs below %s", name, section_names[first]);
        }
    }
    return fail(p, "unknown name '%s'%s%s%s %s knows %s", name,
        near.best != NULL ? ", did you mean '" : ";", near.best != NULL ? near.best : "",
        near.best != NULL ? "'?" : "", section_names[p->section], strbuf_cstr(&known));
}

/* A key or a path, which may have the host's name. */
static bool takes_text(const struct row *row)
{
    static int (*const setters[])(struct parser *p, const char *value) = {set_scopes, set_keys,
        service_ini_set_src, service_ini_set_copy, service_ini_set_link, service_ini_set_dest,
        set_each, set_prefix, set_when, set_health, set_pidfile, set_update,
        service_ini_set_instances};

    for (size_t i = 0; i < ARRAY_SIZE(setters); i++) {
        if (row->set == setters[i]) {
            return true;
        }
    }
    return false;
}

static bool takes_words(const struct row *row)
{
    return row->set == set_command || row->set == service_ini_set_run ||
        row->set == service_ini_set_env || row->set == service_ini_set_setup;
}

static bool may_repeat(const struct row *row)
{
    const bool lists_keys = row->set == set_keys || row->set == set_scopes;
    const bool adds_up = row->set == service_ini_set_env || row->set == service_ini_set_setup;

    return lists_keys || adds_up || row->set == set_minimums;
}

static int take_value(struct parser *p, struct ini *ini)
{
    const bool is_text = takes_text(p->row);
    struct ini_value v = {0};
    _cleanup_free_ char *marked = NULL;

    if (takes_words(p->row)) {
        v.text = ini_command(ini);
    } else if (ini->raw[strspn(ini->raw, " \t")] == '[' && p->row->set != set_delimiters) {
        return fail(p, "remove the brackets around the value of '%s'", ini->name);
    } else if (ini_value(ini, &v, p->reterr) < 0 ||
        (is_text && ini_check_comment(ini, v, ';', p->reterr) < 0)) {
        return -EINVAL;
    }
    if (is_text || p->row->set == set_minimums) {
        if (service_ini_mark_host(p, v.text, &marked) < 0) {
            return -EINVAL;
        }
        v.text = marked;
    }
    p->is_quoted = v.is_quoted;
    return v.text[0] != '\0' ? p->row->set(p, v.text) : fail(p, "'%s' has no value", ini->name);
}

int service_ini_take_pair(struct parser *p, struct ini *ini)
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
    if (p->seen[i] && !may_repeat(&rows[i])) {
        return fail(p, "'%s' is given a second time", name);
    }
    p->seen[i] = true;
    p->row = &rows[i];
    return take_value(p, ini);
}
