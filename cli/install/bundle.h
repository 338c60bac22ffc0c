/* What packaging/build-tarball notes about the programs below a prefix. Other builds have no notes.
 */
#ifndef DECREE_CLI_BUNDLE_H
#define DECREE_CLI_BUNDLE_H

#include <jansson.h>

/* As 2027-01-31, the caller's; or NULL. */
char *bundle_date(const char *prefix);
/* {source package: version}, the caller's; or empty. */
json_t *bundle_libraries(const char *prefix);

#endif
