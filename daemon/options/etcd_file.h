/* etcd's configuration file, in YAML or JSON. */
#ifndef DECREE_DAEMON_ETCD_FILE_H
#define DECREE_DAEMON_ETCD_FILE_H

#include "bytes.h"
#include "options.h"

enum { ETCD_FILE_BYTES_MAX = 64 * 1024, ETCD_FILE_VALUES_MAX = 512 }; /* etcd's sample has 4 KiB */
enum { ETCD_FILE_IS_INI = 1 };

/* Sets the options that have no value yet. Returns 0; ETCD_FILE_IS_INI, and sets nothing; or
 * -EINVAL with a text that names the place. */
int etcd_file_read(struct options *o, const char *path, struct bytes saved, struct err *reterr);

#endif
