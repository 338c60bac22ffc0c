/* Prints advice at the end of a command if services still do not work: a refused put may be in
 * the way, or a program may need a start. */
#include "advice.h"
#include "apply_state.h"
#include "fleet_pages.h"
#include "last_change.h"

enum { SERVICES_MAX = 5 };

/* ---- refused puts ---- */

static void name_refused_puts(struct apply *a, const struct service_line *s)
{
    _cleanup_free_ char *name = text_escaped(bytes_str(s->name));
    _cleanup_strbuf_ struct strbuf puts = {0};
    _cleanup_site_state_ struct site_state now = {.is_linearizable = true};

    if (site_state_read(a->cli->rpc, &now, NULL) == 0) {
        (void)last_change_name_writes(a->cli->rpc, s, &now, s->rendered_revision, &puts);
    }
    if (puts.len == 0) {
        return;
    }
    a->has_refused_puts = true;
    apply_say(a,
        "The service %s has refused a put, which is still in the store. Undo it, and try "
        "again:\n%s",
        name, strbuf_cstr(&puts));
}

static bool has_refused(const struct service_line *s)
{
    return service_state_coarse(s->state) == HOST_REFUSED && s->rendered_revision != 0;
}

/* A plan renders the values of the store, even after a host has refused them. So an earlier put
 * can fail a good version, and the user must hear of it. */
void apply_name_refused_puts(struct apply *a)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    struct texts named = {0};

    (void)fleet_read_brief(a->cli->rpc, &fleet, NULL);
    for (size_t i = 0; i < fleet.n && named.n < SERVICES_MAX; i++) {
        if (!fleet.hosts[i]->is_alive || host_record_is_ok(fleet.hosts[i])) {
            continue;
        }
        host_record_for_each (s, fleet.hosts[i]) {
            if (has_refused(s) && !texts_have(named, s->name)) {
                texts_add(&a->memory, &named, s->name);
                name_refused_puts(a, s);
            }
        }
    }
}

/* ---- an unchanged site ---- */

bool apply_advise_instead_of_rollback(struct apply *a)
{
    _cleanup_site_state_ struct site_state now = {.is_linearizable = true};
    _cleanup_strbuf_ struct strbuf advice = {0};

    (void)site_state_read(a->cli->rpc, &now, NULL);
    if (advice_write(a->cli->rpc, &now, NULL, &advice)) {
        return false;
    }
    if (!a->has_refused_puts) {
        apply_say(a, "%s", strbuf_cstr(&advice));
    }
    return true;
}

/* ---- what is still down ---- */

/* Returns the hosts on which each service of the site is down, as {SERVICE: [HOST, …]}. The
 * caller owns the result. */
static json_t *list_down(const struct fleet *fleet)
{
    json_t *down = json_object();

    for (size_t i = 0; i < fleet->n; i++) {
        if (!fleet->hosts[i]->is_alive || host_record_is_ok(fleet->hosts[i])) {
            continue;
        }
        host_record_for_each (s, fleet->hosts[i]) {
            if (s->from[0] == '\0' || service_state_coarse(s->state) != HOST_DOWN) {
                continue;
            }
            if (json_object_get(down, s->name) == NULL) {
                json_object_set_new(down, s->name, json_array());
            }
            json_array_append_new(
                json_object_get(down, s->name), text_json(fleet->hosts[i]->head.name));
        }
    }
    return down;
}

bool apply_has_down_services(const struct apply *a)
{
    json_auto_t *down = list_down(&a->store.fleet);

    return json_object_size(down) > 0;
}

void apply_name_down(struct apply *a)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    json_auto_t *down = NULL;
    const char *service;
    json_t *hosts;

    apply_result_name_stopped_units(&a->result);
    (void)fleet_read_brief(a->cli->rpc, &fleet, NULL);
    down = list_down(&fleet);
    json_object_foreach(down, service, hosts)
    {
        _cleanup_free_ char *name = text_escaped(bytes_str(service));
        _cleanup_free_ char *names = names_brief(hosts);
        _cleanup_strbuf_ struct strbuf start = {0};

        advice_write_start(&a->change.site, service, &start);
        apply_say(a, "%s is still down on %s; decree why says more. %s", name, names,
            strbuf_cstr(&start));
    }
}
