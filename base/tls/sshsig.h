/* Verifies the signatures of `ssh-keygen -Y sign` (PROTOCOL.sshsig of OpenSSH). It takes Ed25519
 * keys, and RSA keys from 2048 bits. */
#ifndef DECREE_BASE_SSHSIG_H
#define DECREE_BASE_SSHSIG_H

#include "bytes.h"
#include "err.h"

#define SSHSIG_BEGIN "-----BEGIN SSH SIGNATURE-----\n"

/* As `ssh-keygen -l` prints it. */
struct ssh_fingerprint {
    char text[sizeof("SHA256:") + 43];
};

/* Reads "TYPE BASE64 [COMMENT]", as in a .pub file. The comment is a part of the line. Returns 0,
 * or -EINVAL with the cause. */
int ssh_key_parse(
    struct bytes line, struct ssh_fingerprint *ret, struct bytes *ret_comment, struct err *reterr);

struct sshsig {
    const char *space; /* its namespace */
    struct bytes message, armored;
};

/* Takes any bytes. A signature brings its own key, so the caller must judge *ret_key. */
bool sshsig_verify(struct sshsig s, struct ssh_fingerprint *ret_key);

#endif
