/* Binds a connection to a member. TLS has shown that a trusted CA signed the certificate of the
 * other end. This file asks whether the certificate belongs to the member in the hello:
 *
 *   - A common name such as "member:8e9e05c52164694d" names the member. A cluster's own CA makes
 *     only such certificates for members.
 *   - Any other certificate must be valid for a host in the member's peer URLs. The address of the
 *     connection and DNS play no part, so NAT and search domains do no harm. */
#include "joining.h"
#include "peer_internal.h"

static bool has_allowed_name(const struct peer_tls *tls, const char *name)
{
    return tls->n_common_names == 0 ||
        (name != NULL && names_find(tls->common_names, tls->n_common_names, name) >= 0);
}

static bool is_valid_for(const struct tls_session *session, const struct peer *peer)
{
    for (size_t i = 0; i < peer->address.n; i++) {
        if (tls_session_peer_is(session, peer->address.at[i].host)) {
            return true;
        }
    }
    return false;
}

const char *peer_tls_check(const struct peers *p, const struct peer_conn *c, uint64_t id)
{
    const struct tls_session *session = peer_conn_session(c);
    const struct peer_tls *tls = p->options.tls;
    const struct peer *peer = peers_find(p, id);
    _cleanup_free_ char *name = NULL;
    uint64_t named;

    if (session == NULL || !tls->has_ca) {
        return NULL;
    }
    name = tls_session_peer_name(session);
    named = join_member_id(name);
    if (!has_allowed_name(tls, name)) {
        return "the common name of the certificate is not in --peer-cert-allowed-cn";
    }
    if (named != 0 && named != id) {
        return "the certificate belongs to another member";
    }
    if (tls->has_key != NULL) {
        /* A removed member has no key any more, and gets a refusal of its own. */
        return named == 0                             ? "the certificate belongs to no member"
            : peers_is_removed(p, id) && peer == NULL ? NULL
            : tls->has_key(tls->data, id, session)
            ? NULL
            : "the key of the certificate is not the registered key of the member";
    }
    return named != 0 || tls->skips_hosts || peer == NULL || is_valid_for(session, peer)
        ? NULL
        : "the certificate is valid for no host in the member's peer URLs: correct the "
          "certificate, or the URLs with decree member update";
}

bool peer_tls_is_member(const struct peers *p, const struct peer_conn *c)
{
    list_for_each (it, &p->list) {
        if (peer_tls_check(p, c, list_entry(it, struct peer, link)->id) == NULL) {
            return true;
        }
    }
    return peer_conn_session(c) == NULL || !p->options.tls->has_ca;
}

/* With a cluster's own CA the registered key counts, which never expires. A leader would otherwise
 * lose all its links at once, at the end of a certificate that it has long replaced. */
static void recheck(
    const struct peers *p, struct peer_conn *c, uint64_t id, const struct tls_context *context)
{
    const struct tls_session *session = peer_conn_session(c);

    if (session != NULL &&
        (p->options.tls->has_key != NULL ? peer_tls_check(p, c, id) != NULL
                                         : !tls_session_recheck(session, context))) {
        peer_conn_abort(c, "its certificate has expired or is revoked");
    }
}

void peers_recheck(struct peers *p)
{
    list_for_each (it, &p->incoming) {
        const struct peer_in *in = list_entry(it, struct peer_in, link);

        if (in->from != NULL) {
            recheck(p, in->conn, in->from->id, p->options.tls->server);
        }
    }
    list_for_each (it, &p->list) {
        const struct peer *peer = list_entry(it, struct peer, link);
        const struct peer_link *links[] = {&peer->messages, &peer->stream};

        for (size_t i = 0; i < ARRAY_SIZE(links); i++) {
            if (links[i]->state == LINK_UP) {
                recheck(p, links[i]->conn, peer->id, p->options.tls->client);
            }
        }
    }
}
