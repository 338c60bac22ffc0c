/* The cycle (cycle.h) does no I/O, so the runner and the simulator talk to it through the types
 * in this file. Facts and an event go in, and an action comes out.
 *
 * Example: the cycle returns WORK_RELOAD. The runner runs the reload command, and then sends
 * EVENT_DONE with `ok` and `command` filled in. */
#ifndef DECREE_AGENT_CYCLE_IO_H
#define DECREE_AGENT_CYCLE_IO_H

#include "monitor.h"
#include "rollback_rules.h"
#include "rollout_rules.h"
#include "version_proof.h"

/* ---- in ---- */

/* How a round treats new files. A tryout sets these members; ordinary rounds use {0}. */
struct attempt_policy {
    /* The caller gives the health before the change, so the attempt does not measure it, and
     * asks the rollout for no turn. */
    bool knows_health;
    bool is_up, needs_instance;

    bool waits_before_swap; /* the attempt waits for EVENT_SWAP before it swaps */
    bool leaves_failure;    /* after a failed reload or verify, the caller rolls back */
    bool is_single;         /* the cycle halts after this round */
    bool is_canary;         /* a single crash fails the change */
    bool is_live_only;
    bool trusts_live_keys; /* a failure of verify does not roll a change of live keys back */
    bool is_restart;       /* the reload is a restart, which is neither repeated nor canceled */
};

/* The health tests (signs) of the definition from which the installed files come. */
struct sign_facts {
    bool has_verify, has_instance;
    uint64_t timeout_ms;
    uint64_t interval_ms; /* the longest time between two runs at rest; 0: there are none */
};

/* The facts about the service and the host at the moment of an event. The cycle keeps no copy. */
struct cycle_facts {
    uint64_t now_ms;
    const char *host, *service, *cohort;

    /* These members describe the definition in use. */
    bool has_check, has_reload, has_verify, has_instance, has_live_keys;
    bool has_pages; /* verify has URLs, which are compared with their answers before the swap */
    bool drains;    /* the host leaves its load balancers before a reload */
    /* The change ends only when the host is back in its balancers. In a turn, the turn sees to it.
     */
    bool checks_return;
    bool hides_causes; /* causes may quote a command's output, so other hosts must not see them */
    uint64_t verify_timeout_ms;
    /* The wait before the second verify if other hosts wait for the result of this host. If it is
     * 0, second_verify_ms applies. */
    uint64_t settle_ms;
    /* The wait before the second verify otherwise; 0: no second verify. */
    uint64_t second_verify_ms;
    /* Whether the previous definition from the store is still known. It is kept until the new
     * verify has passed. */
    bool has_former;
    uint64_t former_verify_timeout_ms; /* 0 if the previous definition has no verify */
    bool is_retired; /* the service only removes its files, even if its reload fails */

    struct attempt_policy policy;
    struct excuses excuses;
    struct sign_facts signs;
    bool is_paused;   /* the host gets no values, and only verifies */
    bool awaits_swap; /* while it yields: another service is writing files of the same version */

    /* These members are set only for a service from the store. The proof is the record of tests
     * of the current version. */
    const struct version_proof *proof; /* or NULL */
    int64_t defined_at;
    bool is_of_new_host; /* the service has come to a host without the files of any service */
    /* The record of its group's last version, even if it does not name the service; or NULL. */
    const struct version_proof *last_version;
    /* Not NULL if the host has missed a tested version, which it must take as a whole. Until
     * then only live keys reach the files, and any other change reports this finding. */
    const struct finding *awaits_version;

    /* These members describe the newest definition, which the next round takes. */
    bool is_redefined; /* it differs from the definition in use */
    bool restarts;     /* its reload counts against systemd's start limit */
    uint64_t quiet_min_ms, quiet_max_ms;

    bool has_rollout;
    bool is_awaited;         /* other hosts may wait for this host */
    bool has_kept_templates; /* the kept values can be rendered */
    /* The last render looked up host names, or read local files. Such inputs change without an
     * event, so the cycle polls. */
    bool uses_lookups, reads_paths;
    bool is_once;
    /* The state of the service once it has taken the rendered files. Mostly SERVICE_OK, but single
     * files may have failed. */
    const struct finding *leftover;
};

enum cycle_event_kind {
    EVENT_WAKE,      /* there are new values, or a new definition */
    EVENT_RETRY,     /* like EVENT_WAKE, and an operator asks to try refused files again */
    EVENT_LOOK,      /* it is time to look for edited or missing files */
    EVENT_EDIT,      /* a file has changed on this host, perhaps by the agent */
    EVENT_DOUBT,     /* the announced check has failed */
    EVENT_TIMER,     /* cycle_deadline_ms has come */
    EVENT_DONE,      /* the work has ended */
    EVENT_RESOLVED,  /* replaces EVENT_DONE: the render had to wait for host names */
    EVENT_RESTART,   /* replaces EVENT_DONE: the render needs other keys or secret marks */
    EVENT_OBSOLETE,  /* answers NOTICE_REVIEW: newer values give other files */
    EVENT_RECHECKED, /* answers NOTICE_RECHECK */
    EVENT_CLAIM,     /* this event and the next four are the answers of struct rollout_handler */
    EVENT_GO,
    EVENT_LOST,
    EVENT_PAST,
    EVENT_WAIT,
    EVENT_SWAP, /* lets an attempt in ATTEMPT_READY swap its files */
    EVENT_HALT, /* no further round begins until cycle_resume */
    /* Like EVENT_HALT, but the round ends early. Swapped files are neither accepted nor rolled
     * back. */
    EVENT_INTERRUPT,
    EVENT_RELOAD, /* reloads without writing files; send it right after cycle_resume */
    EVENT_CRASH,  /* a unit of the service has crashed */
    EVENT_STOP,
    EVENT_ABANDON, /* after EVENT_STOP: a running reload counts as done */
};

enum staged_as {
    STAGED_SAME,     /* nothing to write */
    STAGED_NONE,     /* no files were compared, and only the reload is wanted */
    STAGED_LEFT,     /* the files stay as they are; the event has the reason */
    STAGED_REFUSED,  /* the files stay, since the service has refused exactly these new files */
    STAGED_COMPARED, /* the change needs a turn first */
    STAGED_READY,
    STAGED_SWAPPED,  /* no step precedes the swap, so the files are live already */
    STAGED_ACCEPTED, /* the files are live and accepted, since no step follows the swap */
};

/* The result of WORK_STAGE. */
struct staged {
    enum staged_as as;
    bool is_first;      /* the service lacks all its files */
    bool has_own_files; /* the host may have worked with files that somebody has written */
    bool needs_reload;  /* the program has not loaded the present files */
    bool was_taken;     /* the service has taken files before */
    bool is_refused;    /* the service has refused these files */
    bool has_refusal;   /* the service has refused some files, and has taken none since */
    bool is_shrunk;     /* a file would lose too many lines; the event's reason has the numbers */
    bool needs_repair;  /* a file is missing or edited, and is to be written again */
    bool has_units;     /* files of systemd change, so units may have to stop first */
    bool has_new_check; /* a version changes the check, so it runs even for STAGED_SAME */
    bool lacks_stamp;   /* only the new files have a stamp */
    int64_t revision;   /* the revision of the values in the present files; 0: unknown */
};

/* An event for cycle_step. The comments name the events, or the works, for which each member is
 * set. All pointers are borrowed. */
struct cycle_event {
    enum cycle_event_kind kind;
    /* For EVENT_DONE and EVENT_RECHECKED: the work has succeeded. After WORK_READ: there are
     * values. For EVENT_TIMER: no local file that the templates read has changed. */
    bool ok;
    enum service_state failure; /* RENDER and STAGE, if they fail or leave the files */
    struct reason reason;       /* why the work has failed */
    bool is_live;               /* WAKE: only live keys have changed */
    bool has_live;              /* WAKE: some live keys have changed */
    bool abandons;              /* INTERRUPT: a running reload is left to itself */
    const char *unit;           /* CRASH */

    struct {
        struct inputs *newest; /* NULL for a service without a rollout and without live keys */
        int64_t revision;
        uint64_t again_ms; /* without values: read again after this time; 0: wait for news */
    } read;
    struct {
        const struct rollout_change *change; /* how action.wanted differs from the kept values */
        struct inputs *next;                 /* the values to keep if the files stay */
        bool is_shown;                       /* a preview: nothing is written */
    } render;
    struct staged staged;
    struct {
        /* some checks have not seen the new files, and must run after the swap */
        bool has_late_checks;
        bool is_undecided; /* a check has failed in the trial without reading the new files */
        /* no trial is possible, and the files for {{.src}} could not be written */
        bool is_unwritten;
        bool is_empty; /* no file is left to swap, as when a set leaves out all its changed files */
    } check;
    struct {
        bool timed_out;
        bool has_no_result; /* systemd did not run it to its end */
        bool found_stopped; /* the command counts as ok only because its unit is stopped */
        bool has_run;       /* despite found_stopped, the reload may have reached a program */
        bool is_proven;     /* the program has loaded its files */
        bool has_bad_page;  /* a URL fails, even if the run as a whole is ok */
        bool is_final;      /* a repetition of the command cannot succeed */
    } command;

    enum rollout_role role;          /* GO */
    struct inputs *past;             /* PAST */
    const struct rollout_wait *wait; /* WAIT; NULL while the wait is too short to report it */
};

/* ---- out ---- */

/* The caller handles the notices, and then starts the work. It must handle the notices about the
 * finished round before NOTICE_RELEASE and NOTICE_BEGIN. */
enum cycle_notice {
    NOTICE_CANCEL = 1 << 0,    /* end the running command; EVENT_DONE follows */
    NOTICE_ABANDON = 1 << 1,   /* leave the running reload to itself; no event follows */
    NOTICE_HEALTH = 1 << 2,    /* pass memory.is_broken to rollout_set_broken */
    NOTICE_NO_FORMER = 1 << 3, /* forget the previous definition */
    NOTICE_SAVE = 1 << 4,      /* save the kept values, which have changed */
    NOTICE_KEEP = 1 << 5,      /* the templates in use are now those of the kept values */
    NOTICE_CURRENT = 1 << 6,   /* the files have all newest values */
    NOTICE_VERDICT = 1 << 7,   /* pass the verdict to rollout_tell */
    NOTICE_REST = 1 << 8,      /* call rollout_rest: this host wants no turn now */
    NOTICE_RELEASE = 1 << 9,   /* free the rendered files, and end the drain */
    NOTICE_BEGIN = 1 << 10,    /* take the newest definition; rollout_begin */
    NOTICE_ASK = 1 << 11,      /* call rollout_ask: this host wants a turn */
    NOTICE_NUDGE = 1 << 12,    /* call rollout_wake, so that the rollout answers */
    NOTICE_STATUS = 1 << 13,   /* cycle_status has changed */
    NOTICE_RECHECK = 1 << 14,  /* run the monitor's health test, beside any work */
    /* send EVENT_OBSOLETE if the newest values give other files than the checked files */
    NOTICE_REVIEW = 1 << 15,
    NOTICE_EXCUSED = 1 << 16, /* report attempt.failure; the files stay */
};

/* Each work but WORK_NONE and WORK_END is answered with EVENT_DONE, at once or later. */
enum cycle_work {
    WORK_NONE,
    WORK_READ,
    WORK_RENDER,
    WORK_STAGE,
    WORK_CHECK,
    WORK_CHECK_LATE,
    WORK_CONTROL, /* runs the failed check again, with the previous files */
    WORK_CHECK_INSTANCE,
    WORK_VERIFY,
    /* stops the units that the next swap or rollback removes; `ok` if there were any */
    WORK_STOP_UNITS,
    WORK_START_UNITS, /* starts the units that the installed files want, without any other reload */
    WORK_SWAP,
    WORK_DRAIN, /* leaves the load balancers; ends at once if the host left long enough ago */
    WORK_YIELD, /* waits for other services that still write files; the timer may end it too */
    WORK_RELOAD,
    WORK_RETURN, /* ends the drain; fails if the health URL does not pass again */
    WORK_ACCEPT, /* this work and the next four are the calls of change.h */
    WORK_KEEP,
    WORK_RESTORE,
    WORK_REFUSE,
    WORK_REAPPLY,
    WORK_END,
};

/* The pointers are valid until the next step. */
struct cycle_action {
    unsigned notices;
    enum cycle_work work;

    struct inputs *wanted; /* RENDER: the values to use; NULL for the current keys of the mirror */
    bool is_local; /* RENDER: use the kept templates, and describe no change for the rollout */

    bool needs_turn, is_guarded, is_look, retries_refused; /* STAGE */

    uint64_t timeout_ms; /* VERIFY, CHECK_INSTANCE */
    bool is_former;      /* VERIFY: run the verify of the previous definition */
    bool is_back;        /* RELOAD, STOP_UNITS: for the previous files */
    bool is_live; /* RELOAD: the first try for live keys alone, which starts no stopped unit */

    const struct reason *refusal; /* REFUSE; NULL: the files may be tried again */
    bool stays_down;              /* REFUSE: the previous files fail too */
};

#endif
