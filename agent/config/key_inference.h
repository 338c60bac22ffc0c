/* Infers the option `keys` from a template, for sites and for local services. */
#ifndef DECREE_AGENT_KEY_INFERENCE_H
#define DECREE_AGENT_KEY_INFERENCE_H

#include "service.h"

/* The sorted keys, the caller's. Empty if the section needs no keys, or must name them itself.
 * marks: the marks of secrets, a line each. */
struct str_list key_inference_list(const struct service_file *f, struct bytes marks);
/* Adds each path that the template spells out. */
void key_inference_add_paths(const struct template *t, struct str_list *paths);
/* Only the paths of `value`, since no other function renders a value with !template. */
void key_inference_add_rendered_paths(const struct template *t, struct str_list *paths);
/* Whether a mark lies below the key `top`, or covers it. */
bool key_is_near_secret(struct bytes marks, const char *top);

/* Whether the template spells a key below the values of single hosts. */
bool key_inference_reads_host_layer(const struct template *t);
#define OTHER_HOSTS_ADVICE                                                                         \
    "For a value of each host, put a map by host names into values.yaml, and read it as in index " \
    "(value \"/vpn/addresses\") hostname"

#endif
