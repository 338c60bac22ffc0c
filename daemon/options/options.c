/* A table describes all options (options.h). Each value is checked when it is read, so that the
 * message can name its source; the functions for the values therefore cannot fail. */
#include "options.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "alloc.h"
#include "bytes.h"
#include "duration.h"
#include "joining.h"
#include "listen_urls.h"
#include "options_impl.h"

#define DEFAULT_CONFIG_FILE "/etc/decree/decree.conf"
#define NO_QUOTA "1048576G" /* more than the memory of any host */

const struct option_row option_rows[OPT_END] = {
#define X(id, flag, program, kind, fallback, hint, min, max, help)                                 \
    [OPT_##id] = {flag, program, OPTION_##kind, fallback, hint, min, max, help},
    DAEMON_OPTIONS(X)
#undef X
};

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
static struct duration_rule duration_rule_of(const struct option_row *row)
{
    return (struct duration_rule){
        .min_ms = (uint64_t)row->min, .max_ms = (uint64_t)row->max, .bare_ms = 1};
}

static bool is_choice(const char *hint, const char *value)
{
    for (struct bytes rest = bytes_str(hint); rest.len > 0;) {
        if (bytes_is(bytes_cut(&rest, '|'), value)) {
            return true;
        }
    }
    return false;
}

enum option_id option_find(const char *name, size_t len)
{
    static const char experimental[] = "experimental-";
    const size_t prefix = sizeof(experimental) - 1;

    if (len > prefix && strncmp(name, experimental, prefix) == 0) {
        name += prefix;
        len -= prefix;
    }
    for (int i = 0; i < OPT_END; i++) {
        if (bytes_is(bytes_make(name, len), option_rows[i].flag)) {
            return (enum option_id)i;
        }
    }
    return OPT_END;
}

char *option_flag_of(const char *variable)
{
    char *flag = xstrndup(variable, strcspn(variable, "="));

    for (char *p = flag; *p != '\0'; p++) {
        *p = *p == '_' ? '-' : (char)tolower((unsigned char)*p);
    }
    return flag;
}

char *option_respell(enum option_id id, const char *value)
{
    struct bytes rest = bytes_str(option_rows[id].hint);

    while (option_rows[id].kind == OPTION_CHOICE && rest.len > 0) {
        struct bytes choice = bytes_cut(&rest, '|');

        if (strlen(value) == choice.len &&
            strncasecmp(value, (const char *)choice.data, choice.len) == 0) {
            return xstrndup((const char *)choice.data, choice.len);
        }
    }
    return xstrdup(value);
}

int option_parse_flag(const char *text)
{
    return is_choice("yes|1|t|T|true|True|TRUE", text)  ? 1
        : is_choice("no|0|f|F|false|False|FALSE", text) ? 0
                                                        : -EINVAL;
}

char *option_normalize(enum option_id id, const char *value)
{
    int flag = option_rows[id].kind == OPTION_FLAG ? option_parse_flag(value) : -EINVAL;
    size_t len = strlen(value);
    uint64_t n;

    if (flag >= 0) {
        return xstrdup(flag == 1 ? "yes" : "no");
    }
    if (id == OPT_LOG_LEVEL && is_choice("dpanic|panic|fatal", value)) {
        return xstrdup("error");
    }
    if (id == OPT_QUOTA_BACKEND_BYTES && value[0] == '-' &&
        parse_number(value + 1, OPTION_NUMBER, &n)) {
        return xstrdup(n != 0 ? NO_QUOTA : "0");
    }
    while (id == OPT_INITIAL_CLUSTER && len > 1 && value[len - 1] == ',') {
        len--;
    }
    return xstrndup(value, len);
}

static struct str_list split_urls(const char *text)
{
    struct str_list urls = str_list_split(text);

    for (size_t i = 0; i < urls.n; i++) {
        address_drop_slash((char *)urls.items[i]);
    }
    return urls;
}

static int check_addresses(
    const char *origin, const char *value, enum address_use use, struct err *reterr)
{
    _cleanup_str_list_ struct str_list urls = split_urls(value);

    for (size_t i = 0; i < urls.n; i++) {
        _cleanup_address_ struct address a;
        _cleanup_free_ char *url = listen_url_with_port(urls.items[i], use != ADDRESS_ENDPOINT);

        if (address_parse(url, use, &a, reterr) < 0) {
            err_prefix(reterr, "%s", origin);
            return -EINVAL;
        }
    }
    return 0;
}

static int check_value(
    const struct option_row *row, const char *origin, const char *value, struct err *reterr)
{
    const struct duration_rule rule = duration_rule_of(row);
    uint64_t n;

    switch (row->kind) {
    case OPTION_NAME:
    case OPTION_LIST:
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
        if (!is_choice(row->hint, value)) {
            return err_set(
                reterr, -EINVAL, "%s: \"%s\" is not one of %s", origin, value, row->hint);
        }
        return 0;
    case OPTION_NUMBER:
    case OPTION_BYTES:
        if (!parse_number(value, row->kind, &n)) {
            return err_set(reterr, -EINVAL, "%s: \"%s\" is not a %s", origin, value,
                row->kind == OPTION_BYTES
                    ? "size: write bytes, or a whole number with K, M or G, as in 8G"
                    : "whole number");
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

int option_set(
    struct options *o, enum option_id id, const char *value, const char *origin, struct err *reterr)
{
    _cleanup_free_ char *normal = option_normalize(id, value);
    int rc = check_value(&option_rows[id], origin, normal, reterr);

    if (rc == 0 && o->values[id] == NULL) {
        o->values[id] = TAKE_PTR(normal);
        o->origins[id] = xstrdup(origin);
    }
    return rc;
}

const char *option_config_file(const struct options *o)
{
    return o->values[OPT_CONFIG_FILE] != NULL ? o->values[OPT_CONFIG_FILE] : DEFAULT_CONFIG_FILE;
}

/* A bare number is hours or revisions, as etcd has it. */
int option_retention(
    const struct options *o, uint64_t *ret_ms, uint64_t *ret_revisions, struct err *reterr)
{
    static const struct duration_rule rule = {.max_ms = INT64_MAX, .bare_ms = 60 * 60 * 1000};
    const char *text = option_string(o, OPT_AUTO_COMPACTION_RETENTION);
    bool by_age = strcmp(option_string(o, OPT_AUTO_COMPACTION_MODE), "periodic") == 0;

    *ret_ms = *ret_revisions = 0;
    if (by_age && duration_parse(text[0] != '\0' ? text : "1", &rule, ret_ms, NULL) < 0) {
        return err_set(reterr, -EINVAL,
            "%s: \"%s\" is not a duration: write hours, as in 24h for a day, or minutes, as in 30m",
            option_origin(o, OPT_AUTO_COMPACTION_RETENTION), text);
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
        .min_ms = 1000, .max_ms = (uint64_t)option_rows[OPT_AUTH_TOKEN_TTL].max * 1000};
    const char *origin = option_origin(o, OPT_AUTH_TOKEN);
    const struct str_list *l = option_list(o, OPT_AUTH_TOKEN);
    uint64_t ms = option_number(o, OPT_AUTH_TOKEN_TTL) * 1000;

    if (l->n != 0 && strcmp(l->items[0], "simple") != 0 && strcmp(l->items[0], "jwt") != 0) {
        return err_set(reterr, -EINVAL, "%s: \"%s\" is no kind of token: choose simple or jwt",
            origin, l->items[0]);
    }
    for (size_t i = 1; i < l->n; i++) {
        if (strncmp(l->items[i], "ttl=", 4) == 0 &&
            duration_parse(l->items[i] + 4, &rule, &ms, reterr) < 0) {
            (void)err_prefix(reterr, "%s: ttl", origin);
            return -EINVAL;
        }
    }
    *ret_s = ms / 1000;
    return 0;
}

bool options_have_store(const struct options *o)
{
    return o->program != FOR_AGENT_PROGRAM && strcmp(option_string(o, OPT_ROLE), "agent") != 0;
}

void options_deinit(struct options *o)
{
    free(o->agent_key);
    for (int i = 0; i < OPT_END; i++) {
        free(o->values[i]);
        free(o->origins[i]);
        str_list_deinit(&o->lists[i]);
    }
    *o = (struct options){0};
}

const char *option_string(const struct options *o, enum option_id id)
{
    return o->values[id] != NULL ? o->values[id] : option_rows[id].fallback;
}

bool option_is_set(const struct options *o, enum option_id id)
{
    return o->values[id] != NULL;
}

uint64_t option_number(const struct options *o, enum option_id id)
{
    const struct duration_rule rule = duration_rule_of(&option_rows[id]);
    const char *text = option_string(o, id);
    uint64_t n = 0;
    bool ok = option_rows[id].kind == OPTION_DURATION
        ? duration_parse(text, &rule, &n, NULL) == 0
        : parse_number(text, option_rows[id].kind, &n);

    decree_assert(ok);
    return n;
}

bool option_flag(const struct options *o, enum option_id id)
{
    return strcmp(option_string(o, id), "yes") == 0;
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
    return options_have_store(o) || option_is_set(o, OPT_DATA_DIR) ? option_data_dir(o)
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

    return (option_is_set(o, OPT_USER) && options_have_store(o)) ||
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

char *option_member_dir(const struct options *o)
{
    _cleanup_free_ char *socket_path = option_agent_socket(o);

    return socket_path != NULL && !option_is_set(o, OPT_ENDPOINTS) ? agent_data_dir(o) : NULL;
}

struct tls_files option_tls_files(const struct options *o)
{
    return tls_files_of(
        option_string(o, OPT_CACERT), option_string(o, OPT_CERT), option_string(o, OPT_KEY));
}

int options_split_lists(struct options *o, struct err *reterr)
{
    if (o->program == FOR_BOTH && options_have_store(o)) {
        listen_urls_complete(o);
    }
    for (enum option_id id = 0; id < OPT_END; id++) {
        enum option_kind kind = option_rows[id].kind;

        if (kind == OPTION_LIST || kind == OPTION_CLIENT_URLS || kind == OPTION_PEER_URLS) {
            o->lists[id] = split_urls(option_string(o, id));
        }
        if (o->lists[id].n > OPTION_ITEMS_MAX && (option_rows[id].program & o->program) != 0) {
            return err_set(
                reterr, -EINVAL, "%s: more than %d values", option_origin(o, id), OPTION_ITEMS_MAX);
        }
    }
    return 0;
}

const struct str_list *option_list(const struct options *o, enum option_id id)
{
    return &o->lists[id];
}

const char *option_name(enum option_id id)
{
    static const char *const flags[OPT_END] = {
#define X(id, flag, ...) [OPT_##id] = "--" flag,
        DAEMON_OPTIONS(X)
#undef X
    };

    return flags[id];
}

int options_to_argv(
    const struct options *o, enum option_program program, const char **argv, int argc)
{
    for (enum option_id i = 0; i < OPT_END; i++) {
        if (o->values[i] != NULL && (option_rows[i].program & program) != 0 && i != OPT_JOIN) {
            argv[argc++] = option_name(i);
            argv[argc++] = o->values[i];
        }
    }
    return argc;
}

const char *option_origin(const struct options *o, enum option_id id)
{
    return o->origins[id] != NULL ? o->origins[id] : "the default";
}
