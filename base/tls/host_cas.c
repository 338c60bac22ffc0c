/* Each family of distributions has its own path. The first readable file counts. */
#include "host_cas.h"

#include <unistd.h>

#include "alloc.h"

const char *host_cas_bundle(const char *built_in)
{
    static const char *const paths[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* Red Hat */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* the target of this link */
        "/etc/ssl/cert.pem",                                 /* Alpine */
    };

    if (access(built_in, R_OK) == 0) {
        return built_in;
    }
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        if (access(paths[i], R_OK) == 0) {
            return paths[i];
        }
    }
    return built_in;
}
