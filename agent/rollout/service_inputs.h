/* Joins inputs to a service on this host, and to mirrors. */
#ifndef DECREE_AGENT_SERVICE_INPUTS_H
#define DECREE_AGENT_SERVICE_INPUTS_H

#include "inputs.h"
#include "mirror.h"
#include "value_gate.h"

/* A key outside the scopes counts as INPUT_OWN: it may belong to another host. */
enum input_kind service_kind_of(const struct service *s, struct bytes key);
/* Whether other hosts of the rollout may not follow the key: it belongs to a further group of this
 * host, or a render has computed its name. */
bool service_is_extra(const struct service *s, struct bytes key);
/* The digest of the templates and of the shared and live scopes. Equal on all hosts of a group. */
int64_t service_definition(const struct service *s);
/* The prefix below the first shared scope, or that of the group's values; and the GROUP of
 * fleet_keys.h. The caller's. */
char *service_group_prefix(const struct service *s);
char *service_group(const struct service *s);

/* For a signed service: its keys in the mirror, after the gate. */
struct gated service_gate(const struct service *s, const struct mirror *m);
/* They have passed the gate too, so an ignored key is no change. */
struct inputs *service_inputs(const struct service *s, const struct mirror *m, int64_t revision);
/* A copy with the kinds of this service, and without keys outside its scopes. */
struct inputs *service_adopt_inputs(const struct service *s, const struct inputs *all);
/* For a render. The caller's. */
struct mirror *service_mirror(const struct service *s, const struct inputs *all);

#endif
