/* Reads the key again and again. The wait is rare, and a read needs no care after a failure. */
#include "consent.h"

#include "fleet_keys.h"

enum { AGAIN_MS = 2000 };

struct consent {
    uv_timer_t timer;
    struct v3_client *client;
    struct v3_request *request;
    char *key; /* owned */
    int64_t revision;
    void (*on_consent)(void *data, int64_t revision);
    void *data;
};

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct consent *c = data;
    int64_t revision =
        v3_int(json_array_get(json_object_get(reply->body, "kvs"), 0), "mod_revision");

    c->request = NULL;
    if (reply->outcome == V3_OK && revision > c->revision) {
        (void)uv_timer_stop(&c->timer);
        c->on_consent(c->data, revision);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct consent *c = timer->data;

    if (c->request == NULL) {
        c->request = v3_post(c->client, V3_READ, "/kv/range",
            json_pack("{s:o, s:b}", "key", v3_from_bytes(bytes_str(c->key)), "serializable", true),
            on_reply, c);
    }
}

struct consent *consent_new(const struct rollouts_env *env, const char *group, int64_t revision,
    void (*on_consent)(void *data, int64_t revision), void *data)
{
    struct consent *c = xmalloc(sizeof(*c));

    *c = (struct consent){.client = env->client,
        .key = xasprintf(FLEET_TURNS "%s" FLEET_CONSENT, group),
        .revision = revision,
        .on_consent = on_consent,
        .data = data};
    (void)uv_timer_init(env->loop, &c->timer);
    c->timer.data = c;
    (void)uv_timer_start(&c->timer, on_timer, 0, AGAIN_MS);
    return c;
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct consent *consent_free(struct consent *c)
{
    if (c != NULL) {
        v3_cancel(c->request);
        free(c->key);
        uv_close((uv_handle_t *)&c->timer, on_closed);
    }
    return NULL;
}
