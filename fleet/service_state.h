/* The agent, the commands and the status page must agree on the meaning of each state of a
 * service, so a single table defines them. For example, a service in "check-failed" has its
 * previous files, and makes its host count as "refused". The build copies the table into the
 * page, so each row must stay on a single line. */
#ifndef DECREE_FLEET_SERVICE_STATE_H
#define DECREE_FLEET_SERVICE_STATE_H

/* The state of a host is the highest coarse state of its services, in this order. */
enum host_state {
    HOST_OK,
    HOST_BEHIND,
    HOST_EDITED,
    HOST_HELD,
    HOST_PAUSED,
    HOST_DOWN,
    HOST_REFUSED,
    HOST_SILENT,
    HOST_STATES
};
extern const char *const host_state_names[HOST_STATES];

enum service_trait {
    TRAIT_CURRENT = 1, /* the files are up to date, so a run with --once has done its work */
    TRAIT_WORKS = 2,   /* the program runs, and at most single files were not updated */
    TRAIT_PENDING = 4, /* the agent is still at work, and another state will follow */
    TRAIT_REFUSAL = 8, /* a command has failed with the new files; the previous files are live */
};

/* X(id, name, coarse state, traits). docs/reference/states.md explains each state. */
#define SERVICE_STATES(X)                                                                          \
    X(WAITING, "waiting", HOST_BEHIND, TRAIT_PENDING)                                              \
    X(OK, "ok", HOST_OK, TRAIT_CURRENT | TRAIT_WORKS)                                              \
    X(RELOADING, "reloading", HOST_BEHIND, TRAIT_CURRENT | TRAIT_PENDING)                          \
    X(DOWN, "down", HOST_DOWN, TRAIT_CURRENT)                                                      \
    X(UNHEALTHY, "unhealthy", HOST_DOWN, TRAIT_CURRENT)                                            \
    X(BROKEN, "broken", HOST_DOWN, 0)                                                              \
    X(QUEUED, "queued", HOST_BEHIND, TRAIT_PENDING)                                                \
    X(HELD, "held", HOST_HELD, 0)                                                                  \
    X(EDITED, "edited", HOST_EDITED, TRAIT_WORKS)                                                  \
    X(PAUSED, "paused", HOST_PAUSED, TRAIT_WORKS)                                                  \
    X(SHRUNK, "shrunk", HOST_REFUSED, 0)                                                           \
    X(TOO_FEW, "too-few", HOST_REFUSED, 0)                                                         \
    X(CHECK_FAILED, "check-failed", HOST_REFUSED, TRAIT_REFUSAL)                                   \
    X(RELOAD_FAILED, "reload-failed", HOST_REFUSED, TRAIT_REFUSAL)                                 \
    X(VERIFY_FAILED, "verify-failed", HOST_REFUSED, TRAIT_REFUSAL)                                 \
    X(DENIED, "denied", HOST_REFUSED, 0)                                                           \
    X(NO_KEYS, "no-keys", HOST_REFUSED, 0)                                                         \
    X(MISSING_KEY, "missing-key", HOST_REFUSED, 0)                                                 \
    X(PARTIAL, "partial", HOST_REFUSED, TRAIT_WORKS)                                               \
    X(RENDER_ERROR, "render-error", HOST_REFUSED, 0)                                               \
    X(WRITE_FAILED, "write-failed", HOST_REFUSED, 0)                                               \
    X(CONFIG_ERROR, "config-error", HOST_REFUSED, 0)                                               \
    X(UNKNOWN, "unknown", HOST_REFUSED, 0)

enum service_state {
#define X(id, name, coarse, traits) SERVICE_##id,
    SERVICE_STATES(X)
#undef X
};
enum { SERVICE_STATE_COUNT = SERVICE_UNKNOWN + 1 };

const char *service_state_name(enum service_state state);
/* Returns the state with this name, or SERVICE_UNKNOWN for any other text. */
enum service_state service_state_find(const char *name);
enum host_state service_state_coarse(enum service_state state);
/* Returns whether the state has any of these traits. */
bool service_state_has(enum service_state state, enum service_trait trait);

#endif
