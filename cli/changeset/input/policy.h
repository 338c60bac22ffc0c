/* An apply, a plan, a rollback and a restart share their code, and this table alone tells them
 * apart. Code asks for a rule, and never which command runs. The column "forced" is `rollback
 * --write-first`, and "only" is `rollback --only`. For example, a freeze stops an apply and no
 * rollback, since heeds_freeze is 1 only for an apply and a plan. */
#ifndef DECREE_CLI_POLICY_H
#define DECREE_CLI_POLICY_H

#include "apply_options.h"

/* clang-format off */
#define POLICY_RULES(X)                                                                            \
    /*                    apply  plan  rollback  forced  only  restart */                          \
    /* The site comes from the user's directory and git commit. Only then can signers change. */   \
    X(reads_directory,  1,     1,    0,        0,      0,    0)                                    \
    /* The site is an earlier version. Its secrets and files return, and later additions go. */    \
    X(goes_back,        0,     0,    1,        1,      1,    0)                                    \
    /* It undoes a single version, so its site is a new mix of versions that has never run. */     \
    X(merges,           0,     0,    0,        0,      1,    0)                                    \
    X(writes,           1,     0,    1,        1,      1,    0)                                    \
    /* Hosts take the change before it is written: first canaries, and then waves. */              \
    X(has_turns,        1,     0,    1,        0,      1,    1)                                    \
    /* The waves and the bake of site.conf count. */                                               \
    X(has_waves,        1,     1,    0,        0,      1,    1)                                    \
    X(has_bakes,        1,     1,    0,        0,      0,    1)                                    \
    /* If it changes sshd or a firewall, the command tests that it can still log in. */            \
    X(tests_login,      1,     0,    0,        0,      1,    0)                                    \
    /* A host refuses the change only if it makes the host worse. Broken hosts stop nothing. */    \
    X(is_lenient,       0,     0,    1,        1,      0,    0)                                    \
    /* Only a host's own check or reload can refuse the change. */                                 \
    X(is_forced,        0,     0,    0,        1,      0,    0)                                    \
    /* It needs --yes or a person's yes. */                                                        \
    X(needs_consent,    1,     1,    0,        0,      0,    0)                                    \
    X(heeds_freeze,     1,     1,    0,        0,      0,    0)                                    \
    /* It fails while an agent is too old for the site. Otherwise it only warns. */                \
    X(awaits_upgrades,  1,     1,    0,        0,      0,    0)                                    \
    /* It ends a running apply in place of waiting for it. */                                      \
    X(overtakes,        0,     0,    1,        1,      1,    0)                                    \
    /* Its failure is recorded, so that a script's rollback after it changes nothing. */           \
    X(notes_failure,    1,     0,    0,        0,      0,    0)                                    \
    /* Services that have refused an earlier version try it again. */                              \
    X(retries_services, 1,     1,    0,        0,      0,    0)
/* clang-format on */

struct policy {
#define X(name, ...) bool name;
    POLICY_RULES(X)
#undef X
};

/* Returns the column of the command. --dry-run switches writes, has_turns and overtakes off, and
 * --write-first switches has_turns and has_waves off. */
struct policy policy_of(const struct apply_options *options);

#endif
