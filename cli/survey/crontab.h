/* Reads a crontab as Debian's cron does. Pure. */
#ifndef DECREE_CLI_CRONTAB_H
#define DECREE_CLI_CRONTAB_H

#include "arena.h"
#include "err.h"

enum {
    CRONTAB_BYTES_MAX = 512 * 1024, /* its copy must fit into a secret */
    CRONTAB_LINES_MAX = 10000,      /* as in cron */
    CRONTAB_ENTRIES_MAX = 1000,     /* lines besides comments; each job repeats the variables */
    CRONTAB_TEXT_MAX = 998,         /* cron's limit for a command or a variable */
};

enum crontab_kind {
    CRONTAB_COMMENT, /* or an empty line */
    CRONTAB_VARIABLE,
    CRONTAB_COMMAND,
    CRONTAB_INVALID,
};

struct crontab_line {
    enum crontab_kind kind;
    size_t number; /* from 1 */
    const char *text;
    const struct crontab_line *above; /* the nearest earlier variable, or NULL */

    const char *name, *value; /* of a variable */

    const char *schedule; /* its fields, with single blanks; their values are not checked */
    const char *user;
    const char *command, *input; /* as the shell gets them */
};

struct crontab {
    struct crontab_line *lines;
    size_t n;
    bool is_repaired; /* it had CRLF, a byte order mark, UTF-16, or no last line break */
};

/* The directory in the absolute path tells whether the lines name their users. The result lies in
 * the arena. Returns 0, or -EINVAL with a text, which quotes no line. */
int crontab_read(
    struct arena *a, const char *path, struct bytes saved, struct crontab *ret, struct err *reterr);
/* Returns 0 if cron would look for a crontab at such a path, or -EINVAL with a text. */
int crontab_check_path(const char *path, struct err *reterr);
bool crontab_is_of_user(const char *path);

/* The value that the crontab gives to the command, or else the fallback. */
const char *crontab_value(const struct crontab_line *line, const char *name, const char *fallback);
const char *crontab_shell(const struct crontab_line *line);

#endif
