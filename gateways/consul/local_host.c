/* The registry on disk is the truth, and the store follows it. A record is written when its
 * definitions or a status change. New output alone waits for five minutes, as in Consul: each write
 * wakes all proxies. */
#include "local_host.h"

#include <errno.h>
#include <strings.h>

#include "cert.h"
#include "dns_name.h"
#include "file.h"
#include "log.h"
#include "own_address.h"

#define REGISTRY_FILE "registry"
enum { REGISTRY_FORMAT = 1, REGISTRY_BYTES_MAX = 4 << 20, TICK_MS = 5000, OUTPUT_TICKS = 60 };

/* ---- the store ---- */

static void fill_status(const void *data, struct catalog_check *check)
{
    check->status = local_checks_get(data, check->id)->status;
}

static void fill_health(const void *data, struct catalog_check *check)
{
    fill_status(data, check);
    check->output = local_checks_get(data, check->id)->output;
}

static void publish(void *data, const char *owner)
{
    struct local_host *h = data;
    _cleanup_free_ char *key = registry_key(&h->registry, h->node.name, owner);
    _cleanup_strbuf_ struct strbuf record = {0};

    if (key == NULL) {
        return;
    }
    if (registry_encode(&h->registry, &h->node, owner, fill_health, &h->checks, &record, NULL) <
        0) {
        strbuf_clear(&record); /* the outputs are too long together */
        (void)registry_encode(
            &h->registry, &h->node, owner, fill_status, &h->checks, &record, NULL);
    }
    catalog_writer_put(h->writer, key, strbuf_cstr(&record), false);
}

static void publish_all(struct local_host *h)
{
    const char *id;
    json_t *service;

    publish(h, "");
    json_object_foreach(h->registry.services, id, service)
    {
        publish(h, id);
    }
}

static bool sweep_entry(void *data, const struct mirror_entry *e)
{
    struct local_host *h = data;
    struct bytes key = mirror_key(e);
    _cleanup_free_ char *text = NULL;
    _cleanup_arena_ struct arena arena = {0};
    struct catalog_instance x;

    if (!bytes_is(catalog_key_node(key), h->node.name)) {
        return true;
    }
    text = xstrndup((const char *)key.data, key.len);
    if (strlen(text) == key.len && !catalog_writer_has(h->writer, text) &&
        (catalog_instance_decode(key, mirror_value(e), &arena, &x, NULL) < 0 ||
            !(x.is_leased || x.has_left))) {
        log_warn("removes an instance that is not registered here key=%s", text);
        catalog_writer_delete(h->writer, text);
    }
    return true;
}

void local_host_sweep(struct local_host *h, const struct mirror *catalog, struct bytes key)
{
    const struct mirror_entry *alive = mirror_get_exact(catalog, bytes_str(h->name.key));

    if (alive == NULL || !bytes_is(mirror_value(alive), h->name.value)) {
        return;
    }
    if (bytes_is(key, h->name.key)) {
        mirror_walk_exact(catalog, BYTES_LITERAL(CATALOG_SERVICES), sweep_entry, h);
    } else {
        (void)sweep_entry(h, mirror_get_exact(catalog, key));
    }
}

/* ---- changes ---- */

int local_host_judge(const struct local_host *h, const struct registry *next, struct err *reterr)
{
    json_auto_t *owners = registry_changed_owners(&h->registry, next);
    const char *owner;
    json_t *unused;

    json_object_foreach(owners, owner, unused)
    {
        _cleanup_strbuf_ struct strbuf record = {0};

        if ((owner[0] == '\0' || json_object_get(next->services, owner) != NULL) &&
            registry_encode(next, &h->node, owner, NULL, NULL, &record, reterr) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

static int save(const struct local_host *h, const struct registry *r, struct err *reterr)
{
    json_auto_t *all = json_pack(
        "{s:i, s:O, s:O}", "format", REGISTRY_FORMAT, "services", r->services, "checks", r->checks);
    _cleanup_free_ char *text = json_dumps(all, JSON_COMPACT);

    if (strlen(text) > REGISTRY_BYTES_MAX) {
        return err_set(reterr, -EFBIG, "a host takes %d bytes of registrations: deregister some",
            REGISTRY_BYTES_MAX);
    }
    return file_replace_at(
        h->state_fd, REGISTRY_FILE, bytes_str(text), &file_attrs_private, reterr);
}

int local_host_change(struct local_host *h, const struct registry *next, struct err *reterr)
{
    json_auto_t *owners = registry_changed_owners(&h->registry, next);
    _cleanup_registry_ struct registry before = {0};
    bool is_same = json_equal(next->services, h->registry.services) &&
        json_equal(next->checks, h->registry.checks);
    int rc = is_same ? 0 : save(h, next, reterr);
    const char *owner;
    json_t *unused;

    if (rc < 0) {
        return rc;
    }
    before = h->registry;
    h->registry = registry_copy(next);
    if (!is_same) {
        local_checks_define(&h->checks, next->checks);
    }
    json_object_foreach(owners, owner, unused)
    {
        _cleanup_free_ char *old_key = registry_key(&before, h->node.name, owner);
        _cleanup_free_ char *key = registry_key(next, h->node.name, owner);

        publish(h, owner);
        if (old_key != NULL && (key == NULL || strcmp(key, old_key) != 0)) {
            catalog_writer_delete(h->writer, old_key);
        }
    }
    return 0;
}

void local_host_doubt(struct local_host *h)
{
    h->doubt_ms = uv_now(h->tick.loop);
}

static void on_tick(uv_timer_t *tick)
{
    struct local_host *h = container_of(tick, struct local_host, tick);
    _cleanup_registry_ struct registry next = registry_copy(&h->registry);
    _cleanup_err_ struct err e = {0};
    json_t *definition;
    const char *id;

    if (catalog_writer_is_cut_off(h->writer)) {
        local_host_doubt(h);
    }
    json_object_foreach(h->registry.checks, id, definition)
    {
        const struct local_check *c = local_checks_get(&h->checks, id);
        const char *owner = v3_text(definition, "ServiceID");
        uint64_t limit_ms = v3_uint(definition, "deregister_ms");

        if (limit_ms != 0 && owner[0] != '\0' && c->status == CATALOG_CRITICAL &&
            uv_now(tick->loop) - MAX(c->since_ms, h->doubt_ms) > limit_ms) {
            log_info("deregisters a service whose check stays critical service=%s", owner);
            registry_remove_service(&next, owner);
        }
    }
    if (local_host_change(h, &next, &e) < 0) {
        log_warn("cannot deregister, and tries again: %s", e.text);
    }
    if (++h->n_ticks % OUTPUT_TICKS == 0) {
        publish_all(h);
    }
}

/* ---- life ---- */

bool local_host_is_own(const void *data, const char *host)
{
    const struct local_host *h = data;
    const struct dns_address address = dns_address_parse(host);
    bool is_short = address.len == sizeof(struct in_addr);
    _cleanup_str_list_ struct str_list own = address_list_own(is_short ? AF_INET : AF_INET6, false);

    for (size_t i = 0; address.len > 0 && i < own.n; i++) {
        if (memcmp(dns_address_parse(own.items[i]).data, address.data, address.len) == 0) {
            return true;
        }
    }
    return (is_short && address.data[0] == IN_LOOPBACKNET) || strcmp(host, "0.0.0.0") == 0 ||
        strcasecmp(host, "localhost") == 0 || strcasecmp(host, address_host_name()) == 0 ||
        strcasecmp(host, h->address) == 0;
}

static enum health_aim may_aim(void *data, const char *owner, const char *host)
{
    const struct local_host *h = data;

    if (h->allows_any_host || local_host_is_own(h, host)) {
        return HEALTH_AIM_OPEN;
    }
    return strcasecmp(host, v3_text(json_object_get(h->registry.services, owner), "Address")) == 0
        ? HEALTH_AIM_BLIND
        : HEALTH_AIM_NOT;
}

static int choose_address(struct local_host *h, const struct gateway *g, struct err *reterr)
{
    const char *given = gateway_option(g->options, "address");

    h->address = given[0] != '\0' ? xstrdup(given) : own_address(v3_client_endpoint(g->client));
    if (h->address == NULL) {
        return err_set(reterr, -EADDRNOTAVAIL,
            "this host has no address from which it reaches the store: bring its network up, or "
            "name an address with --address");
    }
    if (given[0] == '\0' && strcmp(h->address, OWN_ADDRESS_LOOPBACK) == 0) {
        log_warn(
            "this host has no address that other hosts reach, so its node has " OWN_ADDRESS_LOOPBACK
            "; restart when it has one, or name it with --address");
    }
    return 0;
}

static int load(struct local_host *h, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int rc = file_read_at(h->state_fd, REGISTRY_FILE, REGISTRY_BYTES_MAX, &text, NULL);
    json_auto_t *all = json_loads(strbuf_cstr(&text), 0, NULL);
    const struct registry r = {json_object_get(all, "services"), json_object_get(all, "checks")};

    if (rc != -ENOENT &&
        (v3_int(all, "format") != REGISTRY_FORMAT || !json_is_object(r.services) ||
            !json_is_object(r.checks) || local_host_judge(h, &r, NULL) < 0)) {
        return err_set(reterr, -EBADMSG,
            "cannot read its file " REGISTRY_FILE ": %s. Restore the file, or move it away and "
            "register the services again",
            rc < 0 ? strerror(-rc) : "it is corrupt, or of a newer version");
    }
    h->registry = registry_copy(&r);
    return 0;
}

/* Looks like a UUID, and is the same at each start. */
static char *id_of(const char *name)
{
    const struct digest digest = cert_digest(bytes_str(name));
    const uint8_t *next = (const uint8_t *)&digest;
    char *id = xstrdup("xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx");

    for (char *p = id; (p = strchr(p, 'x')) != NULL;) {
        *p = "0123456789abcdef"[*next++ % 16];
    }
    return id;
}

int local_host_start(struct local_host *h, struct gateway *g, catalog_writer_cb on_reply,
    void *data, struct err *reterr)
{
    const char *name = gateway_option_node(g->options);
    _cleanup_strbuf_ struct strbuf record = {0};
    int rc = choose_address(h, g, reterr);

    if (rc < 0) {
        return rc;
    }
    h->id = id_of(name);
    h->node = (struct registry_node){name, h->address, h->id};
    h->state_fd = g->state_fd;
    if (registry_encode(&h->registry, &h->node, "", NULL, NULL, &record, reterr) < 0) {
        return gateway_option_blame(
            g->options, catalog_name_is_valid(name) ? "address" : "node", reterr);
    }
    if (load(h, reterr) < 0 || local_name_init(&h->name, &h->node, g->state_fd, reterr) < 0) {
        return gateway_option_blame(g->options, "state-dir", reterr);
    }
    h->writer = catalog_writer_new(g->loop, g->client, on_reply, data);
    catalog_writer_guard(h->writer, local_name_guard(&h->name));
    local_checks_init(&h->checks, g, &(struct local_checks_owner){publish, may_aim, h});
    local_checks_define(&h->checks, h->registry.checks);
    publish_all(h);
    catalog_writer_put(h->writer, h->name.key, h->name.value, true);
    (void)uv_timer_init(g->loop, &h->tick);
    (void)uv_timer_start(&h->tick, on_tick, TICK_MS, TICK_MS);
    return 0;
}

void local_host_stop(struct local_host *h, bool is_restarting)
{
    if (h->writer != NULL) {
        uv_close((uv_handle_t *)&h->tick, NULL);
        local_checks_deinit(&h->checks);
        if (!is_restarting) {
            catalog_writer_leave(h->writer);
        }
        catalog_writer_free(h->writer);
    }
    registry_deinit(&h->registry);
    local_name_deinit(&h->name);
    free(h->address);
    free(h->id);
}
