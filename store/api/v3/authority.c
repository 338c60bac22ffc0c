/* A rotation has a single step. The new CA gets two certificates with the same name and key: it
 * signs the first itself, and the previous CA signs the second. Members send the second kind as
 * their chain, so a verifier reaches whichever CA it knows (RFC 4210 section 4.4, "NewWithOld"). */
#include "authority.h"

#include <inttypes.h>

#include "address.h"

static char *put_in_front(const char *cert, const char *certs, size_t n_max)
{
    _cleanup_free_ char *kept = cert_first(certs, n_max - 1);

    return xasprintf("%s%s", cert != NULL ? cert : "", kept);
}

void authority_next(const struct trust_ca *present, struct strbuf *out)
{
    _cleanup_free_ char *key = cert_key_new(), *name = NULL, *root = NULL, *link = NULL;
    _cleanup_free_ char *roots = NULL, *chain = NULL;
    _cleanup_strbuf_ struct strbuf public_key = {0};
    struct cert_spec spec = {.use = CERT_CA, .issuer_key = key};
    struct digest digest;

    (void)cert_key_public(key, &public_key);
    spec.public_key = strbuf_bytes(&public_key);
    digest = cert_digest(spec.public_key);
    /* Verifiers find a CA by its name, and may know the CAs of several clusters. */
    name = xasprintf("Decree CA %" PRIu64 " %s", present->generation + 1, digest_id(&digest).text);
    spec.name = name;
    root = cert_issue(&spec);
    decree_assert(root != NULL);
    link = authority_issue(present, &spec);
    roots = put_in_front(root, present->roots, AUTHORITY_GENERATIONS);
    chain = put_in_front(link, present->chain, AUTHORITY_GENERATIONS - 1);
    trust_ca_encode(&(struct trust_ca){present->generation + 1, key, roots, chain}, out);
}

char *authority_issue(const struct trust_ca *ca, const struct cert_spec *spec)
{
    struct cert_spec complete = *spec;
    _cleanup_free_ char *cert = NULL;

    complete.issuer = ca->roots;
    complete.issuer_key = ca->key;
    cert = cert_issue(&complete);
    return cert != NULL ? xasprintf("%s%s", cert, spec->use == CERT_SERVER ? ca->chain : "") : NULL;
}

/* Members share the cluster's DNS name. */
static bool is_of_earlier_voter(
    const struct store_member *members, const struct store_member *m, const char *url)
{
    while (members < m &&
        (members->relay || names_find(members->client_urls, members->n_client_urls, url) < 0)) {
        members++;
    }
    return members < m;
}

void authority_endpoints(const struct store_member *members, size_t n, struct strbuf *out)
{
    for (const struct store_member *m = members; m < members + n; m++) {
        for (size_t i = 0; i < m->n_client_urls && !m->relay; i++) {
            if (address_is_tls(m->client_urls[i]) && !is_of_earlier_voter(members, m, m->client_urls[i])) {
                strbuf_printf(out, "%s%s", out->len > 0 ? "," : "", m->client_urls[i]);
            }
        }
    }
}

static bool is_listed(uint64_t id, const struct store_member *members, size_t n)
{
    while (n > 0 && members[n - 1].id != id) {
        n--;
    }
    return n > 0;
}

const char *authority_removed_member(
    const struct auth *a, uint64_t self, const struct store_member *members, size_t n)
{
    size_t n_keys;
    const struct auth_record *keys = auth_records(a, AUTH_KEYS, &n_keys);

    for (size_t i = 0; i < n_keys; i++) {
        uint64_t id = join_member_id(keys[i].name);

        if (id != 0 && !is_listed(id, members, n)) {
            return is_listed(self, members, n) ? keys[i].name : NULL;
        }
    }
    return NULL;
}

char *authority_relay_proof(uint64_t incarnation)
{
    _cleanup_free_ char *text = xasprintf("relay %" PRIu64, incarnation);
    struct digest digest = cert_digest(bytes_str(text));

    return xstrdup(digest_id(&digest).text);
}

struct requester authority_requester(const struct auth *a)
{
    return (struct requester){.user = AUTH_ROOT, .auth_revision = auth_revision(a)};
}
