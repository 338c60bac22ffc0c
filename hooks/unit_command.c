/* Cuts a command line into simple commands at the operators of a shell, and finds the verb and the
 * units in each of them. This is no parser of a shell: quotes only separate words. */
#include "unit_command.h"

#include "argv.h"
#include "buf.h"
#include "unit_job.h"

#define OPERATORS ";&|()`\n"
#define BLANKS " \t'\""

struct findings {
    bool restarts;
    bool names_service, may_start_service;
    unsigned verbs; /* their units are listed */
    struct str_list *units;
};

static unsigned verb_of(const char *word)
{
    static const char *const restarts[] = {"restart", "try-restart", "condrestart"};
    static const char *const reloads[] = {
        "reload", "force-reload", "reload-or-restart", "try-reload-or-restart"};
    static const char *const uses[] = {"kill", "is-active", "is-active-or-stopped", "status"};

    if (names_find(restarts, ARRAY_SIZE(restarts), word) >= 0) {
        return UNIT_RESTARTS;
    }
    if (names_find(reloads, ARRAY_SIZE(reloads), word) >= 0) {
        return UNIT_RELOADS;
    }
    if (strcmp(word, "start") == 0) {
        return UNIT_STARTS;
    }
    return names_find(uses, ARRAY_SIZE(uses), word) >= 0 ? UNIT_USES : 0;
}

static bool may_start(const char *word)
{
    static const char *const starts[] = {"start", "restart", "reload-or-restart", "force-reload"};

    return names_find(starts, ARRAY_SIZE(starts), word) >= 0;
}

static void note_unit(struct findings *f, const char *word, const char *name)
{
    const unsigned verb = verb_of(word);
    _cleanup_free_ char *unit = unit_job_full_name(name);
    const char *kind = strrchr(unit, '.');

    if (verb == UNIT_RESTARTS && strcmp(kind, ".timer") != 0) {
        f->restarts = true;
    }
    if (verb != 0 && strcmp(kind, ".service") == 0) {
        f->names_service = true;
        f->may_start_service = f->may_start_service || may_start(word);
    }
    if ((verb & f->verbs) == 0) {
        return;
    }
    if (strcmp(kind, ".service") == 0 && unit_job_is_unit_name(name)) {
        LIST_ADD(f->units->items, f->units->n) = TAKE_PTR(unit);
    }
}

/* The units follow the verb, up to a redirection or a comment. */
static void read_systemctl(struct findings *f, char *const *words, size_t n)
{
    const char *verb = "";

    for (size_t i = 0; i < n && strpbrk(words[i], "<>#") == NULL; i++) {
        if (verb_of(verb) == 0) {
            verb = words[i];
        } else if (words[i][0] != '-') {
            note_unit(f, verb, words[i]);
        }
    }
}

static void read_simple_command(struct findings *f, char *text)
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

        if (strcmp(program, "systemctl") == 0) {
            read_systemctl(f, words + i + 1, n - i - 1);
            return;
        }
        if (strcmp(program, "service") == 0 && i + 2 < n) {
            note_unit(f, words[i + 2], words[i + 1]);
        }
    }
}

static void read_command(struct findings *f, char *const *argv)
{
    struct strbuf line = {0};
    _cleanup_free_ char *text = NULL;

    if (argv == NULL) {
        return;
    }
    if (unit_job_is_named(argv[0]) && argv[1] != NULL) {
        note_unit(f, strchr(argv[0], ':') + 1, argv[1]);
        return;
    }
    for (; *argv != NULL; argv++) {
        strbuf_printf(&line, "%s ", *argv);
    }
    text = strbuf_take_cstr(&line);
    for (char *rest = text; rest != NULL;) {
        read_simple_command(f, strsep(&rest, OPERATORS));
    }
}

bool unit_command_restarts(char *const *argv)
{
    struct findings f = {0};

    read_command(&f, argv);
    return f.restarts;
}

bool unit_command_leaves_stopped(char *const *argv)
{
    struct findings f = {0};

    read_command(&f, argv);
    return f.names_service && !f.may_start_service;
}

void unit_command_list_services(char *const *argv, struct str_list *units)
{
    unit_command_list_by_verb(argv, ~0U, units);
}

void unit_command_list_by_verb(char *const *argv, unsigned verbs, struct str_list *units)
{
    read_command(&(struct findings){.verbs = verbs, .units = units}, argv);
}
