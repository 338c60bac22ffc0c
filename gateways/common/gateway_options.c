/* The sources are read from the strongest to the weakest, and a source fills only settings that
 * have no origin yet. Values stay texts: the gateway checks them when it starts. */
#include "gateway_options.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>

#include "address.h"
#include "commit.h"
#include "file.h"
#include "ini_file.h"
#include "release.h"
#include "suggest.h"

static const struct gateway_option common[] = {
    {"endpoints", "URLS", "http://127.0.0.1:2379",
        "members of the store, with commas; a token of --join names them too"},
    {"join", "TOKEN", "", "log in with a token of decree token create --for USER; needed once"},
    {"username", "NAME", "", "log in as this user of the store, with --password-file"},
    {"password-file", "FILE", "", "file with the password of --username in its first line"},
    {"cacert", "FILE", "", "CAs of https:// endpoints (PEM) [the CAs of this host]"},
    {"cert", "FILE", "", "log in with this certificate (PEM)"},
    {"key", "FILE", "", "its key (PEM)"},
    {"state-dir", "DIR", "", "directory for the login and for what a restart needs"},
    {"listen-metrics", "ADDRESSES", "", "serve /metrics and /health on HOST:PORT [nowhere]"},
    {"log-level", "error|warn|info|debug", "info", "detail of the log on standard error"},
    {"config-file", "FILE", "", "file with these options as lines of name = value"},
    {0},
};

static struct gateway_setting *find(const struct gateway_options *o, const char *name)
{
    for (size_t i = 0; i < o->n; i++) {
        if (strcmp(o->settings[i].option->name, name) == 0) {
            return &o->settings[i];
        }
    }
    return NULL;
}

static struct gateway_setting *get(const struct gateway_options *o, const char *name)
{
    struct gateway_setting *s = find(o, name);

    decree_assert(s != NULL);
    return s;
}

static void set(struct gateway_setting *s, const char *value, char *origin_consume)
{
    free(s->value);
    free(s->origin);
    s->value = xstrdup(value);
    s->origin = origin_consume;
}

static void add_rows(struct gateway_options *o, const struct gateway_option *row)
{
    for (; row->name != NULL; row++) {
        LIST_ADD(o->settings, o->n) =
            (struct gateway_setting){.option = row, .value = xstrdup(row->fallback)};
    }
    o->epilogue = row->help != NULL ? row->help : o->epilogue;
}

void gateway_options_init(
    struct gateway_options *o, const char *program, const struct gateway_option *own)
{
    _cleanup_free_ char *state_dir = xasprintf("/var/lib/%s", program);

    *o = (struct gateway_options){.program = program};
    add_rows(o, own);
    add_rows(o, common);
    set(get(o, "state-dir"), state_dir, NULL);
}

void gateway_options_deinit(struct gateway_options *o)
{
    for (size_t i = 0; i < o->n; i++) {
        free(o->settings[i].value);
        free(o->settings[i].origin);
    }
    free(o->settings);
}

/* ---- sources ---- */

static char *variable_of(const struct gateway_options *o, const char *name)
{
    char *variable = xasprintf("%s_%s", o->program, name);

    for (char *p = variable; *p != '\0'; p++) {
        *p = (char)(*p == '-' ? '_' : toupper((unsigned char)*p));
    }
    return variable;
}

static void print_help(const struct gateway_options *o)
{
    _cleanup_free_ char *variable = variable_of(o, "state-dir");

    (void)printf("usage: %s [--option VALUE]…\n\n", o->program);
    for (const struct gateway_setting *s = o->settings; s < o->settings + o->n; s++) {
        (void)printf("  --%s %s\n        %s", s->option->name, s->option->hint, s->option->help);
        if (s->origin == NULL && s->value[0] != '\0') {
            (void)printf(" [%s]", s->value);
        }
        (void)printf("\n");
    }
    (void)printf("  --version\n        print the version and exit\n\n"
                 "Each option may also stand in the environment, as %s.\n"
                 "A flag wins over the variable, and the variable over the file.\n",
        variable);
    if (o->epilogue != NULL) {
        (void)printf("\n%s\n", o->epilogue);
    }
}

static int unknown(const struct gateway_options *o, const char *name, struct err *reterr)
{
    struct suggestion near = {0};

    for (size_t i = 0; i < o->n; i++) {
        suggestion_offer(&near, name, o->settings[i].option->name);
    }
    return near.best != NULL
        ? err_set(reterr, -EINVAL, "unknown option \"%s\"; did you mean %s?", name, near.best)
        : err_set(reterr, -EINVAL, "unknown option \"%s\" (%s --help lists all)", name, o->program);
}

static int read_flags(struct gateway_options *o, int argc, char **argv, struct err *reterr)
{
    for (int i = 1; i < argc; i++) {
        char *word = argv[i] + strspn(argv[i], "-"), *value = strchr(word, '=');
        _cleanup_free_ char *name = xstrndup(word, strcspn(word, "="));
        struct gateway_setting *s = find(o, name);

        if (strcmp(name, "help") == 0 || strcmp(name, "h") == 0) {
            print_help(o);
            return GATEWAY_OPTIONS_PRINTED;
        }
        if (strcmp(name, "version") == 0) {
            (void)printf("%s %s\n", o->program, release_version);
            commit_print();
            return GATEWAY_OPTIONS_PRINTED;
        }
        if (word == argv[i]) {
            return err_set(reterr, -EINVAL, "\"%s\" is not an option (--help lists all)", name);
        }
        if (s == NULL) {
            return unknown(o, name, reterr);
        }
        if (value == NULL && (i + 1 == argc || strncmp(argv[i + 1], "--", 2) == 0)) {
            return err_set(reterr, -EINVAL, "--%s needs a value: %s", name, s->option->hint);
        }
        if (s->origin != NULL) {
            return err_set(reterr, -EINVAL, "--%s is given twice; a list has commas", name);
        }
        value = value != NULL ? value + 1 : argv[++i];
        set(s, value, xasprintf("--%s", name));
        if (strcmp(name, "join") == 0) { /* all users of the host see the command line */
            memset(value, 'x', strlen(value));
        }
    }
    return 0;
}

static void read_environment(struct gateway_options *o)
{
    for (struct gateway_setting *s = o->settings; s < o->settings + o->n; s++) {
        _cleanup_free_ char *variable = variable_of(o, s->option->name);
        const char *value = getenv(variable);

        if (s->origin == NULL && value != NULL && value[0] != '\0') {
            set(s, value, TAKE_PTR(variable));
        }
    }
}

/* lines: where the file has set each option so far. */
static int read_pair(struct gateway_options *o, struct ini *ini, int *lines, struct err *reterr)
{
    struct ini_value value;
    size_t i = 0;

    while (i < o->n && !ini_name_is(ini, o->settings[i].option->name)) {
        i++;
    }
    if (i == o->n) {
        (void)unknown(o, ini->name, reterr);
        err_prefix(reterr, "%s:%d", ini->path, ini->line);
        return -EINVAL;
    }
    if (lines[i] != 0) {
        return err_set(reterr, -EINVAL, "%s:%d: line %d sets %s too; a list has commas", ini->path,
            ini->line, lines[i], ini->name);
    }
    lines[i] = ini->line;
    if (ini_value(ini, &value, reterr) < 0 || ini_check_comment(ini, value, '#', reterr) < 0) {
        return -EINVAL;
    }
    if (o->settings[i].origin == NULL) {
        set(&o->settings[i], value.text, xasprintf("%s:%d", ini->path, ini->line));
    }
    return 0;
}

static int read_file(struct gateway_options *o, const char *path, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_ini_ struct ini ini = {0};
    _cleanup_free_ int *lines = xcalloc(o->n, sizeof(*lines));
    int rc = file_read(path, INI_BYTES_MAX, &saved, reterr);

    if (rc < 0) {
        return rc;
    }
    rc = ini_init(&ini, path, strbuf_bytes(&saved), reterr);
    while (rc >= 0 && (rc = ini_next(&ini, reterr)) > 0) {
        rc = rc == INI_PAIR ? read_pair(o, &ini, lines, reterr)
                            : err_set(reterr, -EINVAL, "%s:%d: sections are not used: remove [%s]",
                                  path, ini.line, ini.name);
    }
    return rc;
}

int gateway_options_read(struct gateway_options *o, int argc, char **argv, struct err *reterr)
{
    int rc = read_flags(o, argc, argv, reterr);
    const char *path;

    if (rc != 0) {
        return rc;
    }
    read_environment(o);
    path = gateway_option(o, "config-file");
    return path[0] != '\0' ? read_file(o, path, reterr) : 0;
}

/* ---- values ---- */

const char *gateway_option(const struct gateway_options *o, const char *name)
{
    return get(o, name)->value;
}

bool gateway_option_is_set(const struct gateway_options *o, const char *name)
{
    return get(o, name)->origin != NULL;
}

const char *gateway_option_node(const struct gateway_options *o)
{
    const struct gateway_setting *s = find(o, "node");

    return s == NULL ? NULL : s->origin != NULL ? s->value : address_host_name();
}

int gateway_option_blame(const struct gateway_options *o, const char *name, struct err *reterr)
{
    const char *origin = get(o, name)->origin;

    if (origin != NULL) {
        err_prefix(reterr, "%s", origin);
    } else {
        err_prefix(reterr, "--%s", name);
    }
    return reterr != NULL && reterr->code < 0 ? reterr->code : -EINVAL;
}

int gateway_option_number(
    const struct gateway_options *o, const char *name, int min, int max, struct err *reterr)
{
    const char *text = gateway_option(o, name);
    char *end;
    long long number = strtoll(text, &end, 10);

    if (end == text || *end != '\0' || number < min || number > max) {
        (void)err_set(
            reterr, -EINVAL, "\"%s\" is not a whole number from %d to %d", text, min, max);
        return gateway_option_blame(o, name, reterr);
    }
    return (int)number;
}

int gateway_option_boolean(const struct gateway_options *o, const char *name, struct err *reterr)
{
    int value = ini_boolean(gateway_option(o, name));

    if (value < 0) {
        (void)err_set(reterr, -EINVAL, "\"%s\" is neither yes nor no", gateway_option(o, name));
        return gateway_option_blame(o, name, reterr);
    }
    return value;
}
