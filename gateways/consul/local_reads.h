/* The handlers of local_api.c that read this host's services and checks. */
#ifndef DECREE_GATEWAY_LOCAL_READS_H
#define DECREE_GATEWAY_LOCAL_READS_H

#include "local_call.h"

void local_get_services(struct local_call *c);
void local_get_checks(struct local_call *c);
void local_get_health(struct local_call *c);
void local_get_self(struct local_call *c);

#endif
