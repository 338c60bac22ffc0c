/* The file for the option `keys` of [service]. */
#ifndef DECREE_AGENT_HOOK_VALUES_H
#define DECREE_AGENT_HOOK_VALUES_H

#include "service.h"

/* Fills the empty `ret` with the list of f's keys (key_list.h). Returns 0, or an error of a value
 * with !template. */
int hook_values_render(const struct service_file *f, const struct template_env *env,
    struct strbuf *ret, struct err *reterr);

#endif
