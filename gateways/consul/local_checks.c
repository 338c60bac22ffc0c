/* The file STATEDIR/health has the status, the output and the end of validity of each check. Only
 * a hint depends on it: without it, checks begin as critical. */
#include "local_checks.h"

#include "clock.h"
#include "file.h"
#include "log.h"
#include "saver.h"

#define HEALTH_FILE "health"

static struct local_check *check_at(struct hmap_node *node)
{
    return node != NULL ? container_of(node, struct local_check, node) : NULL;
}

struct local_check *local_checks_get(const struct local_checks *all, const char *id)
{
    struct hmap_node *it = hmap_first(&all->by_id, bytes_hash(bytes_str(id)));

    while (it != NULL && strcmp(check_at(it)->id, id) != 0) {
        it = hmap_next_same(it);
    }
    return check_at(it);
}

/* ---- health ---- */

static void set_health(struct local_check *c, enum catalog_status status, const char *output)
{
    free(c->output);
    c->output = health_probe_output(bytes_str(output));
    if (status != c->status && c->all->saver != NULL) {
        log_info("a check is %s now check=%s", catalog_status_name(status), c->id);
        c->status = status;
        c->since_ms = uv_now(c->all->loop);
        saver_hurry(c->all->saver);
        c->all->owner.on_status(c->all->owner.data, v3_text(c->definition, "ServiceID"));
    }
}

static void on_ttl(uv_timer_t *timer)
{
    set_health(timer->data, CATALOG_CRITICAL, "TTL expired");
}

static void keep_valid(struct local_check *c, uint64_t ms_max)
{
    const json_t *d = c->definition;
    uint64_t ms =
        MIN(v3_uint(d, "ttl_ms") + v3_uint(d, "interval_ms") + v3_uint(d, "timeout_ms"), ms_max);

    c->valid_until_ms = clock_wall_ms() + ms;
    if (v3_int(d, "ttl_ms") != 0) {
        uv_update_time(c->ttl.loop);
        (void)uv_timer_start(&c->ttl, on_ttl, ms + 1, 0); /* the loop's clock cuts off fractions */
        saver_wake(c->all->saver);
    }
}

void local_check_renew(struct local_check *c, enum catalog_status status, const char *output)
{
    keep_valid(c, UINT64_MAX);
    set_health(c, status, output);
}

static void on_result(void *data, enum catalog_status status, const char *output)
{
    struct local_check *c = data;
    bool has_failed = status == CATALOG_CRITICAL;
    int64_t warnings = v3_int(c->definition, "warnings");

    c->failures = has_failed ? c->failures + 1 : 0;
    c->successes = has_failed ? 0 : c->successes + 1;
    if (has_failed ? c->failures >= v3_int(c->definition, "failures")
                   : c->successes >= v3_int(c->definition, "successes")) {
        local_check_renew(c, status, output);
    } else if (has_failed && warnings > 0 && c->failures >= warnings) {
        local_check_renew(c, CATALOG_WARNING, output);
    }
}

static enum health_aim may_aim(void *data, const char *host)
{
    const struct local_check *c = data;

    return c->all->owner.may_aim(c->all->owner.data, v3_text(c->definition, "ServiceID"), host);
}

/* ---- definitions ---- */

static const char *optional(const json_t *definition, const char *name)
{
    return json_string_value(json_object_get(definition, name));
}

static void check_stop(struct local_check *c)
{
    (void)uv_timer_stop(&c->ttl);
    c->probe = health_probe_free(c->probe);
    free(TAKE_PTR(c->headers));
    json_decref(TAKE_PTR(c->definition));
}

static void check_start(struct local_check *c, json_t *d, uint64_t valid_ms_max)
{
    size_t n = 0;

    c->definition = json_incref(d);
    keep_valid(c, valid_ms_max);
    if (optional(d, "url") == NULL) {
        return;
    }
    v3_for_each (line, json_object_get(d, "headers")) {
        LIST_ADD(c->headers, n) = json_string_value(line);
    }
    LIST_ADD(c->headers, n) = NULL;
    c->probe = health_probe_new(c->all->loop, c->all->http,
        &(struct health_probe_spec){.url = optional(d, "url"),
            .method = optional(d, "method"),
            .body = optional(d, "body"),
            .headers = c->headers,
            .server_name = optional(d, "server_name"),
            .grpc_service = optional(d, "grpc_service"),
            .grpc_uses_tls = v3_bool(d, "grpc_uses_tls"),
            .may_aim = v3_bool(d, "follows_no_redirect") ? NULL : may_aim,
            .skips_verify = v3_bool(d, "skips_verify"),
            .shows_body = v3_bool(d, "shows_body"),
            .interval_ms = MAX(v3_uint(d, "interval_ms"), 1U),
            .timeout_ms = MAX(v3_uint(d, "timeout_ms"), 1U),
            .on_result = on_result,
            .data = c});
}

static void check_add(struct local_checks *all, const char *id, json_t *definition)
{
    const json_t *first = all->saved != NULL ? json_object_get(all->saved, id) : definition;
    uint64_t now_ms = clock_wall_ms();
    uint64_t valid_ms =
        first == definition ? UINT64_MAX : MAX(v3_uint(first, "until_ms"), now_ms) - now_ms;
    int status = valid_ms > 0 ? catalog_status_parse(v3_text(first, "Status")) : -1;
    struct local_check *c = xmalloc(sizeof(*c));

    *c = (struct local_check){.all = all,
        .id = xstrdup(id),
        .output = xstrdup(status >= 0 ? v3_text(first, "Output") : ""),
        .status = status >= 0 ? (enum catalog_status)status : CATALOG_CRITICAL,
        .since_ms = uv_now(all->loop)};
    /* As in Consul, the first result of a new check counts at once. */
    c->successes = first == definition ? v3_int(definition, "successes") : 0;
    c->failures =
        first == definition || c->status == CATALOG_CRITICAL ? v3_int(definition, "failures") : 0;
    (void)uv_timer_init(all->loop, &c->ttl);
    c->ttl.data = c;
    hmap_insert(&all->by_id, &c->node, bytes_hash(bytes_str(id)));
    check_start(c, definition, valid_ms);
}

static void on_closed(uv_handle_t *handle)
{
    struct local_check *c = handle->data;

    free(c->id);
    free(c->output);
    free(c);
}

static bool is_same_check(const json_t *a, const json_t *b)
{
    return json_equal(json_object_get(a, "ServiceID"), json_object_get(b, "ServiceID")) &&
        json_equal(json_object_get(a, "Type"), json_object_get(b, "Type"));
}

void local_checks_define(struct local_checks *all, json_t *definitions)
{
    struct hmap before = all->by_id;
    struct local_check *c;
    json_t *definition;
    const char *id;

    all->by_id = (struct hmap){0};
    while ((c = check_at(hmap_pop(&before))) != NULL) {
        definition = json_object_get(definitions, c->id);
        if (!is_same_check(definition, c->definition)) {
            check_stop(c);
            uv_close((uv_handle_t *)&c->ttl, on_closed);
            continue;
        }
        hmap_insert(&all->by_id, &c->node, c->node.hash);
        if (!json_equal(definition, c->definition)) {
            check_stop(c);
            check_start(c, definition, UINT64_MAX);
        }
    }
    hmap_deinit(&before);
    json_object_foreach(definitions, id, definition)
    {
        if (local_checks_get(all, id) == NULL) {
            check_add(all, id, definition);
        }
    }
    json_decref(TAKE_PTR(all->saved));
    if (all->saver != NULL) {
        saver_hurry(all->saver);
    }
}

/* ---- life ---- */

static void encode(void *data, struct strbuf *out)
{
    const struct local_checks *all = data;
    json_auto_t *saved = json_object();
    _cleanup_free_ char *text = NULL;

    for (struct hmap_node *it = NULL; (it = hmap_iter(&all->by_id, it)) != NULL;) {
        const struct local_check *c = check_at(it);

        (void)json_object_set_new(saved, c->id,
            json_pack("{s:s, s:s, s:o}", "Status", catalog_status_name(c->status), "Output",
                c->output, "until_ms", v3_from_uint(c->valid_until_ms)));
    }
    text = json_dumps(saved, JSON_COMPACT);
    strbuf_append_str(out, text);
}

void local_checks_init(
    struct local_checks *all, struct gateway *g, const struct local_checks_owner *owner)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    json_t *saved;

    (void)file_read_at(g->state_fd, HEALTH_FILE, SAVER_BYTES_MAX, &text, NULL);
    saved = json_loads(strbuf_cstr(&text), 0, NULL);
    *all = (struct local_checks){.loop = g->loop,
        .http = v3_http_new(g->loop),
        .saver = saver_new(g->loop, g->state_fd, HEALTH_FILE, encode, all),
        .saved = saved != NULL ? saved : json_object(),
        .owner = *owner};
}

void local_checks_deinit(struct local_checks *all)
{
    saver_free(TAKE_PTR(all->saver)); /* runs the loop: no status changes meanwhile */
    local_checks_define(all, NULL);
    v3_http_free(all->http);
}
