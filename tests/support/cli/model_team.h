/* A directory and a store, and the commands that a team runs on them, as lines of text:
 *
 *     file PATH [TEXT]     writes a file of the directory, or removes it; \n is a line break
 *     put KEY VALUE        also `lease KEY VALUE` and `del KEY`
 *     compact
 *     deny PREFIX          from now on, the user may not read these keys
 *     release 0.6.0        or 0.7.0, or `present`: the release that writes the next versions
 *     cluster NAME         names the cluster
 *     signers NAME…        writes this file of the directory
 *     as NAME              this person signs from now on; at first it is ann
 *     checkout older       or `checkout stale`: it lacks a change of signers
 *     checkout 2           it lacks the commits of the versions after 2; 0: it has all
 *     in NAME [job]        from now on, this user applies from a directory of their own, or in jobs
 *     git edited|none|clean|fails   the state of the checkout; at first it is clean
 *     tamper N PATH TEXT   the store changes a file of version N
 *     apply [FLAG…] [KEY=SECRET…]
 *     rollback [VERSION] [FLAG…]
 *     stored PATH          shows a file of the current version
 *     values               shows the store
 *
 * At the start, version 1 has the group web. Its service reads /web, and /web/a is "one". */
#ifndef DECREE_TESTS_MODEL_TEAM_H
#define DECREE_TESTS_MODEL_TEAM_H

#include "model_store.h"

/* All owned. */
struct model_team {
    struct model_store store;
    struct tree directory;
    const char *user;
    const char *login, *git; /* the words of `in` and `git` */
    bool is_job;
    struct arena memory;
};

void model_team_begin(struct model_team *t);
void model_team_deinit(struct model_team *t);
/* Appends a line for each decision. */
void model_team_run(struct model_team *t, struct bytes command, struct strbuf *out);

#endif
