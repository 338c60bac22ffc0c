/* Keeps the files of one service as the store wants them: renders, stages, checks, swaps, reloads,
 * verifies; or puts the previous files back. Reconcilers do not know each other.
 *
 * After a swap there are three outcomes:
 *
 *   accepted  reload and verify succeed
 *   refused   they fail, and succeed with the previous files, which are back. The refused files are
 *             not tried again before values, configuration or an operator ask
 *   unknown   they fail with the previous files too, or there are none. The new files stay, since
 *             their check has passed, and only the reload is repeated
 *
 * A host in a rollout also refuses files if its service worked before the swap, and fails with all
 * files afterwards. */
#ifndef DECREE_AGENT_RECONCILER_H
#define DECREE_AGENT_RECONCILER_H

#include <uv.h>

#include "marks.h"
#include "mask.h"
#include "mirror.h"
#include "rollout.h"
#include "service.h"
#include "service_render.h"

enum {
    RECONCILER_RETRY_MIN_MS = 1000, /* a failed step is repeated after this time, doubling ... */
    RECONCILER_RETRY_MAX_MS = 5 * 60 * 1000, /* ... up to this */
    /* systemd refuses the sixth start of a service within 10 s. So a change waits when four
     * restarts have begun in this time; the fifth is for the way back. A mere reload never waits.
     */
    RECONCILER_RELOADS_MAX = 4,
    RECONCILER_RELOADS_WINDOW_MS = 10 * 1000,
    /* Between two tries of verify: doubling from the first to the second. nginx needs some ms to
     * change over. */
    RECONCILER_VERIFY_MIN_MS = 10,
    RECONCILER_VERIFY_MAX_MS = 250,
    RECONCILER_LOOKUPS_MS = 30 * 1000, /* between two lookups of the names in templates */
    RECONCILER_PATHS_MS = 2000,        /* between two looks at the files that templates read */
    /* Newer values end a check after this time, or after twice the time of the last check. So a
     * slow check still ends while values change all the time. */
    RECONCILER_CHECK_GRACE_MS = 2000,
};

/* The conditions of a service, with their texts in the store, and whether the files are as the
 * store wants them. */
#define SERVICE_CONDITIONS(X)                                                                      \
    X(WAITING, "waiting", false)             /* for the store */                                   \
    X(OK, "ok", true)                        /* the service has taken the files */                 \
    X(RELOADING, "reloading", true)          /* a reload takes long and is left to finish */       \
    X(DOWN, "down", true)                    /* unknown: the service fails with all files */       \
    X(BROKEN, "broken", false)               /* the host has failed before the change */           \
    X(QUEUED, "queued", false)               /* a change waits for its turn, or is in it */        \
    X(HELD, "held", false)                   /* another host has refused the change */             \
    X(EDITED, "edited", false)               /* somebody has changed a file on the host */         \
    X(SHRUNK, "shrunk", false)               /* a file would lose too many lines */                \
    X(TOO_FEW, "too-few", false)             /* fewer keys than min_keys */                        \
    X(CHECK_FAILED, "check-failed", false)   /* refused before anything was touched */             \
    X(RELOAD_FAILED, "reload-failed", false) /* refused, the previous files are back */            \
    X(VERIFY_FAILED, "verify-failed", false) /* likewise */                                        \
    X(DENIED, "denied", false)               /* the host may not read the keys */                  \
    X(NO_KEYS, "no-keys", false)             /* another store has no key of the service */         \
    X(MISSING_KEY, "missing-key", false)     /* a template waits for a key */                      \
    X(PARTIAL, "partial", false) /* members of a set are left out, the rest is taken */            \
    X(RENDER_ERROR, "render-error", false)                                                         \
    X(WRITE_FAILED, "write-failed", false)                                                         \
    X(CONFIG_ERROR, "config-error", false)

enum service_condition {
#define X(id, text, is_right) SERVICE_##id,
    SERVICE_CONDITIONS(X)
#undef X
        SERVICE_CONDITION_END_
};
const char *service_condition_text(enum service_condition c);
/* Whether all files are as the store wants them: a one-shot run has done its work. */
bool service_condition_is_right(enum service_condition c);

struct service_status {
    enum service_condition condition;
    int64_t rendered_revision; /* the files have the values of this revision; 0: unknown */
    uint64_t file_changed_ms;  /* wall time of the last change of a file; 0: there is none */
    uint64_t reloaded_ms;      /* wall time of the last successful reload; 0: unknown */
    uint64_t since_ms;         /* wall time since when the condition holds */
    const char *error;         /* the reconciler's; "" when there is none */
    const char *waits_for;     /* the reconciler's; a host in the rollout, or NULL */
    const char *group;         /* the reconciler's; of the rollout, or NULL */
    bool is_stale;             /* rendered from remembered values, not from the store's */
    int64_t tried_revision;    /* of the values in the last cycle that has ended; 0: none */
    bool is_settled;           /* the known values cause no further work, except for retries */
    bool is_redefined;         /* the files are not yet those of the newest configuration */
};

struct reconciler;

struct reconciler_env {
    uv_loop_t *loop;
    struct rollouts *rollouts;               /* NULL: no change waits for other hosts */
    struct marks *marks;                     /* NULL: no key is secret */
    int services_fd, replaced_fd, output_fd; /* STATEDIR/services, .../replaced, .../output */
    const char *state_dir;                   /* for messages */
    bool repairs_drift;                      /* of all services */
    bool is_sandboxed;                       /* see service_command.h */
    bool is_once; /* values do not change during this run: no wait for quiet */
    /* The values to render from. Returns false while there are none. */
    bool (*source)(
        void *data, const struct mirror **ret_mirror, int64_t *ret_revision, bool *ret_is_stale);
    /* Shows the files, which are not written then. Or NULL. */
    void (*preview)(void *data, const struct rendered *rendered);
    /* The service has other scopes: plan the mirror again, and call reconciler_set_denial. */
    void (*on_growth)(void *data);
    struct program *program; /* of exec mode, or NULL */
    bool always_signals;     /* see service_command.h */
    /* While it returns true, a reload waits a moment for the files of other services. Or NULL. */
    bool (*others_write)(void *data);
    /* The status has changed. */
    void (*on_status)(void *data);
    /* reconciler_stop is complete. The reconciler is freed when this returns. */
    void (*on_stopped)(void *data);
    void *data;
};

/* Takes s_consume, and copies env. Nothing happens before the first reconciler_wake. */
struct reconciler *reconciler_new(const struct reconciler_env *env, struct service *s_consume);
/* The present configuration, or the next, if there is one. */
const struct service *reconciler_service(const struct reconciler *r);
/* Takes a new configuration of the same service, for the cycle that the next call below starts. */
void reconciler_set_service(struct reconciler *r, struct service *s_consume);
/* The new configuration is wrong: the previous one stays in use, and the status has this text until
 * reconciler_set_service, or until text is NULL. */
void reconciler_set_config_error(struct reconciler *r, const char *text);
/* Why the source has no values for the service, for log and status; NULL: it has them again.
 * Call it after each plan of the mirror. Returns whether this is news. */
bool reconciler_set_denial(struct reconciler *r, const char *text);
/* The same for a source that withholds the values of another store: SERVICE_NO_KEYS. */
void reconciler_set_no_keys(struct reconciler *r, const char *text);
/* The files were made from another store, or from a history that a restore has undone. Their
 * revisions mean nothing any more. reconciler_wake follows. */
void reconciler_forget_store(struct reconciler *r);
struct service_status reconciler_status(const struct reconciler *r);
/* The kinds of keys (inputs.h) with the same values in the files as at the last render. */
unsigned reconciler_taken_kinds(const struct reconciler *r);
/* Adds the earlier values that the files, or the output of a command, may hold. */
void reconciler_fill_mask(const struct reconciler *r, struct mask *mask);

/* Whether the last render read key. */
bool reconciler_reads(const struct reconciler *r, struct bytes key);
/* Such a key changes with this revision. 0: all keys were read anew. reconciler_wake follows. */
void reconciler_note_change(struct reconciler *r, int64_t revision);
/* There are new values. All calls during a cycle cause a single further cycle. */
void reconciler_wake(struct reconciler *r);
/* Somebody may have changed a file. Does nothing unless the reconciler is idle, or has a new
 * configuration. */
void reconciler_look(struct reconciler *r);
/* The same after a change in a directory. The agent's own changes are among them, so a template
 * that shows the time must not cause the next. */
void reconciler_look_for_edits(struct reconciler *r);
/* As reconciler_wake, and tries refused files again: an operator asks. */
void reconciler_retry(struct reconciler *r);
/* The source has a new revision, without changes for this service. */
void reconciler_touch(struct reconciler *r);
/* A cycle has ended, and the next waits for a timer or a change. */
bool reconciler_is_at_rest(const struct reconciler *r);
/* A change waits for its quiet time. */
bool reconciler_is_quiet(const struct reconciler *r);
/* New files are on their way to their places. */
bool reconciler_is_writing(const struct reconciler *r);
/* New files are live, and the service has not judged them yet. */
bool reconciler_can_go_back(const struct reconciler *r);

/* The service has left the configuration: removes the kept values of its files from the disk. */
void reconciler_forget_values(struct reconciler *r);
/* Ends the reconciler: at once when nothing is under way. Checks and verifications are canceled. A
 * reload is waited for. on_stopped follows, later. */
void reconciler_stop(struct reconciler *r);
/* After reconciler_stop: does not wait for a reload any longer, but leaves it running, and counts
 * it as done. A reload that restarts the agent would be repeated for ever otherwise. */
void reconciler_abandon(struct reconciler *r);

#endif
