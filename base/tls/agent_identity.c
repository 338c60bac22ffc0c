/* Reads only files, so the store's program can ask too, although it has no client. A disk image
 * copies the credentials, but each machine gets an id of its own. */
#include "agent_identity.h"

#include "cert.h"
#include "file.h"

char *agent_identity_name(const char *dir)
{
    _cleanup_free_ char *cert = file_load(dir, CREDENTIALS_CERT);
    const size_t prefix = strlen(JOIN_HOST_PREFIX);
    struct cert_facts facts;

    return cert_read(cert, &facts) && strncmp(facts.name, JOIN_HOST_PREFIX, prefix) == 0
        ? xstrdup(facts.name + prefix)
        : NULL;
}

bool agent_identity_is_copied(const char *dir)
{
    _cleanup_free_ char *id = file_load("/etc", "machine-id");
    _cleanup_free_ char *noted = file_load(dir, CREDENTIALS_MACHINE);
    struct digest digest = cert_digest(bytes_str(id != NULL ? id : ""));
    const struct digest_id machine = digest_id(&digest);

    if (id == NULL || id[0] == '\0') { /* as in most containers */
        return false;
    }
    if (noted == NULL) {
        (void)file_save(dir, CREDENTIALS_MACHINE, bytes_str(machine.text), NULL);
    }
    return noted != NULL && strcmp(noted, machine.text) != 0;
}
