/* Collects the evidence on each failing service, lets remedy.c choose, and puts the remedy into
 * words. All of it is advice, so a failed read only leaves a remedy out. */
#include "advice.h"

#include <inttypes.h>

#include "escape.h"
#include "fleet_pages.h"
#include "hint.h"
#include "last_change.h"
#include "progress.h"
#include "remedy.h"
#include "shell_word.h"
#include "table.h"
#include "table_layout.h"
#include "versions.h"

enum { SERVICES_MAX = 5 };

struct adviser {
    struct rpc *rpc;
    const struct site_state *site;
    struct fleet all;
    struct strbuf *out;
};

/* A service, as its first failing host reports it. */
struct fault {
    const struct service_line *line;
    const struct version_record *version; /* of its last change; or NULL */
    struct evidence evidence;
    json_t *hosts;         /* owned; the names of the hosts with this failure */
    struct strbuf reverts; /* commands */
};

static void fault_deinit(struct fault *f)
{
    json_decref(f->hosts);
    strbuf_deinit(&f->reverts);
}

/* ---- evidence ---- */

static bool is_failing(const struct service_line *s)
{
    const enum host_state state = service_state_coarse(s->state);

    return s->from[0] != '\0' && (state == HOST_DOWN || state == HOST_REFUSED);
}

static bool is_new(const struct service_line *s)
{
    if (s->reason.has_never_worked) {
        return true;
    }
    return s->rendered_revision == 0 && s->state != SERVICE_UNHEALTHY;
}

static void count_host(struct fault *f, const struct host_record *host, int64_t revision)
{
    const struct service_line *s = host_record_service(host, f->line->name);

    if (s == NULL || strcmp(s->from, f->line->from) != 0) {
        return;
    }
    if (!is_failing(s)) {
        f->evidence.n_working +=
            service_state_has(s->state, TRAIT_WORKS) && host->head.site_revision >= revision;
        return;
    }
    f->evidence.n_failing += !is_new(s);
    if (s->state == f->line->state && is_new(s) == is_new(f->line)) {
        json_array_append_new(f->hosts, text_json(host->head.name));
    }
}

static void count_hosts(struct fault *f, const struct fleet *all)
{
    for (size_t i = 0; i < all->n; i++) {
        struct host_record *host = all->hosts[i];

        const bool counts = host->is_alive && !reboot_awaits_pass(&host->head.reboot);

        if (counts && texts_have(host->head.groups, f->line->from)) {
            count_host(f, host, f->version != NULL ? f->version->revision : 0);
        }
        if (host_record_is_ok(host)) {
            host_record_drop_lines(host);
        }
    }
}

static struct fault examine(const struct adviser *x, const struct service_line *s)
{
    const struct version_record *v = last_change_find_version(x->site, s);
    const int64_t since = v != NULL ? v->revision : x->site->timeline.live->record.revision;
    struct fault f = {.line = s,
        .version = v,
        .hosts = json_array(),
        .evidence = {.state = s->state,
            .is_new = is_new(s),
            .is_host_defect = s->reason.is_host_defect,
            .is_left_down = s->reason.is_left_down,
            .has_had_version = s->rendered_revision >= since && !s->is_redefined,
            .knows_version = v != NULL}};

    count_hosts(&f, &x->all);
    f.evidence.has_read_keys = last_change_name_writes(x->rpc, s, x->site, since, &f.reverts);
    f.evidence.has_later_write = f.reverts.len > 0;
    return f;
}

/* ---- words ---- */

/* `decree restart` may leave a stopped unit alone. */
static void write_restart(const struct site_group *g, const char *service, struct strbuf *out)
{
    _cleanup_str_list_ struct str_list units = site_group_restarted_units(g, service);
    _cleanup_free_ char *word = shell_word(service);

    strbuf_printf(out, "To restart it on all its hosts: decree restart %s\n", word);
    for (size_t i = 0; i < units.n; i++) {
        _cleanup_free_ char *unit = shell_word(units.items[i]);

        strbuf_printf(
            out, "If somebody has stopped its unit, run there: systemctl start %s\n", unit);
    }
}

void advice_write_start(const struct site *site, const char *service, struct strbuf *out)
{
    for (const struct site_group *g = site->groups; g < site->groups + site->n_groups; g++) {
        if (site_group_can_restart(g, service)) {
            write_restart(g, service, out);
            return;
        }
    }
    strbuf_append_str(out, "It has no 'restart' command, so start its program on these hosts.\n");
}

static void write_hosts(const struct adviser *x, const struct fault *f, const char *verb)
{
    _cleanup_free_ char *name = text_escaped(bytes_str(f->line->name));
    _cleanup_free_ char *hosts = names_brief(f->hosts);
    _cleanup_strbuf_ struct strbuf sentence = {0};
    const size_t n = f->evidence.n_working;

    strbuf_printf(&sentence, "%s %s on %s", name, verb, hosts);
    if (n > 0) {
        strbuf_printf(&sentence, ", but works on %zu other host%s", n, n == 1 ? "" : "s");
    }
    strbuf_append_char(&sentence, '.');
    for (struct bytes rest = strbuf_bytes(&sentence); rest.len > 0;) {
        strbuf_append_bytes(x->out, text_take_line(&rest, text_width_of(stdout)));
        strbuf_append_char(x->out, '\n');
    }
}

static void write_start(const struct adviser *x, const struct fault *f)
{
    _cleanup_site_ struct site live = {0};

    write_hosts(x, f, "is down");
    if (versions_load(x->rpc, &x->site->timeline.live->record, NULL, &live, NULL) == 0) {
        advice_write_start(&live, f->line->name, x->out);
    }
}

static void write_setup(const struct adviser *x, const struct fault *f)
{
    write_hosts(x, f, "has never worked");
    strbuf_append_str(x->out,
        "If a new host lacks a package, a user or a directory, add a line 'setup' to\n"
        "the service, and apply the site.\n");
}

static void write_revert(const struct adviser *x, struct fault *f)
{
    _cleanup_free_ char *name = text_escaped(bytes_str(f->line->name));
    const bool may_be_stopped = f->evidence.state == SERVICE_UNHEALTHY;

    if (may_be_stopped) {
        write_start(x, f);
    }
    strbuf_printf(x->out, "The last change of %s was a put or a del.%s\n%s", name,
        may_be_stopped ? "\nIf a start does not help, undo it:" : " To undo it:",
        strbuf_cstr(&f->reverts));
}

static void write_rollback(const struct adviser *x, const struct fault *f, const char *lead)
{
    const struct version_record *v = f->version;
    _cleanup_free_ char *name = text_escaped(bytes_str(f->line->name));
    _cleanup_free_ char *user = text_escaped(bytes_str(version_record_user(v)));

    strbuf_printf(
        x->out, "The last change of %s was version %" PRId64 ", by %s", name, v->number, user);
    if (v->left != 0) {
        strbuf_append_str(x->out, ", which is a rollback.\n");
    } else {
        strbuf_printf(x->out, ".%s\n  decree rollback --only %" PRId64 "\n", lead, v->number);
    }
}

/* Returns whether the live version is the likely cause. */
static bool advise(const struct adviser *x, const struct service_line *s)
{
    _cleanup_(fault_deinit) struct fault f = examine(x, s);
    const bool is_live =
        f.version != NULL && f.version->number == x->site->timeline.live->record.number;

    switch (remedy_choose(&f.evidence)) {
    case REMEDY_NONE:
        break;
    case REMEDY_SETUP:
        write_setup(x, &f);
        break;
    case REMEDY_REVERT:
        write_revert(x, &f);
        break;
    case REMEDY_START:
        write_start(x, &f);
        break;
    case REMEDY_START_OR_ROLLBACK:
        write_start(x, &f);
        write_rollback(x, &f, "\nIf a start does not help, undo it:");
        return is_live;
    case REMEDY_ROLLBACK:
        write_rollback(x, &f, " To undo it:");
        return is_live;
    }
    return false;
}

static bool advise_hosts(const struct adviser *x, const struct fleet *hosts)
{
    _cleanup_arena_ struct arena memory = {0};
    struct texts named = {0};
    bool blames_version = false;

    for (size_t i = 0; i < hosts->n; i++) {
        if (!hosts->hosts[i]->is_alive || host_record_is_ok(hosts->hosts[i])) {
            continue;
        }
        /* Its services worked with the same files before the boot, so no change is to blame. */
        if (reboot_awaits_pass(&hosts->hosts[i]->head.reboot)) {
            continue;
        }
        host_record_for_each (s, hosts->hosts[i]) {
            if (is_failing(s) && !texts_have(named, s->name) && named.n < SERVICES_MAX) {
                texts_add(&memory, &named, s->name);
                blames_version = advise(x, s) || blames_version;
            }
        }
    }
    return blames_version;
}

bool advice_write(
    struct rpc *rpc, const struct site_state *site, const struct fleet *chosen, struct strbuf *out)
{
    struct adviser x = {.rpc = rpc, .site = site, .out = out};
    bool blames_version = false;

    if (site->timeline.live != NULL && fleet_read_brief(rpc, &x.all, NULL) == 0) {
        blames_version = advise_hosts(&x, chosen != NULL ? chosen : &x.all);
    }
    fleet_deinit(&x.all);
    return blames_version;
}

void advice_print(struct rpc *rpc, const struct site_state *site, const struct fleet *chosen)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)advice_write(rpc, site, chosen, &text);
    hint_printf(stdout, "%s", strbuf_cstr(&text));
}
