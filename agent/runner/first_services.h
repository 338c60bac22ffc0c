/* A new host has nothing to go back to: before its first files, it has only the defaults of its
 * packages. If nginx fails its verify there because a directory is missing, a rollback would show
 * visitors "Welcome to nginx!", and would look healthy. So the services that come to a new host
 * keep their first files (attempt.h), unless these replace files that the host had before the
 * agent.
 *
 * A host is new while no service of a site has files there. The services of that moment are noted
 * on disk, since one of them may get its files long after the others, and after a restart of the
 * agent. A service that comes later may replace files that somebody has written, and rolls back. */
#ifndef DECREE_AGENT_FIRST_SERVICES_H
#define DECREE_AGENT_FIRST_SERVICES_H

#include "service.h"
#include "state_dir.h"

/* Returns whether this service belongs to a site, and has had files on this host. */
bool first_services_has_files(const struct state_dir *dir, const struct service *s);
/* Call it when the agent learns of a service. Returns whether the service has come to a new host,
 * now or before a restart of the agent. */
bool first_services_note(const struct state_dir *dir, const struct service *s, bool is_host_new);

#endif
