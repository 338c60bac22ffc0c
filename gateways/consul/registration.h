/* Reads the untrusted bodies of Consul's agent/service/register, check/register and check/update.
 * Each function returns 0, or an HTTP status with Consul's text; the registry is then unusable.
 * The rules of the catalog are left to registry_encode. Pure. */
#ifndef DECREE_GATEWAY_REGISTRATION_H
#define DECREE_GATEWAY_REGISTRATION_H

#include "registry.h"

enum { REGISTRATION_BYTES_MAX = CATALOG_RECORD_BYTES_MAX };

struct registration_rules {
    /* A check may aim at the address of its service, and at these hosts. Only their answers become
     * the check's output: else any caller could read pages through this host. */
    bool (*is_own_host)(const void *data, const char *host);
    const void *data;
    bool allows_any_host;
    bool replaces_checks;
};

int registration_add_service(struct registry *r, struct bytes body,
    const struct registration_rules *rules, struct err *reterr);
int registration_add_check(struct registry *r, struct bytes body,
    const struct registration_rules *rules, struct err *reterr);
/* *ret_output is the caller's. */
int registration_read_update(
    struct bytes body, enum catalog_status *ret_status, char **ret_output, struct err *reterr);

#endif
