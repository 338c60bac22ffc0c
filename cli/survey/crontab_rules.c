/* A line moves only if its job does what cron did, and shows no password to the host's users, who
 * can read all units. Commands are judged by their words, without a parser of the shell. A wrong
 * suspicion does no harm, since the line then goes on running in cron. */
#include "crontab_rules.h"

#include <ctype.h>
#include <fnmatch.h>
#include <regex.h>

#include "buf.h"
#include "cron.h"
#include "job_shell.h"

#define SECRET_NAME "(pass(wd|word|phrase)?|pwd?|secret|token|key|auth(orization)?|credentials?)"
#define PROGRAM(names) "(^|[ \t;&|(]|bin/)(" names ")($|[ \t;&|)])"
#define FLAG_OF(programs, flag) "(" programs ")([^;&|]|\"[^\"]*\"|'[^']*')*[ \t]" flag

enum pattern { PASSWORD, BACKGROUND, BASH_REDIRECTION, OUTPUT_BY_NAME, SHUTDOWN, ONCE, PATTERNS };

enum { TOKEN_BYTES_MIN = 20, CASE_CHANGES_MIN = 4 };

static const char *const pattern_texts[PATTERNS] = {
    [PASSWORD] = SECRET_NAME
    "(_base|_?[0-9]+)?[\"']?[ \t]*(=|:[ \t\"'])"
    "|(pass(word)?|-token|-key|authorization):"
    "|(pass(wd|word)?|pwd|key|secret|token)_[a-z_]*[ \t]*=[ \t\"']*[^ \t\"'/]"
    "|[ \t]-[-a-z]*" SECRET_NAME "[ \t]+[^-/>]"
    "|://[^/ \t]*:[^ \t]*@"
    "|[ \t](-[a-z]*u|--user)[ \t=]*[^ \t:,+][^ \t:,]*[:,%][^/ \t]"
    "|bearer[ \t]|identified by|password[ \t]+(is|['\"])|chpasswd|sshpass|-stdin|passphrase-fd"
    "|\\|[ \t]*sudo[ \t]+-s|%user[ \t]"
    "|[0-9a-f]{8}(-[0-9a-f]{4}){3}-"
    "|" FLAG_OF("mysql|maria|xtrabackup", "-p[^ \t]") "|" FLAG_OF(
        "mydumper|ncftp|\\<rar|mongo|login|ipmitool|sqlcmd|7z|\\<zip|mosquitto",
        "-h?p") "|" FLAG_OF("redis-cli|valkey-cli", "-a") "|" FLAG_OF("ldap",
        "-w") "|" FLAG_OF("openssl", "-k[ \t]") "|(sqlplus|expdp)[ \t].*[a-z0-9]/",
    [BACKGROUND] =
        "[^&<>|\\]&($|[ \t)\"']|disown)|(pgrep|pidof)[ \t].*\\|\\||ssh[ \t]+-[a-z]*f[a-z]|" PROGRAM(
            "autossh|setsid|screen|tmux|start-stop-daemon|daemonize|pm2|--daemon(ize)?"),
    [BASH_REDIRECTION] = "[^&]&>",
    [OUTPUT_BY_NAME] = "/dev/(stdout|stderr|fd/[12])",
    [SHUTDOWN] = PROGRAM("reboot|shutdown|poweroff|halt"),
    [ONCE] = PROGRAM("decree[ \t]+once"),
};

struct judging {
    struct arena *memory;
    regex_t patterns[PATTERNS];
    struct crontab_verdict *verdicts;
    const char *why_all_stay;
};

static bool matches(const struct judging *j, enum pattern id, const char *text)
{
    return regexec(&j->patterns[id], text, 0, NULL, 0) == 0;
}

bool crontab_is_printable(const char *text)
{
    const struct bytes all = bytes_str(text);

    for (size_t at = 0, len; at < all.len; at += len) {
        len = bytes_utf8_len(all, at);
        if (len == 0 || (iscntrl(all.data[at]) && text[at] != '\t')) {
            return false;
        }
    }
    return true;
}

/* As in the URL of a webhook. */
static bool has_random_word(const char *text)
{
    size_t len = 0, n_digits = 0;

    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        if (!isalnum(*c)) {
            len = n_digits = 0;
            continue;
        }
        n_digits += isdigit(*c) != 0;
        if (++len >= TOKEN_BYTES_MIN && n_digits > 0) {
            return true;
        }
    }
    return false;
}

/* A token in base64url also has - and _. Unlike a file name, it often changes its case. */
static bool has_base64_word(const char *text)
{
    size_t len = 0, n_changes = 0;

    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        if (!isalnum(*c) && strchr("-_", *c) == NULL) {
            len = n_changes = 0;
            continue;
        }
        n_changes += islower(c[0]) && isupper(c[1]);
        if (++len >= TOKEN_BYTES_MIN && n_changes >= CASE_CHANGES_MIN) {
            return true;
        }
    }
    return false;
}

/* The time of a search grows with the square of the length, so a huge line is not searched. */
static bool may_have_password(const struct judging *j, const char *text)
{
    if (strlen(text) / 2 > CRONTAB_TEXT_MAX) {
        return true;
    }
    return has_random_word(text) || has_base64_word(text) || matches(j, PASSWORD, text);
}

/* ---- variables ---- */

static const char *why_not_passed(const struct judging *j, const char *assignment)
{
    if (may_have_password(j, assignment)) {
        return "may hold a password";
    }
    if (!job_shell_is_assignment(assignment) || !crontab_is_printable(assignment)) {
        return "has characters that a service file cannot hold";
    }
    return strlen(assignment) >= CRONTAB_TEXT_MAX ? "is too long" : NULL;
}

static bool is_plain_path(const char *path)
{
    return path[0] == '/' && strpbrk(path, " \t\"'#;,{") == NULL;
}

static const char *why_variable_holds(const struct judging *j, const struct crontab_line *line)
{
    _cleanup_free_ char *assignment = xasprintf("%s=%s", line->name, line->value);
    const bool is_path = strcmp(line->name, "SHELL") == 0 || strcmp(line->name, "HOME") == 0;

    if (strcmp(line->name, "CRON_TZ") == 0 || strcmp(line->name, "RANDOM_DELAY") == 0) {
        return "changes the time in some crons, but not in Debian's";
    }
    if (is_path && !is_plain_path(line->value)) {
        return "is not a plain absolute path";
    }
    return why_not_passed(j, assignment);
}

static const char *why_held(const struct judging *j, const struct crontab_line *line)
{
    for (const struct crontab_line *v = line->above; v != NULL; v = v->above) {
        const char *why = j->verdicts[v->number - 1].why_holds;

        if (why != NULL && crontab_value(line, v->name, NULL) == v->value) {
            _cleanup_free_ char *text = xasprintf("its variable in line %zu %s", v->number, why);

            return text_keep(j->memory, text);
        }
    }
    return j->why_all_stay;
}

static void judge_inherited(struct judging *j, const char *assignment)
{
    const char *why = why_not_passed(j, assignment);

    if (why != NULL) {
        _cleanup_free_ char *text =
            xasprintf("a variable in /etc/environment or /etc/default/locale %s", why);

        j->why_all_stay = text_keep(j->memory, text);
    }
}

/* ---- commands ---- */

static const char *why_command_stays(const struct judging *j, const struct crontab_line *line)
{
    const bool is_bash = fnmatch("*/bash", crontab_shell(line), 0) == 0;

    if (j->verdicts[line->number - 1].has_password) {
        return "it may hold a password, and each user of a host can read a job";
    }
    if (!crontab_is_printable(line->text)) {
        return "it has a control character, or is not UTF-8";
    }
    if (line->command[0] == '-') {
        return "its command begins with an option, which only some crons know";
    }
    if (!is_bash && matches(j, BASH_REDIRECTION, line->command)) {
        return "&> needs SHELL=/bin/bash; sh puts the command into the background, where a job "
               "would stop it";
    }
    if (matches(j, BACKGROUND, line->command)) {
        return "it may leave a background process, which a job would stop; a daemon needs a [unit]";
    }
    if (matches(j, OUTPUT_BY_NAME, line->command)) {
        return "a job writes to a socket, which /dev/stdout and /dev/stderr cannot open; write >&2";
    }
    if (matches(j, SHUTDOWN, line->command)) {
        return "it may shut the host down, which would cut its job off";
    }
    if (matches(j, ONCE, line->command)) {
        return "decree once makes it a job already";
    }
    return why_held(j, line);
}

/* cron accepts these schedules, although a job does not. */
static bool is_only_for_cron(const char *schedule)
{
    return strcmp(schedule, "@reboot") == 0 ||
        fnmatch("[0-9*]* * [0-9]* * [!*]*", schedule, 0) == 0;
}

static void judge_line(struct judging *j, const struct crontab_line *line)
{
    struct crontab_verdict *v = &j->verdicts[line->number - 1];
    _cleanup_strbuf_ struct strbuf calendar = {0};
    _cleanup_err_ struct err e = {0};

    v->has_password = may_have_password(j, line->text);
    if (line->kind == CRONTAB_COMMENT) {
        return;
    }
    if (line->kind == CRONTAB_VARIABLE) {
        v->why_holds = why_variable_holds(j, line);
    } else if (line->kind == CRONTAB_INVALID) {
        v->why_stays = "it is neither NAME=VALUE nor a schedule with a command of up to 998 bytes";
        v->is_malformed = true;
    } else if (cron_translate(bytes_str(line->schedule), &calendar, &e) < 0) {
        v->why_stays = text_keep(j->memory, e.text);
        v->is_malformed = !is_only_for_cron(line->schedule);
    } else {
        v->why_stays = why_command_stays(j, line);
    }
}

struct crontab_verdict *crontab_judge(
    struct arena *a, const struct crontab *tab, struct texts inherited)
{
    struct judging j = {.memory = a, .verdicts = arena_calloc(a, tab->n + 1, sizeof(*j.verdicts))};

    for (size_t i = 0; i < PATTERNS; i++) {
        const int rc =
            regcomp(&j.patterns[i], pattern_texts[i], REG_EXTENDED | REG_ICASE | REG_NOSUB);

        decree_assert(rc == 0);
    }
    for (size_t i = 0; i < inherited.n; i++) {
        judge_inherited(&j, inherited.items[i]);
    }
    for (size_t i = 0; i < tab->n; i++) {
        judge_line(&j, &tab->lines[i]);
    }
    for (size_t i = 0; i < PATTERNS; i++) {
        regfree(&j.patterns[i]);
    }
    return j.verdicts;
}
