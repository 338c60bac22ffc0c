/* The options of this member that the other members should have too (member_options.h). */
#ifndef DECREE_DAEMON_SHARED_OPTIONS_H
#define DECREE_DAEMON_SHARED_OPTIONS_H

#include "buf.h"
#include "options.h"

/* Appends "NAME=VALUE" and a NUL for each option that differs from its default. Reads the
 * configuration file. */
void shared_options_list(const struct options *o, struct strbuf *out);

#endif
