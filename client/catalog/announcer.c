/* An instance is first written with the first result of its check: so a restart of the announcer
 * does not take a healthy instance from the proxies. Later it is written when its health changes.
 * A review each REVIEW_MS serves the instances that wait: for their return, or for an address. */
#include "announcer.h"

#include "catalog_writer.h"
#include "flap_damper.h"
#include "grpc.h"
#include "list.h"
#include "log.h"
#include "own_address.h"

enum { INTERVAL_DEFAULT_MS = 2000, TIMEOUT_MIN_MS = 2000, REVIEW_MS = 500, NO_STATUS = -1 };

struct instance {
    struct list link;
    struct announcer *announcer;
    struct announce_spec spec;
    char *address, *url, *key;  /* owned */
    struct health_probe *probe; /* owned; or NULL */
    struct flap_damper damper;
    char *output; /* owned; of the last result, or NULL */
    int status;   /* as it was written */
    bool lacks_address;
    bool is_wanted;
};

struct announcer {
    uv_loop_t *loop;
    uv_timer_t review;
    struct v3_client *client;
    struct v3_http *http;            /* owned; NULL until it is needed */
    struct catalog_writer *writer;   /* owned */
    char *node, *address;            /* owned */
    struct list instances;           /* owned */
    announcer_failure_cb on_failure; /* or NULL */
    void *data;
    enum v3_outcome logged;
    struct str_list withheld; /* keys */
    bool is_refused, suspends_checks;
};

static void log_denial(const struct announcer *a, const char *key)
{
    const char *service = key + strlen(CATALOG_SERVICES);

    log_error("may not announce %s. A user needs permission for this key. For a host, run: decree "
              "catalog allow %.*s %s",
        key, (int)strcspn(service, "/"), service, a->node);
}

static void on_reply(void *data, const char *key, const struct v3_reply *reply)
{
    struct announcer *a = data;

    a->is_refused |= reply->outcome == V3_REFUSED && reply->grpc_code != GRPC_RESOURCE_EXHAUSTED;
    if (reply->outcome == a->logged ||
        (reply->outcome == V3_OK && catalog_writer_trouble(a->writer) != NULL)) {
        return;
    }
    a->logged = reply->outcome;
    if (reply->outcome == V3_OK) {
        log_info("the store takes announcements again");
    } else if (key != NULL && reply->code == DECREE_EPERMISSION_DENIED) {
        log_denial(a, key);
    } else if (reply->outcome == V3_REFUSED) {
        log_error("cannot announce: %s", reply->error);
    } else {
        log_warn("cannot announce, and tries again: %s", reply->error);
    }
}

static int encode(struct instance *x, const struct catalog_check *check, struct strbuf *out)
{
    _cleanup_err_ struct err e = {0};

    free(TAKE_PTR(x->key));
    if (announce_spec_encode(&x->spec, x->announcer->node, x->address, check, &x->key, out, &e) <
        0) {
        log_error("cannot announce %s: %s", x->spec.texts[ANNOUNCE_SERVICE], e.text);
        x->announcer->is_refused = true;
    }
    return e.code;
}

static void on_review(uv_timer_t *timer);

static void review_later(struct announcer *a)
{
    if (!uv_is_active((uv_handle_t *)&a->review)) {
        (void)uv_timer_start(&a->review, on_review, REVIEW_MS, 0);
    }
}

static void publish(struct instance *x)
{
    enum catalog_status status = flap_damper_status(&x->damper, uv_now(x->announcer->loop));
    bool flaps = status != CATALOG_PASSING && flap_damper_wait_ms(&x->damper) > 0;
    _cleanup_free_ char *text =
        xasprintf("%s%s", flaps ? "flaps, so its return waits: " : "", x->output);
    _cleanup_free_ char *output = health_probe_output(bytes_str(text));
    _cleanup_free_ char *id = xasprintf("service:%s", strrchr(x->key, '/') + 1);
    const struct catalog_check check = {.id = id,
        .name = "announced check",
        .type = x->url != NULL && x->url[0] == 't' ? "tcp" : "http",
        .output = output,
        .status = status};
    _cleanup_strbuf_ struct strbuf record = {0};

    if (status != x->damper.result) {
        review_later(x->announcer);
    }
    if ((int)status == x->status || str_list_has(&x->announcer->withheld, x->key)) {
        return;
    }
    x->status = (int)status;
    log_info("announces %s as %s: %s address=%s port=%u", x->spec.texts[ANNOUNCE_SERVICE],
        catalog_status_name(status), output, x->address, x->spec.port);
    if (encode(x, x->url != NULL ? &check : NULL, &record) == 0) {
        catalog_writer_put(x->announcer->writer, x->key, strbuf_cstr(&record), true);
    }
}

static void on_result(void *data, enum catalog_status status, const char *output)
{
    struct instance *x = data;
    const struct announcer *a = x->announcer;
    const bool has_passed = x->output != NULL && x->damper.result != CATALOG_CRITICAL;

    if (a->suspends_checks && x->url != NULL) {
        return;
    }
    if (has_passed && status == CATALOG_CRITICAL && a->on_failure != NULL) {
        a->on_failure(a->data, &x->spec);
    }
    free(x->output);
    x->output = xstrdup(output);
    flap_damper_add(&x->damper, status, uv_now(x->announcer->loop));
    publish(x);
}

void announcer_tell_failures(struct announcer *a, announcer_failure_cb on_failure, void *data)
{
    a->on_failure = on_failure;
    a->data = data;
}

void announcer_vouch(struct announcer *a, const char *check_url)
{
    list_for_each (it, &a->instances) {
        struct instance *x = list_entry(it, struct instance, link);

        if (x->output != NULL && x->url != NULL && strcmp(x->url, check_url) == 0) {
            flap_damper_forgive(&x->damper);
            publish(x);
        }
    }
}

struct health_probe *announcer_probe(struct announcer *a, const struct health_probe_spec *spec)
{
    a->http = a->http != NULL ? a->http : v3_http_new(a->loop);
    return health_probe_new(a->loop, a->http, spec);
}

static const char *given_address(const struct announcer *a, const struct announce_spec *spec)
{
    return spec->texts[ANNOUNCE_ADDRESS] != NULL ? spec->texts[ANNOUNCE_ADDRESS] : a->address;
}

/* NULL while the host has none. */
static char *address_of(const struct announcer *a, const struct announce_spec *spec)
{
    const char *given = given_address(a, spec);

    return given[0] != '\0' ? xstrdup(given) : own_address(v3_client_endpoint(a->client));
}

/* Returns false if the instance must wait. */
static bool choose_address(struct instance *x)
{
    const char *service = x->spec.texts[ANNOUNCE_SERVICE];
    bool is_given = given_address(x->announcer, &x->spec)[0] != '\0';
    _cleanup_free_ char *usual = is_given ? NULL : address_of_host();

    x->address = address_of(x->announcer, &x->spec);
    x->lacks_address =
        !is_given && (x->address == NULL || strcmp(x->address, OWN_ADDRESS_LOOPBACK) == 0);
    if (x->lacks_address) {
        log_warn("this host has no address that other hosts reach, so %s %s until it has one; or "
                 "name it with --address",
            service, x->address != NULL ? "is announced at " OWN_ADDRESS_LOOPBACK : "waits");
        review_later(x->announcer);
    } else if (usual != NULL && strcmp(usual, x->address) != 0) {
        log_warn("announces %s at %s, from which this host reaches the store, but hostAddress of "
                 "templates is %s; choose one address with --address",
            service, x->address, usual);
    }
    return x->address != NULL;
}

static void instance_start(struct instance *x)
{
    struct announcer *a = x->announcer;
    const char *check = x->spec.texts[ANNOUNCE_CHECK];
    uint64_t interval_ms = x->spec.interval_ms != 0 ? x->spec.interval_ms : INTERVAL_DEFAULT_MS;
    _cleanup_strbuf_ struct strbuf record = {0};

    if (!choose_address(x) || encode(x, NULL, &record) < 0) {
        return;
    }
    if (check == NULL) {
        on_result(x, CATALOG_PASSING, "no check");
        return;
    }
    x->url = announce_check_url(check, x->address, x->spec.port);
    x->probe = announcer_probe(a,
        &(struct health_probe_spec){.url = x->url,
            .interval_ms = interval_ms,
            .timeout_ms = MAX(interval_ms, (uint64_t)TIMEOUT_MIN_MS),
            .on_result = on_result,
            .data = x});
}

static void instance_stop(struct instance *x)
{
    x->probe = health_probe_free(x->probe);
    free(TAKE_PTR(x->address));
    free(TAKE_PTR(x->url));
    free(TAKE_PTR(x->output));
    x->damper = (struct flap_damper){0};
    x->status = NO_STATUS;
}

static void instance_free(struct instance *x)
{
    list_del(&x->link);
    instance_stop(x);
    announce_spec_deinit(&x->spec);
    free(x->key);
    free(x);
}

static void on_review(uv_timer_t *timer)
{
    struct announcer *a = container_of(timer, struct announcer, review);

    list_for_each (it, &a->instances) {
        struct instance *x = list_entry(it, struct instance, link);
        _cleanup_free_ char *address = x->lacks_address ? address_of(a, &x->spec) : NULL;

        if (address != NULL && (x->address == NULL || strcmp(address, x->address) != 0)) {
            instance_stop(x);
            instance_start(x);
        } else if (x->lacks_address) {
            review_later(a);
        }
        if (x->output != NULL) {
            publish(x);
        }
    }
}

static struct instance *find(const struct announcer *a, const struct announce_spec *spec)
{
    list_for_each (it, &a->instances) {
        struct instance *x = list_entry(it, struct instance, link);

        if (announce_spec_equal(&x->spec, spec)) {
            return x;
        }
    }
    return NULL;
}

char *announcer_check_url(const struct announcer *a, const struct announce_spec *spec)
{
    const struct instance *x = find(a, spec);
    const char *check = spec->texts[ANNOUNCE_CHECK];
    _cleanup_free_ char *address =
        x != NULL && x->address != NULL ? xstrdup(x->address) : address_of(a, spec);

    return spec->texts[ANNOUNCE_SERVICE] != NULL && check != NULL
        ? announce_check_url(check, address != NULL ? address : OWN_ADDRESS_LOOPBACK, spec->port)
        : NULL;
}

void announcer_want(struct announcer *a, const struct announce_spec *spec)
{
    struct instance *x = find(a, spec);

    if (spec->texts[ANNOUNCE_SERVICE] == NULL) {
        return;
    }
    if (x != NULL) {
        x->is_wanted = true;
        return;
    }
    x = xmalloc(sizeof(*x));
    *x = (struct instance){
        .announcer = a, .spec = announce_spec_copy(spec), .status = NO_STATUS, .is_wanted = true};
    list_add_tail(&a->instances, &x->link);
    instance_start(x);
}

/* Returns whether another instance has the same key. It writes the key with its next result. */
static bool hand_over(struct instance *x)
{
    list_for_each (it, &x->announcer->instances) {
        struct instance *other = list_entry(it, struct instance, link);

        if (other != x && other->key != NULL && strcmp(other->key, x->key) == 0) {
            other->status = NO_STATUS;
            return true;
        }
    }
    return false;
}

void announcer_commit(struct announcer *a)
{
    list_for_each_safe (it, &a->instances) {
        struct instance *x = list_entry(it, struct instance, link);

        if (x->is_wanted) {
            x->is_wanted = false;
            continue;
        }
        if (x->key != NULL && !hand_over(x) && catalog_writer_has(a->writer, x->key)) {
            catalog_writer_delete(a->writer, x->key);
        }
        instance_free(x);
    }
}

void announcer_pause(struct announcer *a, bool is_paused)
{
    catalog_writer_pause(a->writer, is_paused);
}

void announcer_leave(struct announcer *a)
{
    announcer_commit(a);
    catalog_writer_leave(a->writer);
}

bool announcer_is_refused(const struct announcer *a)
{
    return a->is_refused;
}

void announcer_list_keys(
    const struct announcer *a, const struct announce_spec *spec, struct str_list *keys)
{
    list_for_each (it, &a->instances) {
        const struct instance *x = list_entry(it, struct instance, link);

        if (x->key != NULL && (spec == NULL || announce_spec_equal(&x->spec, spec))) {
            str_list_put(keys, x->key);
        }
    }
}

static bool has_key(const struct instance *x, const char *key)
{
    return x->key != NULL && strcmp(x->key, key) == 0;
}

bool announcer_withhold(struct announcer *a, const char *key)
{
    str_list_put(&a->withheld, key);
    list_for_each (it, &a->instances) {
        const struct instance *x = list_entry(it, struct instance, link);

        if (has_key(x, key) && x->status == CATALOG_PASSING) {
            catalog_writer_forget(a->writer, key);
            return true;
        }
    }
    return false;
}

void announcer_release(struct announcer *a, const char *key, enum announcer_return how)
{
    if (!str_list_remove(&a->withheld, key)) {
        return;
    }
    list_for_each (it, &a->instances) {
        struct instance *x = list_entry(it, struct instance, link);

        if (!has_key(x, key)) {
            continue;
        }
        x->status = NO_STATUS;
        if (how == ANNOUNCER_KEEPS_RESULT && x->output != NULL) {
            publish(x);
        } else {
            instance_stop(x);
            instance_start(x);
        }
    }
}

void announcer_suspend_checks(struct announcer *a, bool is_suspended)
{
    a->suspends_checks = is_suspended;
    list_for_each (it, &a->instances) {
        struct instance *x = list_entry(it, struct instance, link);
        const int status = x->status;

        if (!is_suspended && x->url != NULL) {
            instance_stop(x);
            instance_start(x);
            x->status = status; /* the catalog still has it, unless it is withheld */
        }
    }
}

bool announcer_suspends_checks(const struct announcer *a)
{
    return a->suspends_checks;
}

uv_loop_t *announcer_loop(const struct announcer *a)
{
    return a->loop;
}

struct v3_client *announcer_client(const struct announcer *a)
{
    return a->client;
}

struct announcer *announcer_new(
    uv_loop_t *loop, struct v3_client *client, const char *node, const char *address)
{
    struct announcer *a = xmalloc(sizeof(*a));

    *a = (struct announcer){.loop = loop,
        .client = client,
        .writer = catalog_writer_new(loop, client, on_reply, a),
        .node = xstrdup(node),
        .address = xstrdup(address != NULL ? address : "")};
    list_init(&a->instances);
    (void)uv_timer_init(loop, &a->review);
    return a;
}

static void on_closed(uv_handle_t *review)
{
    free(container_of((uv_timer_t *)review, struct announcer, review));
}

struct announcer *announcer_free(struct announcer *a)
{
    if (a != NULL) {
        list_for_each_safe (it, &a->instances) {
            instance_free(list_entry(it, struct instance, link));
        }
        catalog_writer_free(a->writer);
        v3_http_free(a->http);
        str_list_deinit(&a->withheld);
        free(a->node);
        free(a->address);
        uv_close((uv_handle_t *)&a->review, on_closed);
    }
    return NULL;
}
