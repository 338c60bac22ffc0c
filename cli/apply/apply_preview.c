/* A plan counts lines, and people want to see them. A host's own diff costs a round trip, so the
 * command renders both versions itself, for the first host of each changed service. These lines
 * lack puts, the catalog and edits by hand, and so the heading names --diff. */
#include "apply_state.h"
#include "colour.h"
#include "fleet_facts.h"
#include "hint.h"
#include "shell_word.h"
#include "site_place.h"
#include "site_preview.h"

enum { HOSTS_MAX = 3, LINES_MAX = 40 /* of each host */ };

static bool has_drift(const struct plan_line *line, const char *dest)
{
    for (size_t i = 0; i < line->n_drift; i++) {
        if (strcmp(line->drift[i].path, dest) == 0) {
            return true;
        }
    }
    return false;
}

/* Lists the changed files of the services that no earlier host has shown. The site knows nothing of
 * a file that was made by hand. */
static void choose_files(
    const struct plan_host *h, struct str_list *shown, struct str_list *ret_dests)
{
    for (const struct plan_line *l = h->answer.lines; l < h->answer.lines + h->answer.n_lines;
         l++) {
        const size_t n_before = ret_dests->n;

        for (size_t i = 0; i < l->files.n && !str_list_has(shown, l->service); i++) {
            if (!has_drift(l, l->files.items[i])) {
                str_list_put(ret_dests, l->files.items[i]);
            }
        }
        if (ret_dests->n > n_before) {
            str_list_put(shown, l->service);
        }
    }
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
        _cleanup_str_list_ struct str_list dests = {0};

        choose_files(&a->answers.hosts[i], &shown, &dests);
        if (record == NULL || dests.n == 0) {
            continue;
        }
        n_hosts++;
        site_preview_diff(
            &(struct site_preview){&a->store.last, &a->change.site, strbuf_bytes(&a->change.marks),
                &roster, roster_facts_of(record), &dests},
            &diff);
        if (diff.len > 0) {
            print_diff(a->options.directory, record->head.name, strbuf_bytes(&diff));
        }
    }
}
