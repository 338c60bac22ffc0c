/* The state of the API as a whole. rpc.c serves its requests. */
#include "v3_api.h"

#include "denied_hosts.h"
#include "host_expiry.h"
#include "rpc_impl.h"

#define METADATA_PREFIX "grpc-metadata-" /* etcd's JSON gateway passes such headers on to gRPC */

void v3_take_header(struct exchange *ex, struct bytes name, struct bytes value)
{
    struct bytes metadata = bytes_starts_with(name, BYTES_LITERAL(METADATA_PREFIX))
        ? bytes_skip(name, strlen(METADATA_PREFIX))
        : name;

    if (bytes_is(name, "grpc-timeout")) {
        exchange_keep_header(ex, "grpc-timeout", value);
    } else if (bytes_is(name, "grpc-encoding")) {
        exchange_keep_header(ex, "grpc-encoding", value);
    } else if (bytes_is(name, "user-agent") && bytes_starts_with(value, BYTES_LITERAL(PATRONI))) {
        exchange_keep_header(ex, "user-agent", value);
    } else if (bytes_is(metadata, "hasleader")) {
        exchange_keep_header(ex, "hasleader", value);
    } else if (bytes_is(metadata, "token") || bytes_is(metadata, "authorization")) {
        exchange_take_token(ex, value);
    }
}

struct service *v3_route(struct v3 *v3, const struct exchange *ex)
{
    struct bytes path = method_json_path(ex->path);
    bool is_call = (ex->verb == VERB_POST || ex->is_websocket) &&
        (ex->is_grpc || method_by_json_path(path) != NULL || method_absent(path) != NULL);

    return is_call ? &v3->service : NULL;
}

static void end_leaderless(struct list *link)
{
    rpc_fail(list_entry(link, struct exchange, intake.link), DECREE_ENO_LEADER);
}

static void check_leader(struct deadline *leader_check)
{
    struct v3 *v3 = container_of(leader_check, struct v3, leader_check);
    struct api_env *env = v3->env;

    if (store_leaderless_ms(env->store) >= env->options.leaderless_ms) {
        job_list_take(&v3->leaderless, &v3->leader_streams);
    } else if (!list_empty(&v3->leader_streams)) {
        deadline_set(&env->http.deadlines, leader_check, env->options.leaderless_ms / 3);
    }
}

void v3_check_watches(struct v3 *v3)
{
    job_list_take(&v3->watches.sweeping, &v3->watches.streams);
}

void v3_resume_watches(struct v3 *v3, struct conn *c)
{
    job_list_take(&v3->watches.resuming, &c->full_watches);
}

bool v3_is_busy(const struct v3 *v3)
{
    return locks_are_leaving(v3->locks);
}

const struct v3_counters *v3_counters(const struct v3 *v3)
{
    return &v3->counters;
}

struct v3 *v3_new(struct api_env *env)
{
    struct v3 *v3 = xcalloc(1, sizeof(*v3));

    v3->service = rpc_service;
    v3->env = env;
    v3->locks = locks_new(env->store);
    v3->expiry = env->options.has_own_ca ? host_expiry_new(env->store, &env->http.deadlines) : NULL;
    v3->denied =
        env->options.has_own_ca ? denied_hosts_new(env->store, &env->http.deadlines) : NULL;
    watch_streams_init(&v3->watches, &env->http.jobs);
    list_init(&v3->leader_streams);
    job_list_init(&v3->leaderless, &env->http.jobs, end_leaderless);
    deadline_init(&v3->leader_check, check_leader);
    return v3;
}

struct v3 *v3_free(struct v3 *v3)
{
    watch_streams_deinit(&v3->watches);
    deadline_drop(&v3->leader_check);
    job_cancel(&v3->leaderless.job);
    locks_free(v3->locks);
    host_expiry_free(v3->expiry);
    denied_hosts_free(v3->denied);
    free(v3);
    return NULL;
}
