/* Recognizes files of sops, age and ansible-vault, which must not become values. */
#ifndef DECREE_CLI_ENCRYPTED_H
#define DECREE_CLI_ENCRYPTED_H

#include "err.h"
#include "tree.h"

/* Returns 0, or -EINVAL with the name and the command to decrypt the file. */
int encrypted_refuse(struct bytes contents, const char *name, struct err *reterr);
/* The same for the files of a directory of secrets. A name such as key.age passes: its key says
 * that the hosts expect an encrypted value. */
int encrypted_refuse_files(const struct tree *files, const char *directory, struct err *reterr);

#endif
