/* Infers the option `keys` for a section of a site. */
#ifndef DECREE_CLI_SECTION_KEYS_H
#define DECREE_CLI_SECTION_KEYS_H

#include "service.h"
#include "site.h"

/* A section without the option `keys`. All borrowed. */
struct site_section {
    const struct site *site;
    const struct service *service;
    const struct service_file *file;
    struct bytes marks;  /* of secrets */
    bool serves_service; /* it also gets the keys for the service's condition and URLs */
};

/* The words of its option `keys`, the caller's. Empty if it needs none, or computes its paths. */
struct str_list section_keys_infer(const struct site_section *x);
/* Whether the section may have this option. */
bool section_takes_keys(const struct service_file *f);

#endif
