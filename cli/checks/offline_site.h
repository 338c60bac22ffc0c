/* Renders the services of a site without a cluster, with the agent's loader and renderer. */
#ifndef DECREE_CLI_OFFLINE_SITE_H
#define DECREE_CLI_OFFLINE_SITE_H

#include "mask.h"
#include "service_render.h"
#include "services_config.h"
#include "site.h"
#include "site_check.h"

/* Of RFC 5737. */
#define OFFLINE_ADDRESS "192.0.2.1"

/* Begin with {0}. All owned. */
struct offline {
    struct site site;
    struct shaped secrets;                 /* of --secrets */
    struct tree keys;                      /* as in the store */
    const struct site_reference **of_host; /* the references that ask for facts of the host */
    size_t n_of_host;
    const struct shaped *given_secrets; /* given and borrowed: --secrets is read already; or NULL */
    bool hides_time, wants_origins;     /* given */
    bool has_secrets, has_roster, is_read;
    bool has_store; /* `keys` has the live keys and the catalog */
    bool has_made_up_catalog;
    bool is_borrowed; /* the site, but for its marks */
    json_t *unknown;  /* as in struct findings */
};

/* Reads the site. Returns 0, or -EINVAL. Faults of
 * services are in site.faults. has_any_host: without --hosts, each group has a made-up host. */
int offline_read(
    struct offline *o, const struct site_input *input, bool has_any_host, struct err *reterr);
/* The same for an earlier state of the site. It gets the secrets of `newer`, which need not fit. */
int offline_read_older(struct offline *o, const struct site_input *input,
    const struct offline *newer, struct err *reterr);
/* For a parsed site, which must outlive o. marks: of the store. The roster is sorted.
 */
void offline_borrow(
    struct offline *o, const struct site *s, struct bytes marks, const struct tree *roster);
void offline_deinit(struct offline *o);

/* The services of this host. only: of a single service; or NULL. */
void offline_load(const struct offline *o, const struct host_facts *host, const char *only,
    struct services_config *ret);

/* ---- offline_render.c ---- */

/* As service_render, with masked messages. Adds to o->unknown. *ret_is_guess: each failed file, or
 * each set with a member left out, has read something unknown. */
int offline_render(struct offline *o, struct service *s, struct rendered *ret, bool *ret_is_guess,
    struct err *reterr);

/* After offline_render: adds the secrets of the service. */
void offline_fill_mask(const struct offline *o, const struct service *s, struct mask *mask);

/* Adds to o->unknown. */
void offline_note(struct offline *o, const struct service *s, const char *text);

#endif
