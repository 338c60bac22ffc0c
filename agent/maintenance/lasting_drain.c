/* The files are written only when the drain has passed. So an agent that finds them need not wait
 * again, and a host that crashes earlier simply returns. */
#include "lasting_drain.h"

#include "clock.h"
#include "file.h"
#include "log.h"

constexpr size_t FILE_BYTES_MAX = (size_t)16 * 1024 * 1024;
/* An instance without the option `drain` gets this time, in which the proxies follow the catalog.
 */
constexpr uint64_t INSTANCE_WAIT_MS = 2000;

/* No service has such a name. */
static const struct drain_claimant claimant = {".maintenance", .is_of_turn = false};

static struct drains *drains_of(const struct lasting_drain *d)
{
    return d->set->runners.drains;
}

static const struct announce_spec *announce_of(const struct service_entry *e)
{
    static const struct announce_spec none = {};
    const struct service *s = runner_installed(e->runner);

    if (s == nullptr || e->is_leaving || runner_is_installed_off(e->runner)) {
        return &none;
    }
    return &s->announce;
}

static uint64_t longest_drain_ms(const struct service_set *set)
{
    uint64_t ms = 0;

    service_set_for_each (e, set) {
        ms = MAX(ms, announce_of(e)->drain_ms);
    }
    return ms;
}

static bool has_instances(const struct service_set *set)
{
    service_set_for_each (e, set) {
        if (announce_of(e)->texts[ANNOUNCE_SERVICE] != nullptr) {
            return true;
        }
    }
    return false;
}

bool lasting_drain_is_possible(const struct lasting_drain *d)
{
    return longest_drain_ms(d->set) > 0 || has_instances(d->set);
}

bool lasting_drain_is_within(const struct lasting_drain *d, struct texts groups)
{
    service_set_for_each (e, d->set) {
        const char *group = e->feed->s->group;

        if (announce_of(e)->drain_ms > 0 && (group == nullptr || !texts_have(groups, group))) {
            return false;
        }
    }
    return true;
}

/* ---- the claim ---- */

void lasting_drain_claim(struct lasting_drain *d, bool may_reload)
{
    const uint64_t drain_ms = longest_drain_ms(d->set);
    const bool needs_default = drain_ms == 0 && has_instances(d->set);

    d->since_ms = (int64_t)clock_wall_ms();
    drains_claim(drains_of(d),
        &(struct drain_wish){.who = claimant,
            .wait_ms = needs_default ? INSTANCE_WAIT_MS : drain_ms,
            .takes_host = true,
            .may_restart = may_reload && drain_ms > 0,
            .is_maintenance = true});
}

void lasting_drain_explain(const struct lasting_drain *d, const char *reason)
{
    host_drain_explain(drains_host(drains_of(d)), reason, d->is_inherited ? d->since_ms : 0);
}

bool lasting_drain_waits(const struct lasting_drain *d)
{
    return drains_wait(drains_of(d), claimant);
}

bool lasting_drain_has_begun(const struct lasting_drain *d)
{
    const struct host_drain *host = drains_claimed_host(drains_of(d), claimant);

    return host != nullptr && host_drain_has_file(host);
}

/* Many a service without the option `drain` has a single instance, which could never leave. */
const char *lasting_drain_obstacle(const struct lasting_drain *d)
{
    const struct host_drain *host = drains_claimed_host(drains_of(d), claimant);

    if (host == nullptr) {
        return nullptr;
    }
    if (host_drain_why_stays(host) != nullptr) {
        return longest_drain_ms(d->set) > 0 ? host_drain_why_stays(host) : nullptr;
    }
    service_set_for_each (e, d->set) {
        const struct announce_spec *spec = announce_of(e);
        const char *why =
            spec->drain_ms > 0 ? drains_why_instance_stays(drains_of(d), spec) : nullptr;

        if (why != nullptr) {
            return why;
        }
    }
    return nullptr;
}

void lasting_drain_give_up(const struct lasting_drain *d)
{
    (void)drains_end(drains_of(d), claimant);
}

/* ---- the files ---- */

static const char *find_gap_of_drain(struct lasting_drain *d)
{
    const char *why_stays = drains_why_skipped(drains_of(d), claimant);
    struct call_gaps gaps = {};

    if (why_stays != nullptr && lasting_drain_is_possible(d)) {
        _cleanup_free_ char *gap = xasprintf(DRAIN_SKIPPED_FORMAT, why_stays);

        return text_keep(&d->memory, gap);
    }
    host_drain_list_gaps(drains_host(drains_of(d)), &d->memory, &gaps);
    return gaps.reasons.n > 0 ? gaps.reasons.items[0] : nullptr;
}

/* An already failing service is not tested afterwards, so the operator must hear of it. */
static const char *find_gap(struct lasting_drain *d)
{
    const char *of_drain = find_gap_of_drain(d);

    if (d->baseline.failing.n == 0) {
        return of_drain;
    }
    _cleanup_free_ char *names = texts_brief(d->baseline.failing);
    _cleanup_free_ char *gap =
        xasprintf("%s%s%s failed already, so the host returns even if that stays so",
            of_drain != nullptr ? of_drain : "", of_drain != nullptr ? "; " : "", names);

    return text_keep(&d->memory, gap);
}

static char *format(struct lasting_drain *d)
{
    json_t *json = json_object();

    field_set_count(json, "since_ms", d->since_ms);
    field_set_text(json, "untested", d->gap);
    field_set_texts(
        json, "health_urls", host_drain_list_barred(drains_host(drains_of(d)), &d->memory));
    field_set_texts(json, "failing", d->baseline.failing);
    field_set_texts(json, "partly_failing", d->baseline.partly_failing);
    field_set_texts(json, "behind", d->baseline.behind);
    return json_take_text(json);
}

int lasting_drain_save(struct lasting_drain *d, struct err *reterr)
{
    const int dir_fd = d->set->runners.dir->fd;

    d->gap = find_gap(d);
    _cleanup_free_ char *text = format(d);
    int rc = file_replace_at(dir_fd, STATE_AWAY, bytes_str(text), &file_attrs_private, reterr);

    if (rc < 0) {
        return rc;
    }
    if (!lasting_drain_has_begun(d)) {
        lasting_drain_give_up(d);
        return 0;
    }
    rc = file_replace_at(dir_fd, STATE_DRAINED, (struct bytes){}, &file_attrs_private, reterr);
    d->is_out = rc == 0;
    host_drain_outlast(drains_host(drains_of(d)), d->is_out);
    return rc;
}

bool lasting_drain_load(struct lasting_drain *d)
{
    const struct state_dir *dir = d->set->runners.dir;
    _cleanup_strbuf_ struct strbuf text = {};
    const int rc = file_read_at(dir->fd, STATE_AWAY, FILE_BYTES_MAX, &text, nullptr);
    json_auto_t *json = json_of_text(strbuf_bytes(&text));
    const char *gap = field_text(&d->memory, json, "untested");

    d->since_ms = field_count(json, "since_ms");
    d->gap = gap[0] != '\0' ? gap : nullptr;
    d->baseline = (struct service_baseline){field_texts(&d->memory, json, "failing"),
        field_texts(&d->memory, json, "partly_failing"), field_texts(&d->memory, json, "behind")};
    d->is_out = d->is_inherited = file_exists(dir->path, STATE_DRAINED);
    if (d->is_out) {
        drains_resume(drains_of(d), claimant, field_texts(&d->memory, json, "health_urls"));
    }
    return rc == 0 || d->is_out;
}

void lasting_drain_end(struct lasting_drain *d)
{
    const int dir_fd = d->set->runners.dir->fd;

    (void)unlinkat(dir_fd, STATE_DRAINED, 0);
    (void)unlinkat(dir_fd, STATE_AWAY, 0);
    if (dir_sync_fd(dir_fd) < 0) {
        log_warn("cannot sync the end of a drain, so a crash may begin it again");
    }
    host_drain_outlast(drains_host(drains_of(d)), false);
    lasting_drain_give_up(d);
    lasting_drain_deinit(d);
}

void lasting_drain_deinit(struct lasting_drain *d)
{
    arena_deinit(&d->memory);
    *d = (struct lasting_drain){.set = d->set};
}
