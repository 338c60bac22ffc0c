/* Consul's HTTP API, as a view on the keyspace of v3. docs/migrate/consul.md describes the model.
 * Only consul_api.c knows HTTP; the other files work on store.h:
 *
 *     consul_route     paths and parameters       consul_request   attempts, calls, errors
 *     consul_rights    tokens and rights          consul_wait      blocking queries
 *     consul_kv_*      /v1/kv and /v1/txn         consul_ops       their verbs, on a consul_draft
 *     consul_session*  /v1/session                consul_sweep     ends sessions and dead nodes
 *     consul_catalog   catalog and health         consul_cluster   members and the leader */
#ifndef DECREE_STORE_API_CONSUL_API_H
#define DECREE_STORE_API_CONSUL_API_H

#include "api_env.h"

struct consul_api;

/* Returns NULL while the API is switched off. All functions accept NULL. */
struct consul_api *consul_api_new(struct api_env *env);
/* All requests must be gone. Returns NULL. */
struct consul_api *consul_api_free(struct consul_api *api);
void consul_api_take_header(struct exchange *ex, struct bytes name, struct bytes value);
/* NULL: the request is not for this API. */
struct service *consul_api_route(struct consul_api *api, const struct exchange *ex);

#endif
