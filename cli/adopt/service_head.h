/* The section [service] of an adopted program. */
#ifndef DECREE_CLI_SERVICE_HEAD_H
#define DECREE_CLI_SERVICE_HEAD_H

#include "adopted_program.h"

/* Leaves in `all` the commands that also work on a further host. New texts lie in the arena. */
void service_head_narrow(struct adopted_program *all, const struct adopted_program *further,
    const char *host, struct arena *a);
/* p NULL: the service has only units, which imply their commands. */
void service_head_write(const struct adopted_program *p, struct strbuf *out);

#endif
