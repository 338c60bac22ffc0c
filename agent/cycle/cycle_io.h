/* What goes into the cycle of a service, and what comes out. cycle.h explains the machine. */
#ifndef DECREE_AGENT_CYCLE_IO_H
#define DECREE_AGENT_CYCLE_IO_H

#include "monitor.h"
#include "rollback_rules.h"
#include "rollout_rules.h"
#include "version_proof.h"

/* ---- in ---- */

/* How a round treats new files. {0} is for values and definitions that are stored. */
struct attempt_policy {
    /* The health before the change is given, so no control runs and no turn is needed. */
    bool knows_health;
    bool is_up, needs_instance;

    bool waits_before_swap; /* for EVENT_SWAP */
    bool leaves_failure;    /* files that fail their reload stay undecided, for the caller */
    bool is_single;         /* the cycle halts after this round */
    bool is_canary;         /* a single crash fails the change */
    bool is_live_only;
    bool trusts_live_keys; /* a failure of verify does not roll them back */
    bool is_restart;       /* its reload is neither repeated nor ended */
};

/* The signs of the definition from which the present files come. */
struct sign_facts {
    bool has_verify, has_instance;
    uint64_t timeout_ms;
    uint64_t interval_ms; /* the longest time between two runs at rest; 0: there are none */
};

/* The world at the moment of an event. The machine keeps no copy. */
struct cycle_facts {
    uint64_t now_ms;
    const char *host, *service, *cohort;

    /* The definition in use. */
    bool has_check, has_reload, has_verify, has_instance, has_live_keys;
    bool has_pages;    /* verify has URLs, which are compared with their answers before the swap */
    bool drains;       /* it leaves its balancers before a reload */
    bool hides_causes; /* they may quote the output of a command */
    uint64_t verify_timeout_ms;
    uint64_t settle_ms; /* for a host in its turn while other hosts wait; 0: as other hosts */
    uint64_t second_verify_ms; /* for all other hosts; 0: no second verify */
    /* The previous definition from the store, until the new verify has passed. */
    bool has_former;
    uint64_t former_verify_timeout_ms; /* 0: it has no verify */
    bool is_retired;                   /* it only removes its files, whatever its reload says */

    struct attempt_policy policy;
    struct excuses excuses;
    struct sign_facts signs;
    bool is_paused; /* the host gets no values, and only verifies */

    /* Of a service from the store. */
    const struct version_proof *proof; /* or NULL */
    int64_t defined_at;
    /* The host lacks a tested version, which it takes as a whole. Until then only live keys reach
     * the files, and a change shows this state. Or NULL. */
    const struct finding *awaits_version;

    /* The newest definition, which the next cycle takes. */
    bool is_redefined; /* it differs from the definition in use */
    bool restarts;     /* its reload counts against systemd's start limit */
    uint64_t quiet_min_ms, quiet_max_ms;

    bool has_rollout;
    bool is_awaited;                /* other hosts may wait for this host */
    bool has_kept_templates;        /* the kept values can be rendered */
    bool uses_lookups, reads_paths; /* the last render: such inputs change without news */
    bool is_once;
    /* The state of the service once it has taken the rendered files. Mostly SERVICE_OK, but single
     * files may have failed. */
    const struct finding *leftover;
};

enum cycle_event_kind {
    EVENT_WAKE,      /* there are new values, or a new definition */
    EVENT_RETRY,     /* the same, and an operator asks to try refused files again */
    EVENT_LOOK,      /* a periodic look at the files */
    EVENT_EDIT,      /* a file has changed on this host, perhaps by the agent */
    EVENT_DOUBT,     /* the announced check has failed */
    EVENT_TIMER,     /* cycle_deadline_ms has come */
    EVENT_DONE,      /* the work has ended */
    EVENT_RESOLVED,  /* instead: the render had to wait for host names */
    EVENT_RESTART,   /* instead: the render needs other keys or marks */
    EVENT_OBSOLETE,  /* answers NOTICE_REVIEW: newer values give other files */
    EVENT_RECHECKED, /* answers NOTICE_RECHECK */
    EVENT_CLAIM,     /* this event and the next four are the answers of struct rollout_handler */
    EVENT_GO,
    EVENT_LOST,
    EVENT_PAST,
    EVENT_WAIT,
    EVENT_SWAP,      /* for an attempt that waits before its swap */
    EVENT_HALT,      /* no round follows the present one, until cycle_resume */
    EVENT_INTERRUPT, /* the same, and the present round leaves its files undecided */
    EVENT_RELOAD,    /* right after cycle_resume: an attempt without files */
    EVENT_CRASH,     /* of a unit of the service */
    EVENT_STOP,
    EVENT_ABANDON, /* after EVENT_STOP: a running reload counts as done */
};

enum staged_as {
    STAGED_SAME,     /* nothing to write */
    STAGED_NONE,     /* no files were compared, and only the reload is wanted */
    STAGED_LEFT,     /* the files stay as they are; the event has the reason */
    STAGED_REFUSED,  /* likewise: the service has refused exactly these files before */
    STAGED_COMPARED, /* the change needs a turn first */
    STAGED_READY,
    STAGED_SWAPPED,  /* no step precedes the swap, so the files are live already */
    STAGED_ACCEPTED, /* no step follows it either */
};

/* The result of WORK_STAGE. */
struct staged {
    enum staged_as as;
    bool is_first;      /* the service lacks all its files */
    bool needs_reload;  /* its program has not loaded the present files */
    bool was_taken;     /* it has taken files at some time */
    bool is_refused;    /* it has refused these files */
    bool has_refusal;   /* it has refused these or other files, and taken none since */
    bool is_shrunk;     /* the event has the figures */
    bool needs_repair;  /* a file is missing or edited, and is to be written again */
    bool has_units;     /* files of systemd change, so units may have to stop first */
    bool has_new_check; /* a version brings it, so it runs even for STAGED_SAME */
    bool lacks_stamp;   /* only the new files have a stamp */
    int64_t revision;   /* of the present files; 0: unknown */
};

/* Each member names the events that use it. All is borrowed. */
struct cycle_event {
    enum cycle_event_kind kind;
    /* DONE, RECHECKED: it has succeeded. READ: there are values. TIMER: no file that the templates
     * read has changed. */
    bool ok;
    enum service_state failure; /* RENDER and STAGE, if they fail or leave the files */
    struct reason reason;       /* of any failure */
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
        const struct rollout_change *change; /* with action.wanted: from the kept values */
        struct inputs *next;                 /* the values to keep if the files stay */
        bool is_shown;                       /* a preview: nothing is written */
    } render;
    struct staged staged;
    struct {
        bool has_late_checks; /* they have not seen the new files, and must follow the swap */
        bool is_undecided;    /* such a check fails with the present files */
        bool is_unwritten;    /* without a trial: the files for {{.src}} could not be written */
        bool is_empty;        /* each changed file of a set is left out */
    } check;
    struct {
        bool timed_out;
        bool has_no_result; /* systemd did not run it to its end */
        bool found_stopped; /* ok, but only because it spares a stopped unit */
        bool has_run;       /* despite found_stopped, the reload may have reached a program */
        bool is_proven;     /* the program has loaded its files */
        bool has_bad_page;  /* a URL fails, even if the run as a whole is ok */
        bool is_final;      /* a repetition cannot succeed */
    } command;

    enum rollout_role role;          /* GO */
    struct inputs *past;             /* PAST */
    const struct rollout_wait *wait; /* WAIT; NULL while the wait is too short to report it */
};

/* ---- out ---- */

/* The shell heeds the notices, and then starts the work. Notices about the ended round come before
 * NOTICE_RELEASE and NOTICE_BEGIN. */
enum cycle_notice {
    NOTICE_CANCEL = 1 << 0,    /* end the running command; EVENT_DONE follows */
    NOTICE_ABANDON = 1 << 1,   /* leave the running reload to itself; no event follows */
    NOTICE_HEALTH = 1 << 2,    /* rollout_set_broken */
    NOTICE_NO_FORMER = 1 << 3, /* forget the previous definition */
    NOTICE_SAVE = 1 << 4,      /* the kept values have changed */
    NOTICE_KEEP = 1 << 5,      /* the templates in use are now those of the kept values */
    NOTICE_CURRENT = 1 << 6,   /* the files have all newest values */
    NOTICE_VERDICT = 1 << 7,   /* rollout_tell */
    NOTICE_REST = 1 << 8,      /* rollout_rest */
    NOTICE_RELEASE = 1 << 9,   /* free the rendered files, and end the drain */
    NOTICE_BEGIN = 1 << 10,    /* take the newest definition; rollout_begin */
    NOTICE_ASK = 1 << 11,      /* rollout_ask */
    NOTICE_NUDGE = 1 << 12,    /* rollout_wake */
    NOTICE_STATUS = 1 << 13,   /* cycle_status has changed */
    NOTICE_RECHECK = 1 << 14,  /* run the monitor's sign, beside any work */
    NOTICE_REVIEW = 1 << 15,  /* would the newest values give other files than the checked files? */
    NOTICE_EXCUSED = 1 << 16, /* report attempt.failure; the files stay */
};

/* Each work but the last ends with EVENT_DONE, at once or later. */
enum cycle_work {
    WORK_NONE,
    WORK_READ,
    WORK_RENDER,
    WORK_STAGE,
    WORK_CHECK,
    WORK_CHECK_LATE,
    WORK_CONTROL, /* the failed check, with the present files */
    WORK_CHECK_INSTANCE,
    WORK_VERIFY,
    WORK_STOP_UNITS,  /* those that the next swap or rollback takes away; ok: there were some */
    WORK_START_UNITS, /* as the present files want them, without any other reload */
    WORK_SWAP,
    WORK_DRAIN, /* it ends at once if the instance has been out for long enough */
    WORK_YIELD, /* to other services that still write their files; the timer may end it too */
    WORK_RELOAD,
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

    struct inputs *wanted; /* RENDER; NULL: the mirror as it is */
    bool is_local;         /* RENDER: with the kept templates, and without a description */

    bool needs_turn, is_guarded, is_look, retries_refused; /* STAGE */

    uint64_t timeout_ms; /* VERIFY, CHECK_INSTANCE */
    bool is_former;      /* VERIFY: of the previous definition */
    bool is_back;        /* RELOAD, STOP_UNITS: for the previous files */
    bool is_live; /* RELOAD: the first try for live keys alone, which starts no stopped unit */

    const struct reason *refusal; /* REFUSE; NULL: the files may be tried again */
    bool stays_down;              /* REFUSE: the previous files fail too */
};

#endif
