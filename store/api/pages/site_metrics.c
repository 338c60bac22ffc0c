/* Only the newest records matter: the live version, an apply that may still run, and the last apply
 * that has ended. */
#include "site_metrics.h"

#include <inttypes.h>

#include "stored_timeline.h"

static void write_gauge(struct strbuf *out, const char *name, const char *help, int64_t value)
{
    strbuf_printf(
        out, "# HELP %s %s\n# TYPE %s gauge\n%s %" PRId64 "\n", name, help, name, name, value);
}

void site_metrics_write(const struct txn_reply *reply, struct strbuf *out)
{
    _cleanup_(site_timeline_deinit) struct site_timeline t = {0};

    stored_timeline_read(reply, &t);
    write_gauge(out, "decree_site_version", "The live version of the site, or 0.",
        t.live != NULL ? t.live->record.number : 0);
    write_gauge(out, "decree_site_version_timestamp_seconds",
        "When the apply of the live version began, or 0.",
        t.live != NULL ? t.live->record.time_ms / 1000 : 0);
    write_gauge(out, "decree_site_apply_failed",
        "1 if the last apply, rollback or restart has failed or was interrupted.",
        t.failed != NULL);
}
