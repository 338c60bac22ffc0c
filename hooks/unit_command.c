/* Cuts a command line into simple commands at the operators of a shell, and finds the verb and the
 * units in each of them. This is no parser of a shell: quotes only separate words. */
#include "unit_command.h"

#include "argv.h"
#include "buf.h"
#include "replace.h"
#include "unit_file.h"
#include "unit_job.h"

#define OPERATORS ";&|()`\n"
#define BLANKS " \t'\""

static const struct verb {
    const char *word;
    enum unit_verb kind;
    bool starts_stopped;
} known_verbs[] = {
    {"restart", UNIT_RESTARTS, true},
    {"try-restart", UNIT_RESTARTS, false},
    {"condrestart", UNIT_RESTARTS, false},
    {"reload", UNIT_RELOADS, false},
    {"force-reload", UNIT_RELOADS_OR_RESTARTS, true},
    {"reload-or-restart", UNIT_RELOADS_OR_RESTARTS, true},
    {"try-reload-or-restart", UNIT_RELOADS_OR_RESTARTS, false},
    {"start", UNIT_STARTS, true},
    {"kill", UNIT_USES, false},
    {"is-active", UNIT_USES, false},
    {"is-active-or-stopped", UNIT_USES, false},
    {"reset-failed", UNIT_USES, false},
    {"status", UNIT_USES, false},
};

struct reading {
    struct unit_command found;
    bool names_service, may_start_service;
};

static const struct verb *verb_of(const char *word)
{
    for (size_t i = 0; i < ARRAY_SIZE(known_verbs); i++) {
        if (strcmp(word, known_verbs[i].word) == 0) {
            return &known_verbs[i];
        }
    }
    return NULL;
}

static void note_unit(struct reading *r, const struct verb *verb, const char *name)
{
    _cleanup_free_ char *unit = unit_job_full_name(name);
    const bool is_service = unit_name_is(unit, ".service"), is_plain = unit_job_is_unit_name(name);
    const bool is_of_daemon = is_service || unit_name_is(unit, ".socket");

    if (verb->kind == UNIT_RESTARTS && !unit_name_is(unit, ".timer")) {
        r->found.restarts = true;
    }
    if (is_service) {
        r->names_service = true;
        r->may_start_service = r->may_start_service || verb->starts_stopped;
    }
    if (!is_of_daemon || !is_plain || strcmp(verb->word, "kill") == 0) {
        r->found.does_more = true;
    }
    if (is_plain) {
        LIST_ADD(r->found.uses, r->found.n) = (struct unit_use){TAKE_PTR(unit), verb->kind};
    }
}

/* The units follow the verb, up to a redirection or a comment. */
static void read_systemctl(struct reading *r, char *const *words, size_t n)
{
    const struct verb *verb = NULL;

    for (size_t i = 0; i < n && strpbrk(words[i], "<>#") == NULL; i++) {
        if (words[i][0] == '-' || strcmp(words[i], "daemon-reload") == 0) {
            continue;
        }
        if (verb != NULL) {
            note_unit(r, verb, words[i]);
        } else {
            verb = verb_of(words[i]);
            r->found.does_more = r->found.does_more || verb == NULL;
        }
    }
}

static bool does_nothing_itself(const char *program)
{
    static const char *const words[] = {"sudo", "sh", "bash", "exec", "true", "timeout", "sleep"};

    return strchr("-0123456789", program[0]) != NULL ||
        names_find(words, ARRAY_SIZE(words), program) >= 0;
}

static void read_simple_command(struct reading *r, char *text)
{
    _cleanup_free_ char **words = NULL;
    char *rest = NULL;
    size_t n = 0;

    for (char *w = strtok_r(text, BLANKS, &rest); w != NULL; w = strtok_r(NULL, BLANKS, &rest)) {
        LIST_ADD(words, n) = w;
    }
    for (size_t i = 0; i < n; i++) {
        const char *slash = strrchr(words[i], '/');
        const char *program = slash != NULL ? slash + 1 : words[i];
        const struct verb *verb = i + 2 < n ? verb_of(words[i + 2]) : NULL;

        if (strcmp(program, "systemctl") == 0) {
            read_systemctl(r, words + i + 1, n - i - 1);
            return;
        }
        if (strcmp(program, "service") == 0 && verb != NULL) {
            note_unit(r, verb, words[i + 1]);
            return;
        }
        r->found.does_more = r->found.does_more || !does_nothing_itself(program);
    }
}

static void read_script(struct reading *r, char *const *argv)
{
    _cleanup_strbuf_ struct strbuf line = {0};
    _cleanup_free_ char *text = NULL, *without_reloads = NULL;

    for (; *argv != NULL; argv++) {
        strbuf_printf(&line, "%s ", *argv);
    }
    text = text_replace(strbuf_cstr(&line), ">&", ">");
    without_reloads = text_replace(text, "reload-or-restart", "");
    r->found.may_use_start = strstr(without_reloads, "restart") != NULL;
    for (char *rest = text; rest != NULL;) {
        read_simple_command(r, strsep(&rest, OPERATORS));
    }
}

/* A `systemd:` job resets the start limit of its unit. */
struct unit_command unit_command_read(char *const *argv)
{
    struct reading r = {0};
    const struct verb *verb;

    if (argv == NULL) {
        return r.found;
    }
    verb = unit_job_is_named(argv[0]) ? verb_of(strchr(argv[0], ':') + 1) : NULL;
    if (verb != NULL && argv[1] != NULL) {
        note_unit(&r, verb, argv[1]);
    } else {
        read_script(&r, argv);
    }
    r.found.leaves_stopped = r.names_service && !r.may_start_service;
    return r.found;
}

void unit_command_deinit(struct unit_command *c)
{
    for (size_t i = 0; i < c->n; i++) {
        free(c->uses[i].unit);
    }
    free(c->uses);
    *c = (struct unit_command){0};
}

void unit_command_list(const struct unit_command *c, unsigned verbs, struct str_list *units)
{
    for (size_t i = 0; i < c->n; i++) {
        if ((c->uses[i].verb & verbs) != 0 && unit_name_is(c->uses[i].unit, ".service")) {
            LIST_ADD(units->items, units->n) = xstrdup(c->uses[i].unit);
        }
    }
}
