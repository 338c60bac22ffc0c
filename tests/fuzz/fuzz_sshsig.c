/* Takes any bytes as a signature, with and without its armor. The corpus has signatures of the
 * message "signed", by an Ed25519 key and by an RSA key. */
#include "fuzz.h"

#include "base64.h"
#include "sshsig.h"

static void try_signature(struct bytes armored)
{
    struct ssh_fingerprint key;

    if (sshsig_verify((struct sshsig){"decree", BYTES_LITERAL("signed"), armored}, &key)) {
        decree_assert(strlen(key.text) == sizeof(key.text) - 1);
        decree_assert(
            !sshsig_verify((struct sshsig){"git", BYTES_LITERAL("signed"), armored}, &key));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_strbuf_ struct strbuf armored = {0};

    strbuf_append_str(&armored, SSHSIG_BEGIN);
    base64_encode(&armored, bytes_make(data, size));
    strbuf_append_str(&armored, "\n-----END SSH SIGNATURE-----\n");
    try_signature(bytes_make(data, size));
    try_signature(strbuf_bytes(&armored));
    return 0;
}
