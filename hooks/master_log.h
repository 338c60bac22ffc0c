/* Finds the words with which nginx or HAProxy has rejected a reload. They may quote secrets. */
#ifndef DECREE_HOOKS_MASTER_LOG_H
#define DECREE_HOOKS_MASTER_LOG_H

#include "master.h"
#include "str_list.h"

/* The end of the log before the reload. It lasts until the helper exits. */
struct master_log {
    int fd; /* -1: the master writes to no file, so its words may be in the journal */
    char *journal_match, *journal_since;
};

/* unit may be NULL. */
struct master_log master_log_open(const struct master *m, const char *unit);
/* The first alerts since then, each only once. */
struct str_list master_log_alerts(const struct master_log *log);

#endif
