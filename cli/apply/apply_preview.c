/* A plan counts lines, and people want to see them. A host's own diff costs a round trip, so the
 * command renders both versions itself, for the first host of each changed service. These lines
 * lack puts, the catalog and edits by hand, and so the heading names --diff. */
#include "apply.h"
#include "colour.h"
#include "fleet_facts.h"
#include "hint.h"
#include "shell_word.h"
#include "site_place.h"
#include "site_preview.h"

enum { HOSTS_MAX = 3, LINES_MAX = 40 /* of each host */ };

/* Returns whether the host changes a service that no earlier host has shown. */
static bool add_services(const struct plan_host *h, struct str_list *shown)
{
    const size_t n = shown->n;

    for (size_t i = 0; i < h->answer.n_lines; i++) {
        const struct plan_line *line = &h->answer.lines[i];

        if (line->n_files > 0 && !line->is_edit) {
            str_list_put(shown, line->service);
        }
    }
    return shown->n > n;
}

static void print_diff(const char *directory, const char *host, struct bytes diff)
{
    _cleanup_free_ char *word = shell_word(host), *site = site_place_word(directory);
    struct bytes rest = diff;

    for (int i = 0; i < LINES_MAX; i++) {
        (void)bytes_cut(&rest, '\n');
    }
    hint_printf(stdout, "On %s, by the site alone. For its real files: decree plan%s --diff %s\n",
        host, site, word);
    colour_print_diff(bytes_make(diff.data, diff.len - rest.len));
    (void)fputs(rest.len > 0 ? "…\n\n" : "\n", stdout);
}

void apply_preview_lines(struct apply *a)
{
    _cleanup_str_list_ struct str_list shown = {0};
    _cleanup_tree_ struct tree roster = {0};
    size_t n_hosts = 0;

    if (!a->policy.reads_directory || a->options.diff_host != NULL || a->result.is_json) {
        return;
    }
    roster_add_fleet(&roster, &a->store.fleet);
    for (size_t i = 0; i < a->answers.n && n_hosts < HOSTS_MAX; i++) {
        const struct host_record *record = fleet_find(&a->store.fleet, a->answers.hosts[i].name);
        _cleanup_strbuf_ struct strbuf diff = {0};

        if (record == NULL || !add_services(&a->answers.hosts[i], &shown)) {
            continue;
        }
        n_hosts++;
        site_preview_diff(&(struct site_preview){&a->store.last, &a->change.site,
                              strbuf_bytes(&a->change.marks), &roster, roster_facts_of(record)},
            &diff);
        if (diff.len > 0) {
            print_diff(a->options.directory, record->head.name, strbuf_bytes(&diff));
        }
    }
}
