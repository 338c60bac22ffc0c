/* etcd's v2 API, as a view on the keyspace of v3. decreed(8) describes the model.
 *
 *     v2.c         the table of paths, and the life of a request
 *     v2_form.c    paths, queries and forms       v2_node.c    nodes, their markers, their JSON
 *     v2_keys.c    looks at a path                v2_write.c   changes it
 *     v2_list.c    reads a tree                   v2_wait.c    events
 *     v2_expiry.c  TTLs without a lease           v2_login.c   users and their rights
 *     v2_auth.c    /v2/auth                       v2_cluster.c members, figures, the log level */
#ifndef DECREE_STORE_API_V2_H
#define DECREE_STORE_API_V2_H

#include "api_env.h"

/* /config/local/log in the form of the JSON gateway, for `decree log-level`. This API serves it
 * also while it is off. */
#define LOG_LEVEL_PATH "/v3/maintenance/log-level"

struct v2;

struct v2 *v2_new(struct api_env *env);
/* All requests must be gone. Returns NULL. */
struct v2 *v2_free(struct v2 *v2);
/* NULL: the request is not for this API. */
struct service *v2_route(struct v2 *v2, const struct exchange *ex);
/* Call it after each change of rights. Logs when the role `guest` begins or ends to let strangers
 * in. */
void v2_check_guests(struct v2 *v2);
bool v2_has_path(struct bytes path);

#endif
