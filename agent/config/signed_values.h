/* The lists (value_list.h) by which the services of a signed site judge the keys of the store. All
 * services of a group share them. For the loop's thread only. */
#ifndef DECREE_AGENT_SIGNED_VALUES_H
#define DECREE_AGENT_SIGNED_VALUES_H

#include "services_config.h"
#include "tree.h"
#include "value_list.h"

struct inputs;

/* Finds the values in the current files of the service with this name; or NULL. */
struct taken_values {
    const struct inputs *(*find)(void *data, const struct service *s);
    void *data;
};

struct signed_values {
    struct tree entries;          /* of all groups of the host */
    struct bytes unsigned_scopes; /* in `entries` */
    char *host_list;              /* owned: its key; NULL if the host has no values of its own */
    struct digest host_digest;
    bool is_unusable; /* the signed values are unknown, so no render may pass */
    bool is_kept;     /* they are the values of the service's files, and come from no list */
    struct taken_values taken; /* may be all zero */

    /* Private. */
    json_t *known_secrets; /* the prehashes that have passed, since PBKDF2 is slow */
    unsigned n_refs;
};

/* Without entries. */
struct signed_values *signed_values_new(void);
/* NULL if the bundle has no list. */
struct signed_values *signed_values_load(
    const struct config_sources *from, const struct config_bundle *b);
/* NULL is accepted; returns NULL. */
struct signed_values *signed_values_unref(struct signed_values *v);

/* Gives the service a reference, and makes its values a part of its definition. Call
 * service_set_scopes before and after it. */
void signed_values_attach(struct signed_values *v, struct service *s);
/* For all signed services of a configuration. */
void signed_values_set_taken(const struct services_config *c, struct taken_values taken);
/* Whether the entry of a list stands for this value. */
bool signed_values_match(
    struct signed_values *v, const struct tree_entry *entry, struct bytes value);

#endif
