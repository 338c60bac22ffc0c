/* The work of a cluster's own CA (trust.h) that needs a clock, random numbers and OpenSSL. */
#ifndef DECREE_STORE_API_AUTHORITY_H
#define DECREE_STORE_API_AUTHORITY_H

#include "cert.h"
#include "store.h"
#include "trust.h"

/* A host that knows one of the last so many CAs still accepts the members. Each earlier CA adds 400
 * bytes to a handshake. */
enum { AUTHORITY_GENERATIONS = 16 };

/* Appends the encoded successor of a CA, or a first CA for generation 0. The present CA signs its
 * successor, so no host has to learn the new CA before the members use it. */
void authority_next(const struct trust_ca *present, struct strbuf *out);
/* Signs a certificate; ignores the issuer in spec. A server's certificate comes with the chain.
 * Returns the caller's text, or NULL as cert_issue. */
char *authority_issue(const struct trust_ca *ca, const struct cert_spec *spec);
/* Appends the https:// client URLs of these members, with commas. Leaves out relays. */
void authority_endpoints(const struct store_member *members, size_t n, struct strbuf *out);
/* Returns the name of a removed member whose key is still registered: it knows the CA's key. NULL
 * if there is none, or if this member is removed itself and must not make the next CA. */
const char *authority_removed_member(
    const struct auth *a, uint64_t self, const struct store_member *members, size_t n);
/* Shows that a request for a certificate comes from the relay. Its public key does not: each client
 * sees that key, and could use up the relay's share of signatures. The caller's. */
char *authority_relay_proof(uint64_t incarnation);
/* The requester of changes that a member makes by its own right. */
struct requester authority_requester(const struct auth *a);

#endif
