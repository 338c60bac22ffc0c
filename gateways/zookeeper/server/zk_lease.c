/* A client must give up before its locks can pass on. With the timeout T, from the moment at which
 * a confirmed renewal was sent:
 *
 *     T/3      the gateway stops sending
 *     T        the gateway closes the connection. Even if the client cannot notice this, it has
 *              given up: clients do so after 2T/3 of silence
 *     T + 1 s  the lease may end
 *
 * Only bytes from the client cause renewals, so a hung client loses its locks. */
#include "zk_lease.h"

#include <inttypes.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "clock.h"
#include "zk_marker.h"

enum { MARGIN_S = 1, RENEWAL_MS = 1000, ID_DIGITS = 16 };

struct session_key {
    char text[sizeof(ZK_SESSIONS) + ID_DIGITS];
};

static struct session_key key_of(const struct zk_lease *l)
{
    struct session_key key;

    (void)snprintf(key.text, sizeof(key.text), ZK_SESSIONS "%016" PRIx64, (uint64_t)l->id);
    return key;
}

int64_t zk_lease_of_key(struct bytes key)
{
    struct session_key copy = {""};

    if (key.len != sizeof(copy.text) - 1 || !bytes_starts_with(key, BYTES_LITERAL(ZK_SESSIONS))) {
        return 0;
    }
    memcpy(copy.text, key.data, key.len);
    return (int64_t)strtoull(copy.text + strlen(ZK_SESSIONS), NULL, 16);
}

json_t *zk_lease_grant(struct zk_lease *l)
{
    if (RAND_bytes(l->password, sizeof(l->password)) != 1) {
        decree_fatal("no random bytes for the password of a session");
    }
    return json_pack("{s:o}", "TTL", v3_from_uint((l->timeout_ms + 999) / 1000 + MARGIN_S));
}

json_t *zk_lease_claim(const struct zk_lease *l, bool is_new)
{
    struct session_key key = key_of(l);
    uint8_t memory[SHA256_DIGEST_LENGTH];
    struct bytes hash = {SHA256(l->password, sizeof(l->password), memory), sizeof(memory)};
    json_t *compare = is_new
        ? zk_key_unchanged(bytes_str(key.text), 0)
        : json_pack("{s:o, s:s, s:o}", "key", v3_from_bytes(bytes_str(key.text)), "target", "VALUE",
              "value", v3_from_bytes(hash));

    return json_pack("{s:[o], s:[o]}", "compare", compare, "success",
        v3_put_operation(bytes_str(key.text), hash, l->id));
}

json_t *zk_lease_id(const struct zk_lease *l)
{
    return json_pack("{s:o}", "ID", v3_from_int(l->id));
}

json_t *zk_lease_fence(const struct zk_lease *l)
{
    struct session_key key = key_of(l);

    return zk_key_unchanged(bytes_str(key.text), l->claimed);
}

static void on_renewed(void *data, const struct v3_reply *reply)
{
    struct zk_lease *l = data;
    const json_t *result = json_object_get(reply->body, "result");
    int64_t ttl_s = v3_int(result, "TTL");

    l->renewal = NULL;
    l->has_expired = result != NULL && ttl_s <= MARGIN_S;
    if (ttl_s > MARGIN_S) {
        l->renewed_ms = l->asked_ms;
        /* A client that moves may ask for more than its lease has. */
        l->timeout_ms = MIN(l->timeout_ms, (uint64_t)(ttl_s - MARGIN_S) * 1000);
    }
    if (result == NULL || !zk_lease_is_fresh(l, clock_boot_ms())) {
        l->conn->is_heard = true; /* try again: the client still waits for its reply */
    }
    zk_conn_wake(l->conn);
}

void zk_lease_tend(struct zk_lease *l, struct v3_client *client, uint64_t now_ms)
{
    if (l->conn->is_heard && l->renewal == NULL &&
        now_ms - l->asked_ms >= MIN(l->timeout_ms / 6, (uint64_t)RENEWAL_MS)) {
        l->conn->is_heard = false;
        l->asked_ms = now_ms;
        l->renewal = v3_post(client, V3_READ, "/lease/keepalive", zk_lease_id(l), on_renewed, l);
    }
}

bool zk_lease_is_fresh(const struct zk_lease *l, uint64_t now_ms)
{
    return l->renewed_ms != 0 && now_ms - l->renewed_ms <= l->timeout_ms / 3;
}

bool zk_lease_is_overdue(const struct zk_lease *l, uint64_t now_ms)
{
    return l->renewal != NULL && now_ms - l->asked_ms > l->timeout_ms / 6;
}
