/* In a clone without Git LFS, each large file is a pointer of three lines:
 *
 *     version https://git-lfs.github.com/spec/v1
 *     oid sha256:4d7a…
 *     size 12345
 *
 * Git reports no error, and the pointer would reach the hosts in the place of the file. */
#ifndef DECREE_BASE_LFS_POINTER_H
#define DECREE_BASE_LFS_POINTER_H

#include "bytes.h"
#include "err.h"

/* Returns 0, or -EINVAL with the name and the remedy if the contents are such a pointer. */
[[nodiscard]] int lfs_pointer_refuse(struct bytes contents, const char *name, struct err *reterr);

#endif
