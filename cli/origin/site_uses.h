/* Finds the uses of a value or a file in the source of a site, without a render. Results are the
 * caller's.
 */
#ifndef DECREE_CLI_SITE_USES_H
#define DECREE_CLI_SITE_USES_H

#include "site.h"

/* Returns [{"file", "line", "dest"}] for each place that reads the setting, or a value around it or
 * within it. A value with !template has no "dest". */
json_t *site_uses_of_value(const struct site *s, const char *setting);
/* Returns [{"dest", "group", "service", "section_file", "section_line", "source", "own_copies"}]
 * for each section that makes this file. */
json_t *site_uses_of_path(const struct site *s, const char *path);

#endif
