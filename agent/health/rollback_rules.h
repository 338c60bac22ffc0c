/* Says which failures cannot keep a host from the files of `decree rollback`. Pure.
 *
 * A host refuses a rollback only if it makes the host worse: a render, check or reload fails, or a
 * test that both versions have has passed just before, and fails now. Any other failure is
 * *excused*: it is reported, and the files stay. With --write-first, all tests are excused. */
#ifndef DECREE_AGENT_ROLLBACK_RULES_H
#define DECREE_AGENT_ROLLBACK_RULES_H

enum rollback_kind { ROLLBACK_NONE, ROLLBACK_TESTED, ROLLBACK_FORCED };

/* A service just before the rollback. */
struct rollback_facts {
    enum rollback_kind kind;
    bool was_up;                /* false for a service that only the target has */
    bool had_page;              /* a URL of its verify has worked, even if the service was down */
    bool had_instance;          /* its announced check has passed */
    char *const *verify;        /* the words in the current version; or NULL */
    char *const *target_verify; /* likewise */
};

/* {0} for any other change. */
struct excuses {
    bool verify, instance, crashes;
    bool dependents;     /* units that a restart of the service interrupts */
    bool jobs;           /* none has run "just before" */
    bool unshared_pages; /* URLs of verify: failing already, or missing in the current version */
    bool either_verify;  /* the current verify may pass in place of the target's */
};

enum rollback_kind rollback_kind_of(bool is_rollback, bool is_forced);
struct excuses rollback_excuses(const struct rollback_facts *f);

#endif
