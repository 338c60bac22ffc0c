/* The calls of the service decreepb.Site (site.proto). */
#ifndef DECREE_STORE_API_SITE_CALLS_H
#define DECREE_STORE_API_SITE_CALLS_H

#include <protobuf-c/protobuf-c.h>

#include "api_env.h"

/* Whether the caller is root or a deployer. Without authentication, nobody is. */
bool site_caller_deploys(struct exchange *ex);
/* Answers a RolesRequest, which must live as long as ex. */
void site_roles_call(struct exchange *ex, ProtobufCMessage *request);
/* The same for an EditRolesRequest (role_edits_call.c). */
void role_edits_call(struct exchange *ex, ProtobufCMessage *request);
/* The same for a SealKeyRequest or an UnsealRequest (seal_calls.c). */
void seal_call(struct exchange *ex, ProtobufCMessage *request);

#endif
