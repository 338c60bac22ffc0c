/* The files and facts of a server. The site is drafted from them, perhaps on another machine.
 * Errors are -EINVAL with a text. */
#ifndef DECREE_CLI_SERVER_SURVEY_H
#define DECREE_CLI_SERVER_SURVEY_H

#include "adopted_program.h"
#include "cron_survey.h"
#include "this_host.h"

/* Begin with {0}, and set originals.managed, originals.is_for_adopt and is_for_jobs. The texts lie
 * in the arena of the originals. */
struct server_survey {
    struct originals originals;
    const char *host; /* the name of its agent */
    struct adopted_program program;
    struct tree of_host;        /* the files with the host's name or address, with a sentence */
    struct tree foreign;        /* the files unread by the program, likewise */
    struct tree removed;        /* as from new_host_find_removed */
    struct tree lacking;        /* as from new_host_find_lacking */
    const char *private_parent; /* closed to other users; or NULL */
    bool runs_a_site;
    bool is_for_jobs; /* then the path is a crontab, and `cron` replaces `program` */
    struct cron_survey cron;
};

void server_survey_deinit(struct server_survey *s);

/* Surveys this machine. Blocks. */
int server_survey_take(
    struct server_survey *s, const char *path, const struct this_host *host, struct err *reterr);

/* ---- survey_record.c ---- */

/* The caller's. */
json_t *server_survey_write(const struct server_survey *s);
/* Takes any JSON. After a success, each file lies below the top or is the top, and lies below no
 * link. */
int server_survey_read(struct server_survey *s, const json_t *record, struct err *reterr);

/* ---- survey_remote.c ---- */

/* Whether this argument is HOST:PATH. An existing path of this machine is not. */
bool server_survey_is_remote(const char *from);
/* Surveys HOST:PATH with the user's ssh and sudo. Blocks. */
int server_survey_fetch(struct server_survey *s, const char *from, struct err *reterr);
/* The server's side: returns the line that answers the request, also with an error. The caller's.
 */
char *server_survey_answer(struct bytes request, const struct this_host *host);

#endif
