/* The locks for which apt cannot wait. Its option DPkg::Lock::Timeout covers only dpkg's lock, so
 * `apt-get update` fails at once beside the daily update of a server. */
#ifndef DECREE_HOOKS_APT_LOCKS_H
#define DECREE_HOOKS_APT_LOCKS_H

#include "bytes.h"

enum { APT_LOCKS_WAIT_S = 600 };

/* Whether the output of a failed command blames such a lock, in any language. */
bool apt_locks_are_blamed(struct bytes output);
/* Blocks for at least a second, and then until the locks are free or clock_boot_ms has come to the
 * deadline. */
void apt_locks_await(uint64_t deadline_ms);

#endif
