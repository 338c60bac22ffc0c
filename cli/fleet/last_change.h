/* Finds the last change of a failing service: a version, a put, or a deleted key. */
#ifndef DECREE_CLI_LAST_CHANGE_H
#define DECREE_CLI_LAST_CHANGE_H

#include "fleet.h"
#include "site_state.h"

/* Appends the commands to undo the service's refused puts after this revision, or else its last
 * put, or else the deletion of its keys. Returns false if the keys could not be read. */
bool last_change_name_writes(struct rpc *rpc, const struct service_line *s,
    const struct site_state *site, int64_t after, struct strbuf *out);
/* NULL if no kept version is known to have changed the service. */
const struct version_record *last_change_find_version(
    const struct site_state *site, const struct service_line *s);

#endif
