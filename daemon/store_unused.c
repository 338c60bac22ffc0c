/* A store is unused if its list of members and its count of keys say so; a store without an answer
 * counts as used. */
#include "store_unused.h"

#include <inttypes.h>
#include <stdio.h>

#include "credentials.h"
#include "fleet_keys.h"
#include "grpc.h"
#include "question.h"

static json_t *ask(const char *socket_path, const char *path, json_t *request_consume)
{
    _cleanup_free_ char *url = xasprintf("unix://%s", socket_path);
    struct question q = {
        .failure = "cannot ask the store of this host for its keys, and nothing was changed"};

    question_ask(&q, &(struct v3_options){.endpoints = url}, path, request_consume);
    return q.reply;
}

static json_t *count_request(struct bytes begin, struct bytes end)
{
    return json_pack("{s:{s:o, s:o, s:b}}", "request_range", "key", v3_from_bytes(begin),
        "range_end", v3_from_bytes(end), "count_only", true);
}

static uint64_t count_at(const json_t *reply, size_t i)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), i);

    return v3_uint(json_object_get(response, "response_range"), "count");
}

static bool has_no_keys(const char *socket_path, const char *data_dir)
{
    json_auto_t *reply = ask(socket_path, "/kv/txn",
        json_pack("{s:[o, o]}", "success", count_request(BYTES_LITERAL("\0"), BYTES_LITERAL("\0")),
            count_request(BYTES_LITERAL(OWN_KEYS), BYTES_LITERAL(OWN_KEYS_END))));
    uint64_t n = count_at(reply, 0) - count_at(reply, 1);

    if (n > 0) {
        (void)fprintf(stderr,
            "decreed: the store of this host has keys (%" PRIu64 "), and nothing was changed. To "
            "take them along:\n"
            "    decree export '' keys.yaml\n"
            "    " STORE_GIVE_UP "\n"
            "Then repeat this command, and run on a member:\n"
            "    decree import '' keys.yaml\n",
            n, data_dir, data_dir);
    }
    return reply != NULL && n == 0;
}

int store_unused_main(const char *socket_path, const char *data_dir)
{
    json_auto_t *reply = ask(socket_path, "/cluster/member/list", json_object());
    size_t n = json_array_size(json_object_get(reply, "members"));

    if (n > 1) {
        (void)fprintf(stderr,
            "decreed: this host is one of %zu members of another cluster, and nothing was changed. "
            "decree export and decree import move keys. To leave that cluster:\n"
            "    decree member remove %" PRIx64 "\n"
            "    " STORE_GIVE_UP "\n"
            "Then repeat this command.\n",
            n, v3_uint(json_object_get(reply, "header"), "member_id"), data_dir, data_dir);
    }
    return n == 1 && has_no_keys(socket_path, data_dir) ? 0 : 1;
}

/* A cluster accepts the certificate of a member only while it lists the member. Any other failure
 * proves nothing. */
int store_listed_main(const char *endpoints, const char *data_dir)
{
    _cleanup_credentials_ struct credentials c = {0};
    struct question q = {.failure = "the token's cluster does not confirm this member"};
    json_auto_t *reply = NULL;

    (void)credentials_init(&c, data_dir);
    question_ask(&q, &(struct v3_options){.endpoints = endpoints, .tls = credentials_files(&c)},
        "/maintenance/status", json_object());
    reply = q.reply;
    return reply != NULL                      ? STORE_LISTED
        : q.grpc_code == GRPC_UNAUTHENTICATED ? STORE_NOT_LISTED
                                              : STORE_LISTING_UNKNOWN;
}
