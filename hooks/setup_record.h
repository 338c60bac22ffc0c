/* What a host remembers of its setups. `directory` is that of setup.h, and an id is the digest of a
 * script. The functions that write return 0, or -errno. */
#ifndef DECREE_HOOKS_SETUP_RECORD_H
#define DECREE_HOOKS_SETUP_RECORD_H

/* Whether the last setup that the host has started for the service had this id, and has succeeded.
 */
bool setup_record_is_done(const char *directory, const char *service, const char *id);
/* Whether the host has started or inherited any setup for the service. */
bool setup_record_exists(const char *directory, const char *service);
/* id: of the setup that has succeeded, or "" before a setup starts. It survives a power cut. */
int setup_record_write(const char *directory, const char *service, const char *id);

/* A setup has started this unit, so the unit runs with the defaults of its package. */
int setup_record_add_unit(const char *directory, const char *unit);
bool setup_record_has_unit(const char *directory, const char *unit);
void setup_record_remove_unit(const char *directory, const char *unit);

#endif
