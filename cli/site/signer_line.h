/* A line with a public SSH key, as in a .pub file, allowed_signers or authorized_keys. */
#ifndef DECREE_CLI_SIGNER_LINE_H
#define DECREE_CLI_SIGNER_LINE_H

#include "sshsig.h"

/* The bytes are parts of the line. */
struct signer_line {
    struct ssh_fingerprint key;
    struct bytes type;
    struct bytes name; /* the principals, or else the comment; may be empty */
};

/* Takes any bytes. Returns 0, or -EINVAL with the cause. */
int signer_line_parse(struct bytes line, struct signer_line *ret, struct err *reterr);

#endif
