/* A file counts once, however many hosts have it. */
#include "plan_summary.h"

#include <inttypes.h>

#include "name_map.h"

enum effect { EFFECT_RELOAD, EFFECT_RESTART, EFFECT_START, EFFECT_STOP, EFFECTS };
static const char *const effect_verbs[EFFECTS] = {"reload", "restart", "start", "stop"};

struct totals {
    struct name_set files, unchecked, affected[EFFECTS];
    /* An answer names only the first files of a service. n_unnamed[i] is the greatest number of
     * further files on any host for the service unnamed.items[i]. */
    struct name_set unnamed;
    int64_t *n_unnamed; /* owned */
    size_t n_hosts, n_untested_hosts;
    bool has_check;
};

static void totals_deinit(struct totals *t)
{
    name_set_deinit(&t->files);
    name_set_deinit(&t->unchecked);
    for (enum effect e = 0; e < EFFECTS; e++) {
        name_set_deinit(&t->affected[e]);
    }
    name_set_deinit(&t->unnamed);
    free(t->n_unnamed);
}

static void add_names(struct name_set *set, struct texts names)
{
    for (size_t i = 0; i < names.n; i++) {
        name_set_add(set, names.items[i]);
    }
}

static void add_effects(struct totals *t, const struct plan_line *line)
{
    const struct texts *units = line->units;
    const size_t n_units =
        units[PLAN_UNIT_RESTART].n + units[PLAN_UNIT_START].n + units[PLAN_UNIT_STOP].n;

    add_names(&t->affected[EFFECT_RESTART], units[PLAN_UNIT_RESTART]);
    add_names(&t->affected[EFFECT_START], units[PLAN_UNIT_START]);
    add_names(&t->affected[EFFECT_STOP], units[PLAN_UNIT_STOP]);
    if (n_units == 0 && line->reload[0] != '\0') {
        const enum effect effect = line->canary.restarts ? EFFECT_RESTART : EFFECT_RELOAD;

        name_set_add(&t->affected[effect], line->service);
    }
}

static void count_unnamed(struct totals *t, const char *service, int64_t n_files)
{
    size_t n_services = t->unnamed.n;
    const size_t position = name_set_add(&t->unnamed, service);

    if (position == n_services) {
        LIST_ADD(t->n_unnamed, n_services) = 0;
    }
    t->n_unnamed[position] = MAX(t->n_unnamed[position], n_files);
}

static void add_files(struct totals *t, const char *host, const struct plan_line *line)
{
    for (size_t i = 0; i < line->files.n; i++) {
        _cleanup_free_ char *path = plan_text_without_host(line->files.items[i], host);

        name_set_add(&t->files, path);
    }
    count_unnamed(t, line->service, line->n_files - (int64_t)line->files.n);
    t->has_check = t->has_check || line->result == PLAN_PASSED;
    if (line->result == PLAN_NO_CHECK) {
        name_set_add(&t->unchecked, line->service);
    }
}

static void add_host(struct totals *t, const struct plan_host *h)
{
    const struct plan_answer *answer = &h->answer;
    bool has_files = false, is_untested = false;

    for (const struct plan_line *l = answer->lines; l < answer->lines + answer->n_lines; l++) {
        is_untested = is_untested || !plan_result_agrees(l->result);
        if (!plan_line_changes(l) || (l->is_edit && l->canary.group == NULL)) {
            continue;
        }
        add_effects(t, l);
        if (l->n_files > 0) {
            has_files = true;
            add_files(t, h->name, l);
        }
    }
    t->n_hosts += has_files;
    t->n_untested_hosts += is_untested;
}

/* ---- words ---- */

static void append_names(const struct name_set *set, struct strbuf *out)
{
    _cleanup_free_ char *names = names_shorten(set->items, set->n);

    text_escape(out, bytes_str(names));
}

static void append_verb(
    const struct plan_summary *s, const char *verb, int64_t n_subjects, struct strbuf *out)
{
    if (s->is_dry_run) {
        strbuf_printf(out, " would %s", verb);
    } else {
        strbuf_printf(out, " %s%s", verb, n_subjects == 1 ? "s" : "");
    }
}

static void append_checks(const struct totals *t, int64_t n_files, struct strbuf *out)
{
    if (t->unchecked.n == 0) {
        const char *passed = n_files == 1 ? ", and its check passes" : ", and their checks pass";

        strbuf_append_str(out, t->has_check ? passed : "");
        return;
    }
    strbuf_append_str(out,
        t->has_check ? ". The checks pass, but there is none for " : ". There is no check for ");
    append_names(&t->unchecked, out);
}

static void append_files(const struct plan_summary *s, const struct totals *t, struct strbuf *out)
{
    const size_t n_all = MAX(s->n_hosts, t->n_hosts);
    int64_t n_files = (int64_t)t->files.n;

    for (size_t i = 0; i < t->unnamed.n; i++) {
        n_files += t->n_unnamed[i];
    }
    if (n_files == 0) {
        strbuf_append_str(out, "No file");
        append_verb(s, "change", 1, out);
        strbuf_append_str(out, t->n_untested_hosts > 0 ? " on the other hosts." : ".");
        return;
    }
    strbuf_printf(out, "%" PRId64 " file%s", n_files, n_files == 1 ? "" : "s");
    append_verb(s, "change", n_files, out);
    strbuf_printf(out, " on %zu of %zu host%s", t->n_hosts, n_all, n_all == 1 ? "" : "s");
    append_checks(t, n_files, out);
    strbuf_append_char(out, '.');
}

static void append_effects(const struct plan_summary *s, const struct totals *t, struct strbuf *out)
{
    const char *separator = "\n";

    for (enum effect e = 0; e < EFFECTS; e++) {
        const size_t n = t->affected[e].n;

        if (n > 0) {
            strbuf_append_str(out, separator);
            append_names(&t->affected[e], out);
            append_verb(s, effect_verbs[e], (int64_t)n, out);
            separator = ", and ";
        }
    }
    if (separator[0] == '\n') {
        strbuf_append_str(out, t->n_hosts > 0 ? "\nNothing reloads." : "");
    } else if (s->canaries[0] != '\0') {
        strbuf_printf(out, ", first on %s.", s->canaries);
    } else {
        strbuf_append_char(out, '.');
    }
}

void plan_summary_append(const struct plan_summary *s, struct strbuf *out)
{
    _cleanup_(totals_deinit) struct totals t = {0};

    for (size_t i = 0; i < s->answers->n; i++) {
        add_host(&t, &s->answers->hosts[i]);
    }
    if (t.n_untested_hosts > 0) {
        strbuf_printf(out, "%zu host%s not checked all of this.\n", t.n_untested_hosts,
            t.n_untested_hosts == 1 ? " has" : "s have");
    }
    append_files(s, &t, out);
    append_effects(s, &t, out);
    strbuf_append_char(out, '\n');
}
