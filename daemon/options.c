/* A table describes all options (options.h). Each value is checked when it is read, so that the
 * message can name its source; the functions for the values therefore cannot fail. */
#include "options.h"

#include <ctype.h>
#include <errno.h>
#include <ini.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "buf.h"
#include "duration.h"
#include "etcd_options.h"
#include "file.h"
#include "joining.h"
#include "log.h"
#include "suggest.h"

#define ETCDS "ETCD_" /* the beginning of etcd's variables */
#define DEFAULT_CONFIG_FILE "/etc/decree/decree.conf"

enum { LINE_BYTES_MAX = 8192 /* in the file: a token or --initial-cluster for 31 members */ };

struct row {
    const char *flag;
    enum option_program program;
    enum option_kind kind;
    const char *fallback;
    const char *hint;
    int64_t min, max;
    const char *help;
};

static const struct row rows[OPT_END] = {
#define X(id, flag, program, kind, fallback, hint, min, max, help)                                 \
    [OPT_##id] = {flag, program, OPTION_##kind, fallback, hint, min, max, help},
    DAEMON_OPTIONS(X)
#undef X
};

/* ---- values ---- */

/* Reads a whole number, for bytes optionally with K, M or G. Returns false when s is something else
 * or does not fit 63 bits. */
static bool parse_number(const char *s, enum option_kind kind, uint64_t *ret)
{
    static const char suffixes[] = "KMG";
    const char *suffix;
    char *end;

    errno = 0;
    *ret = strtoull(s, &end, 10);
    if (!isdigit((unsigned char)*s) || errno != 0) {
        return false;
    }
    if (kind == OPTION_BYTES && *end != '\0' &&
        (suffix = strchr(suffixes, toupper(*end))) != NULL) {
        if (__builtin_mul_overflow(*ret, UINT64_C(1024) << (10 * (suffix - suffixes)), ret)) {
            return false;
        }
        end++;
    }
    return *end == '\0' && *ret <= INT64_MAX;
}

/* A number without a unit is milliseconds: etcd defines --heartbeat-interval and --election-timeout
 * so. */
static struct duration_rule duration_rule_of(const struct row *row)
{
    return (struct duration_rule){
        .min_ms = (uint64_t)row->min, .max_ms = (uint64_t)row->max, .bare_ms = 1};
}

static bool is_choice(const char *hint, const char *value)
{
    size_t len = strlen(value);

    for (const char *p = hint; len > 0 && p != NULL; p = strchr(p, '|')) {
        p += *p == '|';
        if (strncmp(p, value, len) == 0 && (p[len] == '|' || p[len] == '\0')) {
            return true;
        }
    }
    return false;
}

static int check_addresses(
    const char *origin, const char *value, enum address_use use, struct err *reterr)
{
    _cleanup_free_ char *copy = xstrdup(value);
    char *rest;

    for (char *one = strtok_r(copy, ", ", &rest); one != NULL; one = strtok_r(NULL, ", ", &rest)) {
        _cleanup_address_ struct address a;

        address_drop_slash(one);
        if (address_parse(one, use, &a, reterr) < 0) {
            err_prefix(reterr, "%s", origin);
            return -EINVAL;
        }
    }
    return 0;
}

static int check_value(
    const struct row *row, const char *origin, const char *value, struct err *reterr)
{
    const struct duration_rule rule = duration_rule_of(row);
    uint64_t n;

    switch (row->kind) {
    case OPTION_NAME:
    case OPTION_STRING:
        if (row->kind == OPTION_NAME && strpbrk(value, "=,") != NULL) {
            return err_set(reterr, -EINVAL,
                "%s: \"%s\" cannot be used: --initial-cluster separates names with = and ,", origin,
                value);
        }
        return value[0] != '\0' || row->fallback[0] == '\0'
            ? 0
            : err_set(reterr, -EINVAL, "%s needs a value: %s", origin, row->hint);
    case OPTION_CHOICE:
    case OPTION_FLAG:
        if (!is_choice(row->hint, value) &&
            !(row->kind == OPTION_FLAG && is_choice("true|false", value))) {
            return err_set(
                reterr, -EINVAL, "%s: \"%s\" is not one of %s", origin, value, row->hint);
        }
        return 0;
    case OPTION_NUMBER:
    case OPTION_BYTES:
        if (!parse_number(value, row->kind, &n)) {
            return err_set(reterr, -EINVAL, "%s: \"%s\" is not a %s", origin, value,
                row->kind == OPTION_BYTES ? "size such as 512M" : "whole number");
        }
        if (n < (uint64_t)row->min || n > (uint64_t)row->max) {
            return err_set(reterr, -EINVAL, "%s: %s is outside %" PRId64 " to %" PRId64, origin,
                value, row->min, row->max);
        }
        return 0;
    case OPTION_DURATION:
        if (duration_parse(value, &rule, &n, reterr) < 0) {
            err_prefix(reterr, "%s", origin);
            return -EINVAL;
        }
        return 0;
    case OPTION_ENDPOINTS:
        return check_addresses(origin, value, ADDRESS_ENDPOINT, reterr);
    case OPTION_CLIENT_URLS:
        return check_addresses(origin, value, ADDRESS_CLIENT_URL, reterr);
    case OPTION_PEER_URLS:
        return check_addresses(origin, value, ADDRESS_PEER_URL, reterr);
    }
    decree_assert(false);
    return -EINVAL;
}

/* Flags are read first, then DECREE_*, then ETCD_*, then the file: the first value stays. */
static int set_value(
    struct options *o, enum option_id id, const char *value, const char *origin, struct err *reterr)
{
    int rc = check_value(&rows[id], origin, value, reterr);

    if (rc == 0 && o->values[id] == NULL) {
        o->values[id] = xstrdup(value);
        o->origins[id] = xstrdup(origin);
    }
    return rc;
}

/* Finds an option also by its name in etcd 3.5, which calls some options experimental. */
static enum option_id find_option(const char *name, size_t len)
{
    static const char experimental[] = "experimental-";
    const size_t prefix = sizeof(experimental) - 1;

    if (len > prefix && strncmp(name, experimental, prefix) == 0) {
        name += prefix;
        len -= prefix;
    }
    for (int i = 0; i < OPT_END; i++) {
        if (strlen(rows[i].flag) == len && strncmp(rows[i].flag, name, len) == 0) {
            return (enum option_id)i;
        }
    }
    return OPT_END;
}

/* ---- flags ---- */

static int unknown_flag(
    enum option_program program, const char *arg, const char *name, struct err *reterr)
{
    _cleanup_free_ char *typed = xstrndup(name, strcspn(name, "="));
    struct suggestion s = {0};

    suggestion_offer(&s, typed, "version");
    for (int i = 0; i < OPT_END; i++) {
        if ((rows[i].program & program) != 0) {
            suggestion_offer(&s, typed, rows[i].flag);
        }
    }
    return err_set(reterr, -EINVAL, "unknown option %s%s%s%s (--help lists all)", arg,
        s.best != NULL ? "; did you mean --" : "", s.best != NULL ? s.best : "",
        s.best != NULL ? "?" : "");
}

static int other_programs_flag(const struct row *row, struct err *reterr)
{
    const char *program = (row->program & FOR_STORE) != 0 ? "decreed"
        : (row->program & FOR_AGENT) != 0                 ? "decreed and decreed-agent"
        : (row->program & FOR_AGENT_TOOL) != 0            ? "decreed-agent"
                                                          : "decree snapshot restore";

    return err_set(reterr, -EINVAL, "--%s is an option of %s, not of this program: %s", row->flag,
        program, row->help);
}

/* Passes over an option that only etcd has, and over its value in the next argument. Returns as
 * etcd_option_check does. */
static int read_etcds_flag(
    const char *name, size_t len, char *const *argv, int *i, struct err *reterr)
{
    _cleanup_free_ char *flag = xstrndup(name, len);
    _cleanup_free_ char *origin = xasprintf("--%s", flag);
    const char *next = argv[*i + 1];
    bool has_next = name[len] == '\0' && next != NULL && next[0] != '-';
    int rc = etcd_option_check(flag,
        name[len] == '=' ? name + len + 1
            : has_next   ? next
                         : "true",
        origin, reterr);

    *i += rc > 0 && has_next;
    return rc;
}

static int read_flags(struct options *o, int argc, char *const *argv, struct err *reterr)
{
    for (int i = 1; i < argc; i++) {
        _cleanup_free_ char *origin = NULL;
        const char *name = argv[i];
        const char *value;
        enum option_id id;
        size_t len;
        int rc;

        if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) {
            return OPTIONS_HELP;
        }
        if (strcmp(name, "--version") == 0) {
            return OPTIONS_VERSION;
        }
        if (name[0] != '-') {
            return err_set(reterr, -EINVAL,
                "\"%s\" is not an option (--help lists all); the program decree has the commands",
                name);
        }
        name += name[1] == '-' ? 2 : 1; /* etcd accepts its flags with one dash, too */
        value = strchr(name, '=');
        len = value != NULL ? (size_t)(value - name) : strlen(name);
        id = find_option(name, len);
        if (id == OPT_END) {
            rc = read_etcds_flag(name, len, argv, &i, reterr);
            if (rc < 0) {
                return rc;
            }
            if (rc > 0) {
                continue;
            }
        }
        if (id == OPT_END) {
            return unknown_flag(o->program, argv[i], name, reterr);
        }
        if ((rows[id].program & o->program) == 0) {
            return other_programs_flag(&rows[id], reterr);
        }
        origin = xasprintf("--%s", rows[id].flag);
        if (value != NULL) {
            value++;
        } else if (rows[id].kind == OPTION_FLAG) {
            value = "yes";
        } else if (i + 1 < argc) {
            value = argv[++i];
        } else {
            return err_set(reterr, -EINVAL, "%s needs a value: %s", origin, rows[id].hint);
        }
        if (o->values[id] != NULL) {
            return err_set(reterr, -EINVAL, "%s is given twice", origin);
        }
        rc = set_value(o, id, value, origin, reterr);
        if (rc < 0) {
            return rc;
        }
    }
    return 0;
}

/* ---- environment and file ---- */

static char *env_name(const char *flag)
{
    char *name = xasprintf("DECREE_%s", flag);

    for (char *p = name; *p != '\0'; p++) {
        *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
    }
    return name;
}

static int read_environment(struct options *o, struct err *reterr)
{
    for (int i = 0; i < OPT_END; i++) {
        _cleanup_free_ char *name = env_name(rows[i].flag);
        const char *value = getenv(name);

        if (value != NULL && *value != '\0') {
            int rc = set_value(o, (enum option_id)i, value, name, reterr);

            if (rc < 0) {
                return rc;
            }
        }
    }
    return 0;
}

/* Does etcd have this option, with the same meaning? */
static bool is_etcds(enum option_id id)
{
    return id != OPT_END && (rows[id].program & FOR_STORE) != 0 && id != OPT_ROLE &&
        id != OPT_CONFIG_FILE && id != OPT_AGENT_SOCKET && id != OPT_USER && id != OPT_SECURE &&
        id != OPT_JOIN;
}

/* Reads "ETCD_DATA_DIR=/data". Containers and charts set such variables. Kubernetes also adds
 * variables such as ETCD_PORT for a service named etcd: unknown names are no error. */
static int read_etcds_variable(struct options *o, const char *variable, struct err *reterr)
{
    const char *value = strchr(variable, '=');
    _cleanup_free_ char *origin = NULL, *flag = NULL;
    enum option_id id;

    if (value == NULL || value[1] == '\0') {
        return 0;
    }
    origin = xstrndup(variable, (size_t)(value - variable));
    flag = xstrdup(origin + strlen(ETCDS));
    for (char *p = flag; *p != '\0'; p++) {
        *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
    }
    id = find_option(flag, strlen(flag));
    if (is_etcds(id)) {
        return set_value(o, id, value + 1, origin, reterr);
    }
    return (o->program & FOR_STORE) != 0 ? etcd_option_check(flag, value + 1, origin, reterr) : 0;
}

static int read_etcds_environment(struct options *o, struct err *reterr)
{
    int rc = 0;

    for (char **v = environ; rc >= 0 && v != NULL && *v != NULL; v++) {
        if (strncmp(*v, ETCDS, strlen(ETCDS)) == 0) {
            rc = read_etcds_variable(o, *v, reterr);
        }
    }
    return MIN(rc, 0);
}

struct file_reader {
    struct options *o;
    FILE *f;
    const char *path;
    int line; /* line number of the present key; inih asks for a single line */
    struct err *reterr;
    int rc;
};

static char *next_line(char *line, int size, void *data)
{
    struct file_reader *r = data;

    r->line++;
    return fgets(line, size, r->f);
}

/* inih calls this for each key; 0 stops it. */
static int on_ini_key(void *data, const char *section, const char *key, const char *value)
{
    struct file_reader *r = data;
    _cleanup_free_ char *origin = xasprintf("%s:%d", r->path, r->line);
    enum option_id id = find_option(key, strlen(key));

    if (section[0] != '\0') {
        r->rc = err_set(
            r->reterr, -EINVAL, "%s: sections are not used here, found [%s]", origin, section);
    } else if (id == OPT_END || id == OPT_CONFIG_FILE) {
        r->rc = err_set(
            r->reterr, -EINVAL, "%s: unknown key \"%s\" (decreed --help lists all)", origin, key);
    } else {
        r->rc = set_value(r->o, id, value, origin, r->reterr);
    }
    return r->rc == 0;
}

const char *option_config_file(const struct options *o)
{
    return o->values[OPT_CONFIG_FILE] != NULL ? o->values[OPT_CONFIG_FILE] : DEFAULT_CONFIG_FILE;
}

static int read_file(struct options *o, struct err *reterr)
{
    bool named = o->values[OPT_CONFIG_FILE] != NULL;
    struct file_reader r = {.o = o, .reterr = reterr};
    int line;

    r.path = option_config_file(o);
    r.f = fopen(r.path, "re");
    if (r.f == NULL) {
        int rc = -errno;

        if (rc == -ENOENT && !named) {
            return 0;
        }
        return err_set(reterr, rc, "cannot read %s: %s", r.path, strerror(-rc));
    }
    ini_max_line = LINE_BYTES_MAX;
    line = ini_parse_stream(next_line, &r, on_ini_key, &r);
    if (ferror(r.f)) {
        r.rc = err_set(reterr, -EIO, "cannot read %s: %s", r.path, strerror(errno));
    }
    (void)fclose(r.f);
    if (r.rc != 0) {
        return r.rc;
    }
    if (line != 0) {
        return err_set(reterr, -EINVAL, "%s:%d: not a \"key = value\" line", r.path, line);
    }
    return 0;
}

/* A bare number is hours or revisions, as etcd has it. */
int option_retention(
    const struct options *o, uint64_t *ret_ms, uint64_t *ret_revisions, struct err *reterr)
{
    static const struct duration_rule rule = {.max_ms = INT64_MAX, .bare_ms = 60 * 60 * 1000};
    const char *text = option_string(o, OPT_AUTO_COMPACTION_RETENTION);
    bool by_age = strcmp(option_string(o, OPT_AUTO_COMPACTION_MODE), "periodic") == 0;

    *ret_ms = *ret_revisions = 0;
    if (by_age && duration_parse(text[0] != '\0' ? text : "1", &rule, ret_ms, reterr) < 0) {
        (void)err_prefix(reterr, "%s", option_origin(o, OPT_AUTO_COMPACTION_RETENTION));
        return -EINVAL;
    }
    if (!by_age && text[0] != '\0' && !parse_number(text, OPTION_NUMBER, ret_revisions)) {
        return err_set(reterr, -EINVAL,
            "%s: \"%s\" is not a number of revisions, which auto-compaction-mode revision needs",
            option_origin(o, OPT_AUTO_COMPACTION_RETENTION), text);
    }
    return 0;
}

int option_token_ttl(const struct options *o, uint64_t *ret_s, struct err *reterr)
{
    const struct duration_rule rule = {
        .min_ms = 1000, .max_ms = (uint64_t)rows[OPT_AUTH_TOKEN_TTL].max * 1000};
    const char *origin = option_origin(o, OPT_AUTH_TOKEN);
    _cleanup_option_list_ struct option_list l = {0};
    uint64_t ms = option_number(o, OPT_AUTH_TOKEN_TTL) * 1000;

    if (option_list(o, OPT_AUTH_TOKEN, &l, reterr) < 0) {
        return -EINVAL;
    }
    if (l.n != 0 && strcmp(l.items[0], "simple") != 0 && strcmp(l.items[0], "jwt") != 0) {
        return err_set(reterr, -EINVAL, "%s: \"%s\" is no kind of token: choose simple or jwt",
            origin, l.items[0]);
    }
    for (size_t i = 1; i < l.n; i++) {
        if (strncmp(l.items[i], "ttl=", 4) == 0 &&
            duration_parse(l.items[i] + 4, &rule, &ms, reterr) < 0) {
            (void)err_prefix(reterr, "%s: ttl", origin);
            return -EINVAL;
        }
    }
    *ret_s = ms / 1000;
    return 0;
}

/* ---- --secure and --join ---- */

static bool has_store(const struct options *o)
{
    return o->program != FOR_AGENT_PROGRAM && strcmp(option_string(o, OPT_ROLE), "agent") != 0;
}

static int check_token(const struct options *o, struct err *reterr)
{
    static const char *const uses[JOIN_KIND_END] = {
        "for a member: leave out --role=agent, or get another token with decree token create "
        "--agent",
        "for an agent: add --role=agent", "for a user: run decree login TOKEN"};
    _cleanup_join_token_ struct join_token t = {0};

    if (join_token_parse(option_string(o, OPT_JOIN), &t, reterr) < 0) {
        err_prefix(reterr, "%s", option_origin(o, OPT_JOIN));
        return -EINVAL;
    }
    /* The agent beside a member reads the same file of options. */
    if (t.kind == (has_store(o) ? JOIN_MEMBER : JOIN_AGENT) ||
        (t.kind == JOIN_MEMBER && o->program == FOR_AGENT_PROGRAM)) {
        return 0;
    }
    return err_set(
        reterr, -EINVAL, "%s: this token is %s", option_origin(o, OPT_JOIN), uses[t.kind]);
}

/* A bare `decreed` must not found an open cluster on the host of a secured member. */
static bool means_usual_member(const struct options *o)
{
    return geteuid() == 0 && !option_is_set(o, OPT_DATA_DIR) &&
        !option_is_set(o, OPT_LISTEN_CLIENT_URLS) &&
        file_exists(DATA_DIR_DEFAULT, CREDENTIALS_DIR "/" CREDENTIALS_CA);
}

static void set_secure_defaults(struct options *o)
{
    _cleanup_free_ char *data_dir = option_data_dir(o);
    char host[HOST_NAME_MAX + 1] = "";
    bool is_ipv6;

    if (option_is_set(o, OPT_JOIN) || option_flag(o, OPT_SECURE) || means_usual_member(o)) {
        /* decree finds root's member there. */
        (void)set_value(
            o, OPT_DATA_DIR, geteuid() == 0 ? DATA_DIR_DEFAULT : data_dir, "--secure", NULL);
    } else if (!file_exists(data_dir, CREDENTIALS_DIR "/" CREDENTIALS_CA)) {
        return;
    }
    free(TAKE_PTR(o->values[OPT_SECURE]));
    free(TAKE_PTR(o->origins[OPT_SECURE]));
    is_ipv6 = address_count_own(AF_INET, NULL) == 0 && address_count_own(AF_INET6, NULL) > 0;
    (void)gethostname(host, sizeof(host) - 1);
    (void)set_value(o, OPT_SECURE, "yes", "--secure", NULL);
    (void)set_value(o, OPT_DATA_DIR, data_dir, "--secure", NULL);
    (void)set_value(o, OPT_NAME, host, "--secure", NULL);
    (void)set_value(o, OPT_LISTEN_CLIENT_URLS,
        is_ipv6 ? "https://[::]:2379" : "https://0.0.0.0:2379", "--listen-client-urls", NULL);
    (void)set_value(o, OPT_LISTEN_PEER_URLS, is_ipv6 ? "https://[::]:2380" : "https://0.0.0.0:2380",
        "--listen-peer-urls", NULL);
}

/* ---- all options ---- */

int options_read(
    struct options *o, enum option_program program, int argc, char *const *argv, struct err *reterr)
{
    int rc;

    *o = (struct options){.program = program};
    rc = read_flags(o, argc, argv, reterr);
    if (rc == 0) {
        rc = read_environment(o, reterr);
    }
    if (rc == 0) {
        rc = read_etcds_environment(o, reterr);
    }
    if (rc == 0) {
        rc = read_file(o, reterr);
    }
    if (rc == 0 && getenv(UNIT_VARIABLE) != NULL) {
        (void)set_value(o, OPT_DATA_DIR, DATA_DIR_DEFAULT, UNIT_VARIABLE, NULL);
        (void)set_value(o, OPT_STATE_DIR, DATA_DIR_DEFAULT "-agent", UNIT_VARIABLE, NULL);
    }
    if (rc == 0 && (program & FOR_STORE) != 0) {
        uint64_t ms, revisions, ttl_s;

        rc = option_retention(o, &ms, &revisions, reterr);
        rc = rc == 0 ? option_token_ttl(o, &ttl_s, reterr) : rc;
    }
    if (rc == 0 && option_is_set(o, OPT_JOIN) && program != FOR_RESTORE) {
        rc = check_token(o, reterr);
    }
    if (rc == 0 && program == FOR_BOTH && has_store(o)) {
        set_secure_defaults(o);
    }
    return rc;
}

void options_deinit(struct options *o)
{
    for (int i = 0; i < OPT_END; i++) {
        free(o->values[i]);
        free(o->origins[i]);
    }
    *o = (struct options){0};
}

const char *option_string(const struct options *o, enum option_id id)
{
    return o->values[id] != NULL ? o->values[id] : rows[id].fallback;
}

bool option_is_set(const struct options *o, enum option_id id)
{
    return o->values[id] != NULL;
}

uint64_t option_number(const struct options *o, enum option_id id)
{
    const struct duration_rule rule = duration_rule_of(&rows[id]);
    const char *text = option_string(o, id);
    uint64_t n = 0;
    bool ok = rows[id].kind == OPTION_DURATION ? duration_parse(text, &rule, &n, NULL) == 0
                                               : parse_number(text, rows[id].kind, &n);

    decree_assert(ok);
    return n;
}

bool option_flag(const struct options *o, enum option_id id)
{
    return is_choice("yes|true", option_string(o, id));
}

char *option_data_dir(const struct options *o)
{
    return option_is_set(o, OPT_DATA_DIR) ? xstrdup(option_string(o, OPT_DATA_DIR))
                                          : xasprintf("%s.decree", option_string(o, OPT_NAME));
}

/* An agent alone knows no data directory. On a host with a store it is usually this, and strangers
 * may write in the working directory. */
static char *agent_data_dir(const struct options *o)
{
    return has_store(o) || option_is_set(o, OPT_DATA_DIR) ? option_data_dir(o)
                                                          : xstrdup(DATA_DIR_DEFAULT);
}

static char *inside_data_dir(const struct options *o, enum option_id id, const char *name)
{
    _cleanup_free_ char *data_dir = agent_data_dir(o);

    return option_is_set(o, id) ? xstrdup(option_string(o, id))
                                : xasprintf("%s/%s", data_dir, name);
}

/* Has root given the data directory to a user, or will it do so? An agent that was started by hand
 * does not know the option. */
static bool is_given_away(const struct options *o, const char *data_dir)
{
    struct stat st;

    return (option_is_set(o, OPT_USER) && has_store(o)) ||
        (geteuid() == 0 && stat(data_dir, &st) == 0 && st.st_uid != 0);
}

char *option_state_dir(const struct options *o)
{
    _cleanup_free_ char *data_dir = agent_data_dir(o), *real = NULL;
    size_t len = strlen(data_dir);

    if (option_is_set(o, OPT_STATE_DIR) || !is_given_away(o, data_dir)) {
        return inside_data_dir(o, OPT_STATE_DIR, "agent");
    }
    /* The user of the store owns the data directory, and must not choose what root's agent finds in
     * its state. So the state lies beside it, also if the path ends with a slash or a dot. */
    real = realpath(data_dir, NULL);
    while (len > 1 && data_dir[len - 1] == '/') {
        data_dir[--len] = '\0';
    }
    return xasprintf("%s-agent", real != NULL ? real : data_dir);
}

/* The path is absolute, since it becomes a URL and the agent may run in another directory. */
char *option_agent_socket(const struct options *o)
{
    _cleanup_free_ char *path = inside_data_dir(o, OPT_AGENT_SOCKET, "agent.sock");
    _cleanup_free_ char *here = path[0] != '/' ? get_current_dir_name() : NULL;
    char *absolute = here != NULL ? xasprintf("%s/%s", here, path) : xstrdup(path);

    if (!option_is_set(o, OPT_AGENT_SOCKET) &&
        strlen(absolute) >= sizeof(((struct sockaddr_un *)NULL)->sun_path)) {
        free(absolute);
        return NULL;
    }
    return absolute;
}

char *option_endpoints(const struct options *o)
{
    _cleanup_free_ char *socket_path = option_agent_socket(o);

    if (option_is_set(o, OPT_ENDPOINTS)) {
        return xstrdup(option_string(o, OPT_ENDPOINTS));
    }
    return socket_path != NULL ? xasprintf("unix://%s", socket_path)
                               : xstrdup(option_string(o, OPT_LISTEN_CLIENT_URLS));
}

struct tls_files option_tls_files(const struct options *o)
{
    return tls_files_of(
        option_string(o, OPT_CACERT), option_string(o, OPT_CERT), option_string(o, OPT_KEY));
}

int option_list(
    const struct options *o, enum option_id id, struct option_list *ret, struct err *reterr)
{
    char *rest;

    *ret = (struct option_list){.text = xstrdup(option_string(o, id))};
    for (char *p = strtok_r(ret->text, ", ", &rest); p != NULL; p = strtok_r(NULL, ", ", &rest)) {
        if (ret->n == OPTION_ITEMS_MAX) {
            return err_set(
                reterr, -EINVAL, "%s: more than %d values", option_origin(o, id), OPTION_ITEMS_MAX);
        }
        if (rows[id].kind == OPTION_CLIENT_URLS || rows[id].kind == OPTION_PEER_URLS) {
            address_drop_slash(p);
        }
        ret->items[ret->n++] = p;
    }
    return 0;
}

void option_list_deinit(struct option_list *l)
{
    free(l->text);
}

int options_to_argv(
    const struct options *o, enum option_program program, const char **argv, int argc)
{
    static const char *const flags[OPT_END] = {
#define X(id, flag, ...) [OPT_##id] = "--" flag,
        DAEMON_OPTIONS(X)
#undef X
    };

    for (int i = 0; i < OPT_END; i++) {
        if (o->values[i] != NULL && (rows[i].program & program) != 0 && i != OPT_JOIN) {
            argv[argc++] = flags[i];
            argv[argc++] = o->values[i];
        }
    }
    return argc;
}

const char *option_origin(const struct options *o, enum option_id id)
{
    return o->origins[id] != NULL ? o->origins[id] : "the default";
}

/* ---- the start of a program ---- */

static char *help_text(enum option_program program, const char *program_name)
{
    struct strbuf s = {0};

    strbuf_printf(&s, "usage: %s [--option VALUE]…\n\n", program_name);
    for (int i = 0; i < OPT_END; i++) {
        const struct row *row = &rows[i];

        if ((row->program & program) == 0) {
            continue;
        }
        strbuf_printf(&s, "  --%s%s%s\n        %s", row->flag, row->kind == OPTION_FLAG ? "" : " ",
            row->kind == OPTION_FLAG ? "" : row->hint, row->help);
        if (row->kind != OPTION_FLAG && row->fallback[0] != '\0') {
            strbuf_printf(&s, " [%s]", row->fallback);
        }
        strbuf_append_str(&s, "\n");
    }
    strbuf_append_str(&s,
        "  --version\n        print the version and exit\n"
        "\nEach option may also stand in the environment (DECREE_DATA_DIR for --data-dir, or "
        "etcd's\n"
        "ETCD_DATA_DIR) or in the configuration file (data-dir = …). A flag wins over DECREE_*, "
        "that\n"
        "over ETCD_*, and that over the file. Options that only etcd needs are accepted with a "
        "warning.\n");
    return strbuf_take_cstr(&s);
}

/* All users of the host see the command line, and the commands of services inherit the environment.
 */
static void hide_token(const char *token, int argc, char *const *argv)
{
    for (int i = 1; i < argc; i++) {
        char *found = strstr(argv[i], token);

        if (found != NULL) {
            memset(found, 'x', strlen(token));
        }
    }
    (void)unsetenv(JOIN_VARIABLE);
}

int options_begin(
    struct options *o, enum option_program program, const char *name, int argc, char *const *argv)
{
    enum { EXIT_USAGE = 2 };
    _cleanup_err_ struct err e = {0};
    _cleanup_free_ char *help = NULL;
    enum log_level level;
    int rc = options_read(o, program, argc, argv, &e);

    if (rc == OPTIONS_HELP) {
        help = help_text(program, name);
        (void)fputs(help, stdout);
        return 0;
    }
    if (rc == OPTIONS_VERSION) {
        (void)printf("%s " DECREE_VERSION "\n", name);
        return 0;
    }
    if (rc < 0) {
        (void)fprintf(stderr, "%s: %s\n", name, e.text);
        return EXIT_USAGE;
    }
    if (option_is_set(o, OPT_JOIN)) {
        hide_token(option_string(o, OPT_JOIN), argc, argv);
    }
    if (log_level_parse(option_string(o, OPT_LOG_LEVEL), &level) == 0) {
        log_set_level(level);
    }
    return OPTIONS_RUN;
}
