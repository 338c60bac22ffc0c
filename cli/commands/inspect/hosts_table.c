#include "hosts_table.h"

#include <inttypes.h>

#include "hint.h"
#include "overview.h"
#include "table.h"

#define TITLES "HOST|STATE|VERSION|GROUPS|RELEASE?|SERVICES?|REASON"

enum {
    /* Of a long reason, the table has the beginning with the cause, and the end with the remedy. */
    REASON_HEAD_BYTES = 200,
    REASON_TAIL_BYTES = 1000,
    RELEASE_WIDTH_MAX = 20,
    NOTES_MAX = 5, /* of a host in the table */
};

/* Leaves out the middle of a long text, and all lines between its first and its last. */
static void append_shortened(struct strbuf *out, const char *text)
{
    size_t len = strlen(text), head = strcspn(text, "\n"), tail;

    while (len > 0 && text[len - 1] == '\n') {
        len--;
    }
    for (tail = len; tail > 0 && len - tail < REASON_TAIL_BYTES && text[tail - 1] != '\n'; tail--) {
    }
    head = MIN(MIN(head, tail), (size_t)REASON_HEAD_BYTES);
    strbuf_printf(out, "%.*s%s%.*s", (int)head, text, head < tail ? " … " : "", (int)(len - tail),
        text + tail);
}

static void add_reason(struct table *t, const struct host_row *row)
{
    const json_t *notes = row->notes;
    _cleanup_strbuf_ struct strbuf cell = {0};
    _cleanup_free_ char *whole = NULL;

    append_shortened(&cell, row->reason);
    for (size_t i = 0; i < json_array_size(notes) && i <= NOTES_MAX; i++) {
        strbuf_append_str(&cell, "; ");
        append_shortened(&cell,
            i < NOTES_MAX ? json_string_value(json_array_get(notes, i)) : "-o json has more notes");
    }
    whole = hint_complete(strbuf_cstr(&cell));
    table_add(t, bytes_str(whole), 0);
}

/* "-": the user may not read the versions, or the host's files are older than all of them. */
static void add_version(struct table *t, const struct host_rows *all, const struct host_row *row)
{
    if (row->version.is_testing) {
        table_addf(t, "testing %" PRId64, site_entry_number(all->site.timeline.running));
    } else if (row->version.number != 0) {
        table_addf(t, "%" PRId64, row->version.number);
    } else {
        table_addf(t, "%s", row->takes_site ? "-" : "no site");
    }
}

static void add_host(struct table *t, const struct host_rows *all, const struct host_row *row)
{
    table_add(t, bytes_str(row->name), 0);
    table_add(t, bytes_str(host_state_names[row->state]), 0);
    add_version(t, all, row);
    table_addf(t, "%s", row->groups[0] != '\0' ? row->groups : "-");
    table_add(t, bytes_str(row->release[0] != '\0' ? row->release : "-"), RELEASE_WIDTH_MAX);
    table_add(t, bytes_str(row->services), 0);
    add_reason(t, row);
}

void hosts_table_print_sums(const struct host_rows *all)
{
    (void)printf("%zu host%s", all->n, all->n == 1 ? "" : "s");
    for (size_t i = 0; i < HOST_STATES; i++) {
        if (all->counts[i] > 0) {
            (void)printf(", %zu %s", all->counts[i], host_state_names[i]);
        }
    }
    (void)printf("\n");
}

void hosts_table_print(const struct host_rows *all)
{
    _cleanup_table_ struct table *t = table_new(TITLES);
    _cleanup_overview_ struct overview o = overview_make(stdout, all->n);

    for (const struct host_row *row = all->rows; row < all->rows + all->n; row++) {
        if (overview_add(&o, host_state_names[row->state], row->reason[0] != '\0')) {
            add_host(t, all, row);
        }
    }
    overview_print(&o, t);
    if (!o.is_brief) {
        (void)putchar('\n');
        hosts_table_print_sums(all);
    }
}

void hosts_table_print_first(const struct host_rows *all, size_t n)
{
    _cleanup_table_ struct table *t = table_new(TITLES);

    for (size_t i = 0; i < n; i++) {
        add_host(t, all, &all->rows[i]);
    }
    if (n > 0) {
        table_print(t, stdout);
        (void)putchar('\n');
    }
    hosts_table_print_sums(all);
}
