/* Two kinds of hosts cannot report for themselves. The cluster does not know the key of the first
 * kind, as after a restore. The second kind is a copy of a living host, and asks for the name
 * NAME~MACHINE. Both have a certificate of the cluster's CA, so strangers cause no writes.
 *
 *     pause --a host was denied again--> grant a lease --> put its key
 *       `----it is let in or forgotten--> delete its key */
#include "denied_hosts.h"

#include <stdio.h>

#include "authority.h"
#include "clock.h"
#include "conn.h"
#include "fleet_keys.h"

enum {
    COPIES_MAX = FLEET_DENIED_MAX / 2, /* a stolen host can invent any number of copies */
    MACHINE_DIGITS = 8,
    PAUSE_MS = 500,
    FIRST_WRITE_MS = 2000, /* meanwhile a host returns after --forget-after */
    WRITE_AGAIN_MS = 50 * 1000,
    TTL_S = 180, /* a copy asks once in a minute */
};

struct denied {
    char *key, *user, *address; /* owned */
    struct digest cert_key;
    bool is_copy, is_written, has_news;
    uint64_t heard_ms, write_at_ms;
};

struct denied_hosts {
    struct store *store;
    struct deadlines *deadlines;
    struct deadline pause;
    struct denied all[FLEET_DENIED_MAX];
    size_t n;
    struct denied *busy; /* in `all`, while a call is under way; else NULL */
    struct store_call call;
};

static void drop(struct denied_hosts *d, struct denied *x)
{
    free(x->key);
    free(x->user);
    free(x->address);
    *x = d->all[--d->n];
}

/* ---- writing ---- */

static void on_reply(struct store_call *call, int status, const struct store_reply *reply);

static void submit(struct denied_hosts *d, struct denied *x, const struct store_call *call)
{
    d->busy = x;
    d->call = *call;
    d->call.by = authority_requester(store_auth(d->store));
    d->call.cb = on_reply;
    store_submit(d->store, &d->call);
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    struct denied_hosts *d = container_of(call, struct denied_hosts, call);
    struct denied *x = TAKE_PTR(d->busy);

    if (status == 0 && call->kind == STORE_LEASE_GRANT) {
        x->is_written = true;
        submit(d, x,
            &(struct store_call){.kind = STORE_PUT,
                .put = {.key = bytes_str(x->key),
                    .value = bytes_str(x->address),
                    .lease = reply->lease.id}});
        return;
    }
    if (status == 0 && call->kind == STORE_PUT) {
        x->has_news = false;
        x->write_at_ms = clock_boot_ms() + WRITE_AGAIN_MS;
    } else if (status == 0) {
        drop(d, x);
    }
    deadline_set(d->deadlines, &d->pause, status == 0 ? 1 : PAUSE_MS);
}

/* An operator has shut this host out on purpose. */
static bool is_forgotten(const struct denied_hosts *d, const char *user)
{
    _cleanup_free_ char *key = xasprintf(FLEET_FORGOTTEN "%s", user + strlen(JOIN_HOST_PREFIX));
    _cleanup_arena_ struct arena arena = {0};
    const struct kv *kv;

    return store_peek(d->store, bytes_str(key), &arena, &kv) && kv != NULL;
}

static bool is_settled(const struct denied_hosts *d, const struct denied *x)
{
    return is_forgotten(d, x->user) ||
        (!x->is_copy &&
            trust_standing(store_auth(d->store), x->user, &x->cert_key) == TRUST_REGISTERED);
}

static void on_pause_over(struct deadline *pause)
{
    struct denied_hosts *d = container_of(pause, struct denied_hosts, pause);
    uint64_t now = clock_boot_ms();

    for (size_t i = d->n; i-- > 0 && d->busy == NULL;) {
        struct denied *x = &d->all[i];
        bool is_over = is_settled(d, x);

        if (now - x->heard_ms > TTL_S * UINT64_C(1000) || (is_over && !x->is_written)) {
            drop(d, x);
        } else if (is_over) {
            submit(d, x, &(struct store_call){.kind = STORE_DELETE, .del.key = bytes_str(x->key)});
        } else if (x->has_news && now >= x->write_at_ms) {
            submit(d, x, &(struct store_call){.kind = STORE_LEASE_GRANT, .lease_grant.ttl = TTL_S});
        }
    }
    if (d->busy == NULL && d->n > 0) {
        deadline_set(d->deadlines, pause, PAUSE_MS);
    }
}

/* ---- listening ---- */

/* The name under which a failure lists its host, the caller's; or NULL. */
static char *name_of(const char *host, const struct store_call *call, int code)
{
    _cleanup_free_ char *start = xasprintf(FLEET_ALIVE "%s~", host);
    _cleanup_free_ char *machine = NULL;

    if (code == DECREE_ECERT_REVOKED) {
        return xstrdup(host);
    }
    if (call->kind != STORE_RANGE || call->range.key.len != strlen(start) + MACHINE_DIGITS ||
        !bytes_starts_with(call->range.key, bytes_str(start))) {
        return NULL;
    }
    machine = xstrndup((const char *)call->range.key.data + strlen(start), MACHINE_DIGITS);
    return strspn(machine, "0123456789abcdef") == MACHINE_DIGITS ? xasprintf("%s~%s", host, machine)
                                                                 : NULL;
}

/* NULL: the list is full. */
static struct denied *find_or_add(
    struct denied_hosts *d, const struct conn *c, const char *name, bool is_copy)
{
    size_t n_copies = 0;

    for (struct denied *x = d->all; x < d->all + d->n; x++) {
        if (strcmp(x->key + strlen(FLEET_DENIED), name) == 0) {
            return x;
        }
        n_copies += x->is_copy;
    }
    if (d->n == FLEET_DENIED_MAX || (is_copy && n_copies >= COPIES_MAX) ||
        is_forgotten(d, c->login.cert_name)) {
        return NULL;
    }
    if (d->n == 0) {
        deadline_set(d->deadlines, &d->pause, PAUSE_MS);
    }
    d->all[d->n] = (struct denied){.key = xasprintf(FLEET_DENIED "%s", name),
        .user = xstrdup(c->login.cert_name),
        .address = xstrdup(c->peer),
        .cert_key = c->login.cert_key,
        .is_copy = is_copy,
        .write_at_ms = clock_boot_ms() + FIRST_WRITE_MS};
    return &d->all[d->n++];
}

void denied_hosts_note(
    struct denied_hosts *d, const struct exchange *ex, const struct store_call *call, int code)
{
    const char *user = ex->conn->login.cert_name;
    _cleanup_free_ char *name = NULL;
    struct denied *x;

    if (d == NULL || (code != DECREE_ECERT_REVOKED && code != DECREE_EPERMISSION_DENIED) ||
        user == NULL || strncmp(user, JOIN_HOST_PREFIX, strlen(JOIN_HOST_PREFIX)) != 0) {
        return;
    }
    name = name_of(user + strlen(JOIN_HOST_PREFIX), call, code);
    x = name != NULL ? find_or_add(d, ex->conn, name, code != DECREE_ECERT_REVOKED) : NULL;
    if (x != NULL) {
        x->heard_ms = clock_boot_ms();
        x->has_news = true;
    }
}

/* ---- life ---- */

struct denied_hosts *denied_hosts_new(struct store *store, struct deadlines *deadlines)
{
    struct denied_hosts *d = xcalloc(1, sizeof(*d));

    d->store = store;
    d->deadlines = deadlines;
    deadline_init(&d->pause, on_pause_over);
    return d;
}

struct denied_hosts *denied_hosts_free(struct denied_hosts *d)
{
    if (d == NULL) {
        return NULL;
    }
    if (d->busy != NULL) {
        store_cancel(d->store, &d->call);
    }
    deadline_drop(&d->pause);
    while (d->n > 0) {
        drop(d, d->all);
    }
    free(d);
    return NULL;
}
