/* Verifies the signatures of `ssh-keygen -Y sign` (PROTOCOL.sshsig of OpenSSH). It takes Ed25519
 * and ECDSA keys, also on FIDO devices, and RSA keys from 2048 bits. */
#ifndef DECREE_BASE_SSHSIG_H
#define DECREE_BASE_SSHSIG_H

#include "bytes.h"
#include "err.h"

#define SSHSIG_BEGIN "-----BEGIN SSH SIGNATURE-----\n"

/* As `ssh-keygen -l` prints it. */
struct ssh_fingerprint {
    char text[sizeof("SHA256:") + 43];
};

/* The first two words of a .pub file. */
struct ssh_key_text {
    struct bytes type, base64;
};

bool ssh_key_type_is_known(struct bytes name);
/* Returns 0, or -EINVAL with the cause. */
int ssh_key_parse(struct ssh_key_text text, struct ssh_fingerprint *ret, struct err *reterr);

struct sshsig {
    const char *space; /* its namespace */
    struct bytes message, armored;
};

/* Takes any bytes. A signature brings its own key, so the caller must judge *ret_key. */
bool sshsig_verify(struct sshsig s, struct ssh_fingerprint *ret_key);

#endif
