/* The few things that all APIs share. Each API keeps the rest of its state itself. */
#ifndef DECREE_STORE_API_CORE_API_ENV_H
#define DECREE_STORE_API_CORE_API_ENV_H

#include "api_limits.h"
#include "api_options.h"
#include "auth.h"
#include "http_server.h"
#include "store.h"

struct api_env {
    struct http_server http;
    struct store *store;
    struct api_options options; /* with the defaults filled in */
    struct logins *logins;      /* login.h */
};

static inline struct api_env *api_env_of(struct http_server *server)
{
    return container_of(server, struct api_env, http);
}

static inline struct store *api_store(const struct exchange *ex)
{
    return api_env_of(ex->server)->store;
}

static inline const struct api_options *api_options(const struct exchange *ex)
{
    return &api_env_of(ex->server)->options;
}

/* MESSAGE_BYTES_MAX under a raised --max-request-bytes. */
static inline size_t api_message_bytes_max(size_t request_bytes_max)
{
    return MAX(request_bytes_max, (size_t)REQUEST_BYTES_MAX) +
        (MESSAGE_BYTES_MAX - REQUEST_BYTES_MAX);
}

/* Changes with users and rights. auth_enable keeps their revision. */
static inline uint64_t api_rights(const struct api_env *env)
{
    const struct auth *a = store_auth(env->store);

    return auth_revision(a) << 1 | auth_is_enabled(a);
}

/* The bytes of keys and values in an event, for backlog_admits. */
static inline size_t backlog_weight(const struct watch_event *e, bool with_prev)
{
    return e->kv.key.len + e->kv.value.len + (with_prev ? e->prev.key.len + e->prev.value.len : 0);
}

#endif
