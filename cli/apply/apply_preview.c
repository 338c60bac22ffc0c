/* Shows the user what a passed plan would change on the hosts. cli/plans makes the text, and
 * this file hands it the state of the apply. */
#include "apply_state.h"
#include "fleet_facts.h"
#include "plan_files_view.h"
#include "plan_summary.h"
#include "site_place.h"

void apply_show_files(struct apply *a)
{
    _cleanup_tree_ struct tree roster = {0};
    _cleanup_free_ char *site_word = NULL;
    const struct preview_input sites = {.before = &a->store.last,
        .after = &a->change.site,
        .marks = strbuf_bytes(&a->change.marks),
        .roster = &roster,
        .stored = &a->store.keys.values,
        .writes = &a->change.writes};

    if (a->result.is_json) {
        return;
    }
    roster_add_fleet(&roster, &a->store.fleet);
    site_word = a->policy.reads_directory ? site_place_word(a->options.directory) : xstrdup("");
    plan_files_view_append(
        &(struct plan_files_view){.answers = &a->answers,
            .fleet = &a->store.fleet,
            .sites = &sites,
            .shows_lines = a->policy.reads_directory && a->options.diff_host == NULL,
            .is_restart = a->options.restarted != NULL,
            .printed = strbuf_cstr(&a->result.printed_rows),
            .site_word = site_word},
        &a->result.text);
    apply_say(a, "%s", "");
}

void apply_show_summary(struct apply *a)
{
    _cleanup_free_ char *canaries = NULL;

    if (a->result.is_json || a->answers.n == 0) {
        return;
    }
    canaries = apply_name_canaries(a);
    plan_summary_append(
        &(struct plan_summary){&a->answers, a->store.n_hosts, canaries, !a->policy.writes},
        &a->result.text);
    apply_say(a, "%s", "");
}
