/* The shell around install_plan.h. cmd_install_hosts.c has the order of the work, and each file
 * below uses only the files before it. A function that returns false has told the user why. */
#ifndef DECREE_CLI_INSTALLER_H
#define DECREE_CLI_INSTALLER_H

#include "credentials.h"
#include "install_plan.h"
#include "remote.h"

struct installer {
    struct arena memory;
    const char *to, *ssh, *tarball; /* the flags; or NULL */
    bool has_consent;
    bool has_changed;          /* the first half of a plan is done */
    char *program, *directory; /* owned: this command, and a place for sockets and files */
    struct remote *remotes;    /* in the arena; as wish.hosts */
    struct install_wish wish;
    struct install_plan plan;
    const struct install_host *seed; /* runs the commands for the cluster; NULL: the login does */
    struct credentials login;        /* with wish.has_login */
    const char *former_default;      /* for --to: the newest login at the start; or NULL */
    const char *notes;               /* the prefix of the keys that note this user's tokens */
    struct texts tokens;             /* their ids */
    bool has_tokens;                 /* some may be valid */
};

/* ---- install_calls.c ---- */

/* A call of a function in steps.sh. */
struct install_call {
    const struct install_host *host; /* NULL: on the workstation, with the login */
    struct texts words;
    struct bytes archive; /* instead of words: the programs to copy */
    struct bytes output;  /* in the arena */
};

struct texts install_words(struct installer *x, const char *const *words);
#define WORDS(x, ...) install_words(x, (const char *const[]){__VA_ARGS__, NULL})

/* Prints the line, and returns false. */
_printf_(1, 2) bool install_fail(const char *format, ...);
/* Runs some calls at a time. deed: completes "cannot …"; NULL: a failure is silent. */
bool install_call_all(struct installer *x, struct install_call *calls, size_t n, const char *deed);
bool install_call(
    struct installer *x, const struct install_host *host, const char *deed, struct texts words);
/* After Ctrl-C each call fails, so that the command still reaches its end. */
void install_catch_interrupts(void);
bool install_is_interrupted(void);
/* For the calls that clean up. */
void install_forget_interrupt(void);
/* Whether a person is there, and has not given --yes. */
bool install_may_ask(const struct installer *x);
/* Whether the user agrees to the printed plan. Tells no reason. */
bool install_ask(const struct installer *x);

struct install_token {
    const char *text, *command; /* in the arena */
};
bool install_create_token(struct installer *x, const struct install_host *host, struct texts flags,
    struct install_token *ret);
bool install_revoke_tokens(struct installer *x);
bool install_read_cluster(struct installer *x, const char *deed, struct install_cluster *ret);

/* ---- install_builds.c ---- */

/* Fills wish.builds and wish.needs_link. */
bool install_find_builds(struct installer *x);
/* Appends the archive for a host. */
bool install_pack(const struct install_build *build, struct strbuf *ret);
bool install_link(const struct installer *x);
/* Says how to get this command into the PATH, unless it is there. */
void install_advise_path(struct installer *x);

/* ---- install_login.c ---- */

/* Finds the cluster of the hosts or of the user, its facts, and a login for it. */
bool install_find_cluster(struct installer *x);
bool install_log_in(struct installer *x);
/* At the end: the login must work. */
bool install_check_login(struct installer *x);
/* The login remembers how the user names these hosts for ssh. */
void install_note_ssh_names(const struct installer *x);
/* Says where commands without --to go now, if the user has several logins. */
void install_advise_default(struct installer *x);

/* ---- install_survey.c ---- */

/* Asks the hosts and the cluster, and makes the plan. Changes nothing. */
bool install_survey(struct installer *x, struct texts targets);
/* After the steps of a plan that is only the first half. */
bool install_survey_again(struct installer *x);

/* ---- install_steps.c ---- */

bool install_run_steps(struct installer *x);

#endif
