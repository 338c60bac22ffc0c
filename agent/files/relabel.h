/* SELinux labels for new files. */
#ifndef DECREE_AGENT_RELABEL_H
#define DECREE_AGENT_RELABEL_H

#include <stddef.h>

/* Runs restorecon on the absolute paths, if the host has that program. Blocks. A failure is only a
 * warning in the log: the files then keep the label of their directory. */
void relabel(char *const *paths, size_t n);

#endif
