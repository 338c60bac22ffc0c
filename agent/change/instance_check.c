/* The announcer's last result may be seconds old, so a change runs the check itself. A warning is
 * not a pass. While the whole host is drained, the check may fail on purpose, and counts as passed.
 */
#include "instance_check.h"

#include "clock.h"

enum { CLOCK_SLACK_MS = 50 }; /* the probe measures its timeout by another clock */

static void on_result(void *data, enum catalog_status status, const char *output)
{
    struct instance_check *c = data;
    _cleanup_free_ char *cause = xstrdup(output != NULL ? output : "");
    const bool is_drained = c->was_drained || announcer_suspends_checks(c->announcer);
    const bool ok = status == CATALOG_PASSING || is_drained;

    (void)instance_check_cancel(c);
    if (status == CATALOG_PASSING && c->vouches) {
        announcer_vouch(c->announcer, c->url);
    }
    c->done(c,
        (struct cycle_event){.kind = EVENT_DONE,
            .ok = ok,
            .reason.cause = cause,
            .command.timed_out = !ok && clock_boot_ms() >= c->hung_at_ms});
}

bool instance_check_start(
    struct instance_check *c, const struct announce_spec *spec, uint64_t timeout_ms)
{
    c->hung_at_ms = clock_boot_ms() + timeout_ms - CLOCK_SLACK_MS;
    c->was_drained = announcer_suspends_checks(c->announcer);
    free(c->url);
    c->url = announcer_check_url(c->announcer, spec);
    if (c->url != NULL) {
        c->probe = announcer_probe(c->announcer,
            &(struct health_probe_spec){
                .url = c->url, .timeout_ms = timeout_ms, .on_result = on_result, .data = c});
    }
    return c->url != NULL;
}

bool instance_check_cancel(struct instance_check *c)
{
    bool was_running = c->probe != NULL;

    c->probe = health_probe_free(c->probe);
    return was_running;
}

void instance_check_reset(struct instance_check *c)
{
    free(TAKE_PTR(c->url));
}
