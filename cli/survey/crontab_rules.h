/* Finds the lines of a crontab that must stay in cron on any host. Pure. */
#ifndef DECREE_CLI_CRONTAB_RULES_H
#define DECREE_CLI_CRONTAB_RULES_H

#include "crontab.h"
#include "fleet_json.h"

struct crontab_verdict {
    const char *why_stays; /* NULL for a comment, a variable, and a command that can move */
    const char *why_holds; /* of a variable: why the commands below it stay; or NULL */
    bool has_password;     /* a guess, also for comments */
    bool is_malformed;     /* cron may ignore the whole file because of this line */
};

/* Returns a verdict for each line, in the arena. inherited: NAME=VALUE from the host.
 * No reason quotes the crontab. */
struct crontab_verdict *crontab_judge(
    struct arena *a, const struct crontab *tab, struct texts inherited);
/* Whether the text is UTF-8 without control characters, tabs aside. */
bool crontab_is_printable(const char *text);

#endif
