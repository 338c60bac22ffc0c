/* Reads bbolt, the database format of etcd, from untrusted bytes. Only files of little-endian
 * machines. */
#ifndef DECREE_CLI_BBOLT_H
#define DECREE_CLI_BBOLT_H

#include "bytes.h"

/* The bytes point into the file. Returns false if they are corrupt. */
typedef bool (*bbolt_visit)(void *data, struct bytes key, struct bytes value);

/* Visits the pairs of a top-level bucket, in the order of their keys. Together they are never
 * larger than the file. Returns 0; -EINVAL for another format; -ENOENT without this bucket;
 * -EBADMSG for a corrupt or incomplete file, perhaps after some visits. */
int bbolt_each(struct bytes file, const char *bucket, bbolt_visit visit, void *data);

#endif
