/* Each member names the newest format that it knows in its report (node_vitals.h).
 *
 * The first use needs a recent report of each member, since a silent member may be old. That use
 * ends the way back, so later a silent member stops no write. Members learn of the use from
 * reports, and keep a file as a note. Without the file they only need all reports again. */
#include "node_format.h"

#include <inttypes.h>

#include "file.h"
#include "log.h"
#include "node_impl.h"

#define NOTE_FILE "format-2"

void node_format_load(struct node *n)
{
    n->vitals.uses_format_2 = file_exists(n->data_dir, NOTE_FILE);
}

void node_format_note_use(struct node *n)
{
    if (!n->vitals.uses_format_2) {
        n->vitals.uses_format_2 = true;
        n->vitals.due_ms = 0;
        log_warn(
            "the cluster has a group, a relay, thousands of hosts, a raised revision or a request "
            "beyond the default limits now: no member can go back to version 0.1.0");
        (void)file_save(
            n->data_dir, NOTE_FILE, BYTES_LITERAL("Version 0.1.0 cannot read this log.\n"), NULL);
    }
}

bool node_format_use(void *node)
{
    struct node *n = node;
    const struct members *links = replica_links(n->replica);

    for (const struct store_member *m = links->list; m < links->list + links->n; m++) {
        const struct store_vitals *v = node_vitals_of(n, m->id);

        if (m->id != replica_id(n->replica) &&
            (v != NULL ? v->format_known < NODE_FORMAT : !n->vitals.uses_format_2)) {
            log_warn("refuses a request that version 0.1.0 cannot apply: %s name=%s "
                     "member=%016" PRIx64,
                v != NULL ? "upgrade the old member" : "start or remove the silent member", m->name,
                m->id);
            return false;
        }
    }
    node_format_note_use(n);
    return true;
}
