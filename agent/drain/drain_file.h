/* The file that exists while the whole host is out of its balancers. */
#ifndef DECREE_AGENT_DRAIN_FILE_H
#define DECREE_AGENT_DRAIN_FILE_H

#include "err.h"

/* Both return 0, or -errno with a text. */
int drain_file_create(const char *file, struct err *reterr);
/* Finds out whether the file could be created, without taking the host out. */
int drain_file_try(const char *file, struct err *reterr);

/* A crash may have left the file behind, so each agent calls this first. file may be nullptr. */
void drain_file_remove(const char *file);

#endif
