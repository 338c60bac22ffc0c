/* Finds the harm of a compared change, although each of its commands may pass.
 *
 * The plan of an apply reports it, and the command stops. But a put is stored before any host sees
 * it, and a local service has no plan, so there the host itself refuses the change. */
#ifndef DECREE_AGENT_CHANGE_HAZARDS_H
#define DECREE_AGENT_CHANGE_HAZARDS_H

#include "change.h"
#include "hazard.h"
#include "service_render.h"

/* The host closes a public file that gets its first secret (file_access.h), and the program may
 * then be unable to read it. So a change that can stop counts this file as exposed, and asks for a
 * mode. */
enum exposure_view { EXPOSED_UNLESS_CLOSED, EXPOSED_AS_WRITTEN };

/* Adds the files whose secrets each user of the host can read, now or after the change. */
void change_list_exposures(const struct change *c, const struct rendered *r,
    enum exposure_view view, struct arena *a, struct hazards *ret);
/* Returns -EINVAL with a text if a template prints more missing values than its present file has.
 * It blocks, as does the next function. */
int change_check_values(const struct change *c, const struct rendered *r, struct err *reterr);
/* For a put or a local service. Returns -EINVAL with a text if a file would show its first secret
 * to all users, or would get a missing value. A certificate can still be renewed in an exposed
 * file. The files of confd and consul-template pass, as they do with those programs. */
int change_check_put(const struct change *c, const struct rendered *r, struct err *reterr);

#endif
