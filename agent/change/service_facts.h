/* What the definitions of a service mean to its cycle. */
#ifndef DECREE_AGENT_SERVICE_FACTS_H
#define DECREE_AGENT_SERVICE_FACTS_H

#include "cycle_io.h"
#include "service.h"
#include "str_list.h"

/* `s` is the definition in use, and is_off says that its condition is false. `newest` may be `s`,
 * and `former` may be NULL. The facts of the host and of the moment are 0. */
struct cycle_facts service_facts(const struct service *s, bool is_off, const struct service *newest,
    const struct service *former);
/* Whether its verify asks for the stamp. */
bool service_verifies_stamp(const struct service *s);
struct sign_facts service_signs(const struct service *s, bool is_off);
/* The service units that its commands name; the caller's. */
struct str_list service_units(const struct service *s, unsigned verbs);
bool service_has_check(const struct service *s);

#endif
