/* The questions of a new member before its loop runs: it asks the members in turn for their table
 * of members, and keeps the best answer. */
#include "node_impl.h"

#include <errno.h>
#include <inttypes.h>

#include "address.h"
#include "peer.h"

enum { ASK_MS = 5000 /* a person waits at the terminal and can start the member again */ };

struct asking {
    const struct peer_tls *tls;
    struct members_answer best; /* members.n is 0 until a member has answered */
    struct strbuf why;          /* why the other members did not answer, for the error text */
};

static int fetch(
    const char *url, const struct peer_tls *tls, struct members_answer *ret, struct err *reterr)
{
    _cleanup_address_ struct address a = {0};
    _cleanup_strbuf_ struct strbuf body = {0};
    int err = address_parse(url, ADDRESS_PEER_URL, &a, reterr);

    if (err == 0) {
        err = peer_fetch_members(
            (struct peer_host){a.host, a.port, a.is_tls}, tls, ASK_MS, &body, reterr);
    }
    if (err == 0 && members_answer_decode(strbuf_bytes(&body), ret) < 0) {
        err = err_set(reterr, DECREE_EBAD_REQUEST,
            "its answer has an unknown format: both members must run compatible versions of "
            "Decree");
    }
    return err;
}

/* Keeps the better of two answers. True if no other answer can be better. */
static bool take(struct asking *a, struct members_answer *answer)
{
    if (members_answer_is_better(answer, &a->best)) {
        members_deinit(&a->best.members);
        a->best = *answer;
    } else {
        members_deinit(&answer->members);
    }
    return a->best.standing == MEMBERS_AGREED;
}

static bool ask_member(struct asking *a, const struct store_member *member)
{
    for (size_t i = 0; i < member->n_peer_urls; i++) {
        _cleanup_err_ struct err err = {0};
        struct members_answer answer = {0};

        if (fetch(member->peer_urls[i], a->tls, &answer, &err) == 0) {
            return take(a, &answer);
        }
        strbuf_printf(
            &a->why, "%s%s: %s", a->why.len != 0 ? "; " : "", member->peer_urls[i], err.text);
    }
    return false;
}

int node_join_check(const struct members *founders, struct err *reterr)
{
    return founders->n > 1
        ? 0
        : err_set(reterr, DECREE_EINVALID_CONFIG,
              "the initial cluster lists %s alone: to join a running cluster, list the members of "
              "that cluster as well",
              founders->list[0].name);
}

int node_join_ask(void *node, const struct members *founders, const struct store_member *self,
    struct members_answer *ret, struct err *reterr)
{
    struct asking a = {.tls = ((const struct node *)node)->peer_tls};
    int err = node_join_check(founders, reterr);

    for (size_t i = 0; i < founders->n; i++) {
        if (&founders->list[i] != self && ask_member(&a, &founders->list[i])) {
            break;
        }
    }
    *ret = a.best;
    if (err == 0 && a.best.members.n == 0) {
        err = err_set(reterr, -EHOSTUNREACH,
            "no member of the initial cluster answers, and at least one must run: %s",
            strbuf_cstr(&a.why));
    }
    strbuf_deinit(&a.why);
    return err;
}
