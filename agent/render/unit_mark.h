/* Ends the rendered file of a [unit] section with its mark (unit_file.h). */
#ifndef DECREE_AGENT_UNIT_MARK_H
#define DECREE_AGENT_UNIT_MARK_H

#include "service_render.h"

/* Returns 0, or sets f->error and returns -EINVAL. */
int unit_mark_append(const struct template_env *env, struct rendered_file *f);

#endif
