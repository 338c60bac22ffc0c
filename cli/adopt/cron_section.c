/* A section spells out all that cron implies, so it can move to another service on its own.
 * The command stays as its author wrote it. Only a command with input, or with text that a service
 * file would cut, is quoted and passed to its shell by /bin/sh. */
#include "cron_section.h"

#include <ctype.h>
#include <fnmatch.h>

#include "adoption_name.h"
#include "calendar.h"
#include "ini_file.h"
#include "service_job.h"
#include "shell_word.h"

/* ---- the name ---- */

static bool names_the_work(const char *name)
{
    static const char *const helpers[] = {"sh", "bash", "env", "exec", "nice", "ionice", "nohup",
        "flock", "*.lock", "timeout", "chronic", "sudo", "if", "then", "php*", "python*", "perl",
        "ruby", "node", "bundle"};

    for (size_t i = 0; i < ARRAY_SIZE(helpers); i++) {
        if (fnmatch(helpers[i], name, 0) == 0) {
            return false;
        }
    }
    return isalpha((unsigned char)name[0]);
}

char *cron_section_topic(const struct crontab_line *line)
{
    static const char *const preludes[] = {
        "cd", "test", "[", "[[", "command", "sleep", ".", "source"};
    static const char separators[] = " \t;&|()'\"";
    _cleanup_free_ char *words = xstrdup(line->command);

    for (char *rest = words; rest != NULL;) {
        const char *word = strsep(&rest, separators), *slash = strrchr(word, '/');
        const char *name = slash != NULL ? slash + 1 : word;

        if (names_find(preludes, ARRAY_SIZE(preludes), word) >= 0) {
            (void)strsep(&rest, ";&|");
        } else if (strchr(word, '=') == NULL && names_the_work(name)) {
            return adoption_plain_name(bytes_make(name, strcspn(name, ".")));
        }
    }
    return xstrdup("job");
}

/* ---- variables ---- */

/* {NAME: value}. A job gets HOME and LOGNAME from its user, and cron lets no crontab set LOGNAME.
 */
static json_t *variables_of(const struct crontab_line *line, struct texts inherited)
{
    json_t *all = json_object(), *own = json_object();

    for (size_t i = 0; i < inherited.n; i++) {
        const char *name = inherited.items[i];
        const size_t len = strcspn(name, "=");

        (void)json_object_setn_new(all, name, len, json_string(name + len + 1));
    }
    (void)json_object_del(all, "HOME");
    field_set_text(all, "SHELL", crontab_shell(line));
    for (const struct crontab_line *v = line->above; v != NULL; v = v->above) {
        if (json_object_get(own, v->name) == NULL) {
            (void)json_object_set_new(own, v->name, json_string(v->value));
        }
    }
    (void)json_object_update_new(all, own);
    (void)json_object_del(all, "LOGNAME");
    return all;
}

static void append_word(struct strbuf *out, const char *before, const char *text)
{
    _cleanup_free_ char *word = shell_word(text);

    strbuf_printf(out, "%s%s", before, word);
}

static void append_variables(struct strbuf *out, json_t *variables)
{
    const json_t *value;
    const char *name;

    json_object_foreach(variables, name, value)
    {
        strbuf_printf(out, "env   = %s", name);
        append_word(out, "=", json_string_value(value));
        strbuf_append_char(out, '\n');
    }
}

/* ---- the command ---- */

/* A service file ends a command at a # after a blank. The shell may go on, as in ${a:- #b}. */
static bool can_stay_unquoted(const char *command)
{
    _cleanup_free_ char *raw = xasprintf(" %s", command);
    _cleanup_ini_ struct ini probe = {.path = "", .raw = raw};
    const char *read = ini_command(&probe), *rest = command + strlen(read);

    if (strchr("'\"", read[0]) != NULL || strncmp(read, command, strlen(read)) != 0) {
        return false;
    }
    rest += strspn(rest, " \t");
    return *rest == '\0' || (*rest == '#' && strpbrk(rest, "}`)\"'") == NULL);
}

static void append_input(struct strbuf *out, const char *input)
{
    _cleanup_strbuf_ struct strbuf escaped = {0};

    for (const char *c = input; *c != '\0'; c++) {
        if (*c == '\n' || *c == '\\') {
            strbuf_append_str(&escaped, *c == '\n' ? "\\n" : "\\\\");
        } else {
            strbuf_append_char(&escaped, *c);
        }
    }
    append_word(out, "printf %b ", strbuf_cstr(&escaped));
    strbuf_append_str(out, " | ");
}

static void append_command(struct strbuf *out, const struct crontab_line *line)
{
    if (line->input[0] == '\0' && can_stay_unquoted(line->command)) {
        ini_append_pair(out, "shell", crontab_shell(line));
        strbuf_printf(out, "run   = %s\n", line->command);
        return;
    }
    strbuf_append_str(out, "shell = /bin/sh\nrun   = ");
    if (line->input[0] != '\0') {
        append_input(out, line->input);
    }
    append_word(out, "", crontab_shell(line));
    append_word(out, " -c ", line->command);
    strbuf_append_char(out, '\n');
}

const char *cron_section_write(
    const struct crontab_line *line, const struct cron_survey *s, struct strbuf *out)
{
    const char *directory = s->lines[line->number - 1].directory;
    json_auto_t *variables = variables_of(line, s->variables);
    _cleanup_free_ char *on = xasprintf("%s %s", line->schedule, s->zone), *calendar = NULL;

    if (calendar_clean(bytes_str(on), &calendar, NULL) < 0) {
        return "its schedule and time zone fit no calendar of a job";
    }
    if (json_object_size(variables) > SERVICE_JOB_VARIABLES_MAX) {
        return "it has too many variables for a job";
    }
    strbuf_printf(out, "on    = %s\nhosts = all\n", on);
    ini_append_pair(out, "user ", line->user);
    ini_append_pair(out, "dir  ", directory != NULL ? directory : "~");
    append_variables(out, variables);
    append_command(out, line);
    return NULL;
}
