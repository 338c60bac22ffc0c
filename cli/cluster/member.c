/* The list of members as JSON, searches in it, and the advice for refused changes. The
 * commands "member …" and "status" use these functions. */
#include "member.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "address.h"
#include "buf.h"
#include "table.h"

int member_list(struct rpc *rpc, json_t **ret, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = rpc_call(rpc, V3_READ, "/cluster/member/list", json_pack("{s:b}", "linearizable", 1),
        &reply, reterr);
    json_t *members = json_object_get(reply, "members");

    if (r == 0) {
        *ret = members != NULL ? json_incref(members) : json_array();
    }
    return r;
}

const json_t *member_by_id(const json_t *members, uint64_t id)
{
    v3_for_each (member, members) {
        if (v3_uint(member, "ID") == id) {
            return member;
        }
    }
    return NULL;
}

static bool parse_id(const char *word, uint64_t *ret)
{
    char *end;

    errno = 0;
    *ret = strtoull(word, &end, 16);
    return end != word && *end == 0 && errno == 0 && word[0] != '-' && word[0] != '+';
}

int member_resolve(const json_t *members, const char *word, const json_t *without,
    const json_t **ret, struct err *reterr)
{
    const json_t *found = NULL;
    bool has_unstarted = false;
    uint64_t id;
    size_t n = 0;

    v3_for_each (member, members) {
        has_unstarted = has_unstarted || !member_is_started(member);
        if (member != without && strcmp(v3_text(member, "name"), word) == 0) {
            found = member;
            n++;
        }
    }
    if (n > 1) {
        return err_set(reterr, -EINVAL,
            "%zu members have the name \"%s\": give the id instead (decree member list)", n, word);
    }
    if (found == NULL && parse_id(word, &id)) {
        found = member_by_id(members, id);
    }
    if (found == NULL || found == without) {
        return err_set(reterr, -EINVAL,
            "there is no member \"%s\": give a name or an id from decree member list%s", word,
            has_unstarted ? "; a member has no name until it is started" : "");
    }
    *ret = found;
    return 0;
}

bool member_has_url(const json_t *member, const char *field, const json_t *url)
{
    v3_for_each (own, json_object_get(member, field)) {
        if (json_equal(own, url)) {
            return true;
        }
    }
    return false;
}

const json_t *member_by_urls(const json_t *members, const json_t *urls)
{
    v3_for_each (member, members) {
        v3_for_each (url, urls) {
            if (member_has_url(member, "peerURLs", url)) {
                return member;
            }
        }
    }
    return NULL;
}

int member_urls(const struct args *args, json_t **ret, struct err *reterr)
{
    *ret = cmd_split(args_has(args, FLAG_PEER_URLS) ? args->values[FLAG_PEER_URLS] : "");
    for (size_t i = 0; i < json_array_size(*ret); i++) {
        _cleanup_free_ char *url = xstrdup(json_string_value(json_array_get(*ret, i)));

        address_drop_slash(url);
        (void)json_string_set(json_array_get(*ret, i), url);
    }
    return json_array_size(*ret) > 0
        ? 0
        : err_set(reterr, -EINVAL,
              "--peer-urls is missing: write https://HOST:2380, or http://HOST:2380 without TLS; several URLs with commas");
}

/* Advice for the refusals of member changes. */
static const char *advice(int code)
{
    static const struct {
        int code;
        const char *advice;
    } table[] = {
        {DECREE_EPEER_URL_EXISTS,
            "a member has this URL already (decree member list): remove it first, or replace it "
            "with decree member replace"},
        {DECREE_EBAD_PEER_URLS,
            "each URL must be http://HOST:PORT or https://HOST:PORT, and 0.0.0.0 is no host; with "
            "--secure only https://; at most 1024 bytes together"},
        {DECREE_ENOT_ENOUGH_STARTED,
            "the started members would no longer be a majority: first start or remove the "
            "unstarted members (decree member list). The last member cannot be removed"},
        {DECREE_EUNHEALTHY,
            "nothing was done: a voter does not answer, and the change could cost the cluster its "
            "majority. decree member replace replaces a dead voter"},
        {DECREE_ELEARNER_NOT_READY,
            "the learner is not started, does not answer, or is behind (decree status): repeat the "
            "command later"},
        {DECREE_ENOT_LEARNER, "this member is a voter already, or a relay, which never votes"},
        {DECREE_EBAD_TRANSFEREE, "only a voter can lead: see decree member list -o table"},
        {DECREE_ETOO_MANY_LEARNERS, "promote or remove the learner in decree member list first"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        if (table[i].code == code) {
            return table[i].advice;
        }
    }
    return NULL;
}

int member_fail(int outcome, const struct err *e)
{
    int code = cmd_fail(outcome, e);
    const char *more = outcome > 0 ? advice(e->cause) : NULL;

    if (more != NULL) {
        (void)fprintf(stderr, "  %s\n", more);
    }
    return code;
}
