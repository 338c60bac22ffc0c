/* Reads the options of a process from its flags, its environment and its file, in this order, and
 * adds the defaults of --secure. options.c checks and keeps the values. */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "buf.h"
#include "commit.h"
#include "etcd_file.h"
#include "etcd_options.h"
#include "file.h"
#include "ini_file.h"
#include "joining.h"
#include "log.h"
#include "options_impl.h"
#include "release.h"
#include "suggest.h"

/* The beginnings of variables. */
#define OURS "DECREE_"
#define ETCDS "ETCD_"

/* ---- flags ---- */

static void offer_options(struct suggestion *s, enum option_program program, const char *typed)
{
    for (int i = 0; i < OPT_END; i++) {
        if ((option_rows[i].program & program) != 0) {
            suggestion_offer(s, typed, option_rows[i].flag);
        }
    }
}

static int unknown_flag(
    enum option_program program, const char *arg, const char *name, struct err *reterr)
{
    _cleanup_free_ char *typed = xstrndup(name, strcspn(name, "="));
    struct suggestion s = {0};

    suggestion_offer(&s, typed, "version");
    offer_options(&s, program, typed);
    return err_set(reterr, -EINVAL, "unknown option %s%s%s%s (--help lists all)", arg,
        s.best != NULL ? "; did you mean --" : "", s.best != NULL ? s.best : "",
        s.best != NULL ? "?" : "");
}

static int other_programs_flag(const struct option_row *row, struct err *reterr)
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

static int set_from_flag(
    struct options *o, enum option_id id, const char *value, struct err *reterr)
{
    _cleanup_free_ char *normal = option_normalize(id, value);

    return o->values[id] != NULL && strcmp(o->values[id], normal) != 0
        ? err_set(reterr, -EINVAL, "%s is given twice, with different values", option_name(id))
        : option_set(o, id, value, option_name(id), reterr);
}

/* An empty variable of a shell leaves an option in the place of a value. */
static bool is_option(const char *arg)
{
    return strncmp(arg, "--", 2) == 0 && option_find(arg + 2, strcspn(arg + 2, "=")) != OPT_END;
}

static int read_flags(struct options *o, int argc, char *const *argv, struct err *reterr)
{
    for (int i = 1; i < argc; i++) {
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
        id = option_find(name, len);
        if (id == OPT_END) {
            rc = read_etcds_flag(name, len, argv, &i, reterr);
            if (rc > 0) {
                continue;
            }
            return rc < 0 ? rc : unknown_flag(o->program, argv[i], name, reterr);
        }
        if ((option_rows[id].program & o->program) == 0) {
            return other_programs_flag(&option_rows[id], reterr);
        }
        if (value != NULL) {
            value++;
        } else if (option_rows[id].kind == OPTION_FLAG &&
            (i + 1 == argc || option_parse_flag(argv[i + 1]) < 0)) {
            value = "yes";
        } else if (i + 1 < argc && !is_option(argv[i + 1])) {
            value = argv[++i];
        } else {
            return err_set(
                reterr, -EINVAL, "%s needs a value: %s", option_name(id), option_rows[id].hint);
        }
        rc = set_from_flag(o, id, value, reterr);
        if (rc < 0) {
            return rc;
        }
    }
    return 0;
}

/* ---- environment and file ---- */

static char *env_name(const char *prefix, const char *flag)
{
    char *name = xasprintf("%s%s", prefix, flag);

    for (char *p = name; *p != '\0'; p++) {
        *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
    }
    return name;
}

/* Scripts and Kubernetes have variables with our prefix too, so only a name near an option gets a
 * warning. The names in `meant` are near, but come from the agent, from Kubernetes or from tests.
 */
static void warn_if_mistyped(enum option_program program, const char *prefix, const char *variable)
{
    static const char *const meant[] = {"bin", "dest", "host", "login", "port", "service", "ssh"};
    _cleanup_free_ char *flag = option_flag_of(variable + strlen(prefix)), *nearest = NULL;
    struct suggestion s = {0};

    for (size_t i = 0; i < ARRAY_SIZE(meant); i++) {
        if (strcmp(flag, meant[i]) == 0) {
            return;
        }
    }
    offer_options(&s, program, flag);
    if (s.best != NULL && option_find(flag, strlen(flag)) == OPT_END) {
        nearest = env_name(prefix, s.best);
        log_warn("the unknown variable %.*s is ignored; did you mean %s?",
            (int)strcspn(variable, "="), variable, nearest);
    }
}

static int read_environment(struct options *o, struct err *reterr)
{
    for (char **v = environ; v != NULL && *v != NULL; v++) {
        if (strncmp(*v, OURS, strlen(OURS)) == 0) {
            warn_if_mistyped(o->program, OURS, *v);
        }
    }
    for (int i = 0; i < OPT_END; i++) {
        _cleanup_free_ char *name = env_name(OURS, option_rows[i].flag);
        const char *value = getenv(name);

        if (value != NULL && *value != '\0') {
            int rc = option_set(o, (enum option_id)i, value, name, reterr);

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
    return id != OPT_END && (option_rows[id].program & FOR_STORE) != 0 && id != OPT_ROLE &&
        id != OPT_AGENT_SOCKET && id != OPT_USER && id != OPT_SECURE && id != OPT_JOIN;
}

/* Reads "ETCD_DATA_DIR=/data". Containers and charts set such variables. Kubernetes also adds
 * variables such as ETCD_PORT for a service named etcd: unknown names are no error. */
static int read_etcds_variable(struct options *o, const char *variable, struct err *reterr)
{
    const char *value = strchr(variable, '=');
    _cleanup_free_ char *origin = NULL, *flag = NULL;
    enum option_id id;
    int rc;

    if (value == NULL || value[1] == '\0') {
        return 0;
    }
    origin = xstrndup(variable, (size_t)(value - variable));
    flag = option_flag_of(variable + strlen(ETCDS));
    id = option_find(flag, strlen(flag));
    if (is_etcds(id) && (id != OPT_CONFIG_FILE || (o->program & FOR_STORE) != 0)) {
        return option_set(o, id, value + 1, origin, reterr);
    }
    if ((o->program & FOR_STORE) == 0) {
        return 0;
    }
    rc = etcd_option_check(flag, value + 1, origin, reterr);
    if (rc == 0) {
        warn_if_mistyped(o->program, ETCDS, variable);
    }
    return rc;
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

static int set_from_pair(struct options *o, enum option_id id, struct ini *ini, struct err *reterr)
{
    _cleanup_free_ char *origin = xasprintf("%s:%d", ini->path, ini->line), *text = NULL;
    enum option_kind kind = option_rows[id].kind;
    struct ini_value v;

    if (ini_value(ini, &v, reterr) < 0) {
        return -EINVAL;
    }
    if (kind == OPTION_FLAG && ini_boolean(v.text) >= 0) {
        v.text = ini_boolean(v.text) == 1 ? "yes" : "no";
    } else if (kind == OPTION_CHOICE) {
        v.text = text = option_respell(id, v.text);
    } else if (kind == OPTION_STRING && (text = ini_former_path(ini, v)) != NULL) {
        log_warn("%s: the path '%s' exists and stays in use; put quotes around all of it, or move "
                 "it to %s while Decree is stopped",
            origin, text, v.text);
        v.text = text;
    } else if ((kind == OPTION_STRING || kind == OPTION_NAME) &&
        ini_check_comment(ini, v, '#', reterr) < 0) {
        return -EINVAL;
    }
    return option_set(o, id, v.text, origin, reterr);
}

static int read_ini(struct options *o, const char *path, struct bytes saved, struct err *reterr)
{
    _cleanup_ini_ struct ini ini;
    int first_lines[OPT_END] = {0};
    const char *section = "";
    int rc = ini_init(&ini, path, saved, reterr);

    while (rc >= 0 && (rc = ini_next(&ini, reterr)) > 0) {
        _cleanup_free_ char *key = option_flag_of(ini.name);
        enum option_id id = option_find(key, strlen(key));

        if (rc == INI_SECTION) {
            section = ini.name;
        } else if (section[0] != '\0') {
            rc = err_set(reterr, -EINVAL, "%s:%d: sections are not used here, found [%s]", path,
                ini.line, section);
        } else if (id == OPT_END || id == OPT_CONFIG_FILE) {
            rc = err_set(reterr, -EINVAL, "%s:%d: unknown key \"%s\" (decreed --help lists all)",
                path, ini.line, ini.name);
        } else {
            if (first_lines[id] != 0) {
                log_warn("%s:%d: %s is ignored, since line %d sets it; remove one of the lines",
                    path, ini.line, key, first_lines[id]);
            } else {
                first_lines[id] = ini.line;
            }
            rc = set_from_pair(o, id, &ini, reterr);
        }
    }
    return rc;
}

static int read_file(struct options *o, struct err *reterr)
{
    const char *path = option_config_file(o);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf saved = {0};
    int rc = fd < 0 ? -errno : file_read_fd(fd, INI_BYTES_MAX, &saved);

    if (rc == -ENOENT && !option_is_set(o, OPT_CONFIG_FILE)) {
        return 0;
    }
    if (rc == -EFBIG) {
        return err_set(reterr, rc, "%s has more than %d bytes; shorten it", path, INI_BYTES_MAX);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot read %s", path);
    }
    rc = etcd_file_read(o, path, strbuf_bytes(&saved), reterr);
    return rc == ETCD_FILE_IS_INI ? read_ini(o, path, strbuf_bytes(&saved), reterr) : rc;
}

/* ---- --secure and --join ---- */

static int check_token(const struct options *o, struct err *reterr)
{
    static const char *const uses[JOIN_KIND_END] = {
        ("for a member: leave out --role=agent, or get another token with decree token create "
         "--agent"),
        "for an agent: add --role=agent", "for a user: run decree login TOKEN",
        "for a relay: leave out --role=agent"};
    _cleanup_join_token_ struct join_token t = {0};

    if (join_token_parse(option_string(o, OPT_JOIN), &t, reterr) < 0) {
        err_prefix(reterr, "%s", option_origin(o, OPT_JOIN));
        return -EINVAL;
    }
    /* The agent beside a member reads the same file of options. */
    if ((options_have_store(o) ? join_kind_has_store(t.kind) : t.kind == JOIN_AGENT) ||
        (join_kind_has_store(t.kind) && o->program == FOR_AGENT_PROGRAM)) {
        return 0;
    }
    return err_set(
        reterr, -EINVAL, "%s: this token is %s", option_origin(o, OPT_JOIN), uses[t.kind]);
}

/* Before the file is read: does the command itself ask for a member or a relay? */
static bool asks_for_store(const struct options *o)
{
    _cleanup_join_token_ struct join_token t = {0};

    if (o->program != FOR_BOTH || option_is_set(o, OPT_ROLE) || getenv(UNIT_VARIABLE) != NULL) {
        return false;
    }
    return join_token_parse(option_string(o, OPT_JOIN), &t, NULL) == 0 &&
        join_kind_has_store(t.kind);
}

/* The printed command for a member also works on the host of an agent. */
static int read_file_and_role(struct options *o, struct err *reterr)
{
    bool needs_store = asks_for_store(o);
    int rc = read_file(o, reterr);

    if (rc < 0 || !needs_store || options_have_store(o)) {
        return rc;
    }
    free(TAKE_PTR(o->values[OPT_ROLE]));
    free(TAKE_PTR(o->origins[OPT_ROLE]));
    return option_set(o, OPT_ROLE, "both", PROMOTED_ORIGIN, reterr);
}

/* A bare `decreed` must not found an open cluster on the host of a secured member. */
static bool means_usual_member(const struct options *o)
{
    return geteuid() == 0 && !option_is_set(o, OPT_DATA_DIR) &&
        !option_is_set(o, OPT_LISTEN_CLIENT_URLS) &&
        file_exists(DATA_DIR_DEFAULT, CREDENTIALS_DIR "/" CREDENTIALS_CA);
}

/* Root may read here, and the store's user may have put a link or a pipe in the file's place. */
static void set_kept_name(struct options *o)
{
    _cleanup_free_ char *path =
        xasprintf("%s/" CREDENTIALS_DIR "/" KEPT_NAME_FILE, option_string(o, OPT_DATA_DIR));
    _cleanup_close_ int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf name = {0};

    if (fd >= 0 && file_read_fd(fd, NAME_MAX, &name) == 0) {
        (void)option_set(o, OPT_NAME, strbuf_cstr(&name), KEPT_NAME_FILE, NULL);
    }
}

static void set_secure_defaults(struct options *o)
{
    _cleanup_free_ char *data_dir = option_data_dir(o);
    _cleanup_str_list_ struct str_list ipv4 = {0}, ipv6 = {0};
    bool is_ipv6;

    if (option_is_set(o, OPT_JOIN) || option_flag(o, OPT_SECURE) || means_usual_member(o)) {
        /* decree finds root's member there. */
        (void)option_set(
            o, OPT_DATA_DIR, geteuid() == 0 ? DATA_DIR_DEFAULT : data_dir, "--secure", NULL);
    } else if (!file_exists(data_dir, CREDENTIALS_DIR "/" CREDENTIALS_CA)) {
        return;
    }
    free(TAKE_PTR(o->values[OPT_SECURE]));
    free(TAKE_PTR(o->origins[OPT_SECURE]));
    ipv4 = address_list_own(AF_INET, true);
    ipv6 = address_list_own(AF_INET6, true);
    is_ipv6 = ipv4.n == 0 && ipv6.n > 0;
    (void)option_set(o, OPT_SECURE, "yes", "--secure", NULL);
    (void)option_set(o, OPT_DATA_DIR, data_dir, "--secure", NULL);
    set_kept_name(o);
    (void)option_set(o, OPT_NAME, address_host_name(), "--secure", NULL);
    (void)option_set(o, OPT_LISTEN_CLIENT_URLS,
        is_ipv6 ? "https://[::]:2379" : "https://0.0.0.0:2379", "--listen-client-urls", NULL);
    (void)option_set(o, OPT_LISTEN_PEER_URLS,
        is_ipv6 ? "https://[::]:2380" : "https://0.0.0.0:2380", "--listen-peer-urls", NULL);
}

/* Both go into the files of services as they are. */
static int check_host_facts(const struct options *o, struct err *reterr)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/";
    const char *address = option_string(o, OPT_ADDRESS), *at = option_string(o, OPT_LABELS);
    const char *colon = strchr(address, ':');

    if (address[strspn(address, plain)] != '\0' || strchr(address, '/') != NULL ||
        (colon != NULL && colon == strrchr(address, ':'))) {
        return err_set(reterr, -EINVAL, "%s: expected an IP address or a host name, without a port",
            option_origin(o, OPT_ADDRESS));
    }
    for (; *at != '\0'; at += strspn(at, ", ")) {
        size_t len = strspn(at, plain);

        if (len == 0 || at[len] != '=') {
            return err_set(reterr, -EINVAL,
                "%s: expected labels such as zone=a,rack=7, of letters, digits and -_.:/",
                option_origin(o, OPT_LABELS));
        }
        at += len + 1 + strspn(at + len + 1, plain);
    }
    return 0;
}

static int check_dns_name(const struct options *o, struct err *reterr)
{
    const char *name = option_string(o, OPT_DNS_NAME);

    while (isalnum((unsigned char)*name) || *name == '-' ||
        (*name == '.' && isalnum((unsigned char)name[1]))) {
        name++;
    }
    return *name == '\0' ? 0
                         : err_set(reterr, -EINVAL,
                               "%s: expected a name such as decree.example.org, without a scheme, "
                               "a port or a last dot",
                               option_origin(o, OPT_DNS_NAME));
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
        rc = read_file_and_role(o, reterr);
    }
    if (rc == 0 && getenv(UNIT_VARIABLE) != NULL) {
        (void)option_set(o, OPT_DATA_DIR, DATA_DIR_DEFAULT, UNIT_VARIABLE, NULL);
        (void)option_set(o, OPT_STATE_DIR, DATA_DIR_DEFAULT "-agent", UNIT_VARIABLE, NULL);
    }
    rc = rc == 0 ? check_host_facts(o, reterr) : rc;
    rc = rc == 0 ? check_dns_name(o, reterr) : rc;
    if (rc == 0 && option_is_set(o, OPT_JOIN) && program != FOR_RESTORE) {
        rc = check_token(o, reterr);
    }
    if (rc == 0 && program == FOR_BOTH && options_have_store(o)) {
        set_secure_defaults(o);
    }
    rc = rc == 0 ? options_split_lists(o, reterr) : rc;
    if (rc == 0 && (program & FOR_STORE) != 0) {
        uint64_t ms, revisions, ttl_s;

        rc = option_retention(o, &ms, &revisions, reterr);
        rc = rc == 0 ? option_token_ttl(o, &ttl_s, reterr) : rc;
    }
    return rc;
}

/* ---- the start of a program ---- */

static void print_help(enum option_program program, const char *program_name)
{
    (void)printf("usage: %s [--option VALUE]…\n\n", program_name);
    for (int i = 0; i < OPT_END; i++) {
        const struct option_row *row = &option_rows[i];

        if ((row->program & program) == 0) {
            continue;
        }
        (void)printf("  --%s%s%s\n        %s", row->flag, row->kind == OPTION_FLAG ? "" : " ",
            row->kind == OPTION_FLAG ? "" : row->hint, row->help);
        if (row->kind != OPTION_FLAG && row->fallback[0] != '\0') {
            (void)printf(" [%s]", row->fallback);
        }
        (void)printf("\n");
    }
    (void)printf(
        "  --version\n        print the version and exit\n"
        "\nEach option may also stand in the environment (DECREE_DATA_DIR for --data-dir, or "
        "etcd's\n"
        "ETCD_DATA_DIR) or in the configuration file (data-dir = …). A flag wins over DECREE_*, "
        "that\n"
        "over ETCD_*, and that over the file. Options that only etcd needs are accepted with a "
        "warning.\n");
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
    enum log_level level;
    int rc = options_read(o, program, argc, argv, &e);

    if (rc == OPTIONS_HELP) {
        print_help(program, name);
        return 0;
    }
    if (rc == OPTIONS_VERSION) {
        (void)printf("%s %s\n", name, release_version);
        commit_print();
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
