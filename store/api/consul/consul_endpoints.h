/* The handlers of the paths in consul_route.c. */
#ifndef DECREE_STORE_API_CONSUL_ENDPOINTS_H
#define DECREE_STORE_API_CONSUL_ENDPOINTS_H

#include "consul_request.h"

/* consul_kv_read.c */
void consul_kv_get(struct consul_request *r);

/* consul_kv_write.c */
void consul_kv_put(struct consul_request *r);
void consul_kv_delete(struct consul_request *r);
void consul_kv_txn(struct consul_request *r);

/* consul_session_create.c, consul_sessions.c */
void consul_session_create(struct consul_request *r);
void consul_session_renew(struct consul_request *r);
void consul_session_destroy(struct consul_request *r);
void consul_session_info(struct consul_request *r);
void consul_session_list(struct consul_request *r);

/* consul_catalog.c */
void consul_catalog_services(struct consul_request *r);
void consul_catalog_service(struct consul_request *r);
void consul_catalog_nodes(struct consul_request *r);
void consul_catalog_node(struct consul_request *r);
void consul_health_service(struct consul_request *r);
void consul_health_checks(struct consul_request *r);
void consul_health_node(struct consul_request *r);
void consul_health_state(struct consul_request *r);

/* consul_cluster.c */
void consul_status_leader(struct consul_request *r);
void consul_status_peers(struct consul_request *r);
void consul_datacenters(struct consul_request *r);
void consul_agent_self(struct consul_request *r);
void consul_agent_members(struct consul_request *r);
void consul_may_register(struct consul_request *r);

#endif
