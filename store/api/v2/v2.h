/* etcd's v2 API, as a view on the keyspace of v3. docs/V2.md describes the model.
 *
 *     v2.c         the table of paths, and the life of a request
 *     v2_form.c    paths, queries and forms       v2_node.c    nodes, their markers, their JSON
 *     v2_keys.c    looks at a path                v2_write.c   changes it
 *     v2_list.c    reads a tree                   v2_wait.c    events
 *     v2_expiry.c  TTLs without a lease           v2_login.c   users and their rights
 *     v2_auth.c    /v2/auth                       v2_cluster.c members, figures, the log level */
#ifndef DECREE_STORE_API_V2_H
#define DECREE_STORE_API_V2_H

#include "exchange.h"

/* /config/local/log in the form of the JSON gateway, for `decree log-level`. v2_service serves it
 * also while the v2 API is off. */
#define LOG_LEVEL_PATH "/v3/maintenance/log-level"

struct v2;

extern const struct service v2_service;

struct v2 *v2_new(struct api *api);
/* All requests must be gone, and api->deadlines still open. Accepts NULL, returns NULL. */
struct v2 *v2_free(struct v2 *v2);
/* Call it after each change of rights. Logs when the role `guest` begins or ends to let strangers
 * in. Accepts NULL. */
void v2_check_guests(struct v2 *v2);
/* Gives events to some waits, once in each loop iteration. Returns true if more waits have an event
 * due. Accepts NULL. */
bool v2_turn(struct v2 *v2);
bool v2_has_path(struct bytes path);
/* An exchange in the pool keeps the memory of its last v2 request. Accepts NULL. */
void v2_request_free(struct v2_request *r);

#endif
