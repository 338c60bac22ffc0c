/* consul-template's templates as services of the agent. */
#ifndef DECREE_DAEMON_CT_SERVICES_H
#define DECREE_DAEMON_CT_SERVICES_H

#include "ct_settings.h"
#include "services_config.h"

/* Reads the templates. Any mistake fails the whole, with its place: -EBADMSG for a template that
 * cannot be read or parsed, else -EINVAL. */
int ct_make_services(const struct ct_settings *s, struct services_config *ret, struct err *reterr);

#endif
