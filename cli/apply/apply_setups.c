/* A host runs its setups as soon as it has claimed its call. So if the host's answer to the plan
 * has a due setup, the command takes the claim as the start of this setup. Only a later answer can
 * say that the setup has not begun, so a silent host counts as having run it. */
#include "apply_setups.h"

#include "progress.h"

/* Each list below is {SERVICE: [HOST, …]}. */
static void add_host(json_t *list, const char *service, const char *host)
{
    if (json_object_get(list, service) == NULL) {
        (void)json_object_set_new_nocheck(list, service, json_array());
    }
    (void)json_array_append_new(json_object_get(list, service), text_json(host));
}

static void add_lines(json_t *list, const struct plan_host *h, enum plan_setup setup)
{
    for (size_t i = 0; h != NULL && i < h->answer.n_lines; i++) {
        if (h->answer.lines[i].setup == setup) {
            add_host(list, h->answer.lines[i].service, h->name);
        }
    }
}

/* Prints a line for each service of the list, unless `label` is NULL. Also appends it to `rows`,
 * an array for -o json, which may be NULL. */
static void say(struct apply *a, const char *label, json_t *list, const char *text, json_t *rows)
{
    const char *service;
    json_t *hosts;

    json_object_foreach(list, service, hosts)
    {
        _cleanup_free_ char *names = names_brief(hosts), *name = text_escaped(bytes_str(service));

        if (label != NULL) {
            apply_say(a, "%-8s %s: %s: %s\n", label, names, name, text);
        }
        (void)json_array_append_new(rows,
            json_pack("{s:O, s:[o], s:s}", "hosts", hosts, "services", text_json(service), "reason",
                text));
    }
}

/* ---- before the turns ---- */

static struct bytes setup_in(const struct site *site, const struct service_line *line)
{
    return site_group_setup(site_find_group(site, line->from), line->name);
}

static void name_lasting_setups(struct apply *a)
{
    const struct fleet *fleet = &a->store.fleet;
    json_auto_t *lasting = json_object();

    for (size_t i = 0; i < fleet->n; i++) {
        host_record_for_each (line, fleet->hosts[i]) {
            if (line->has_run_setup &&
                !bytes_eq(setup_in(&a->store.last, line), setup_in(&a->change.site, line))) {
                add_host(lasting, line->name, fleet->hosts[i]->head.name);
            }
        }
    }
    say(a, "setup", lasting, "it has run there, and the rollback does not undo it",
        a->result.setups);
}

bool apply_has_left_setups(const struct apply *a)
{
    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_record *host = a->store.fleet.hosts[i];

        if (host->is_alive && !host->head.pause.is_set && host->head.left_setups.n > 0) {
            return true;
        }
    }
    return false;
}

/* Returns whether this apply deals with a postponed setup: the setup is due now, or the new
 * version has another script. */
static bool is_settled_now(const struct apply *a, const struct plan_host *h, const char *service)
{
    for (size_t i = 0; h != NULL && i < h->answer.n_lines; i++) {
        const struct plan_line *line = &h->answer.lines[i];
        const char *group = line->canary.group;

        if (strcmp(line->service, service) != 0 || group == NULL) {
            continue;
        }
        return line->setup == PLAN_SETUP_DUE ||
            !bytes_eq(site_group_setup(site_find_group(&a->store.last, group), service),
                site_group_setup(site_find_group(&a->change.site, group), service));
    }
    return false;
}

static void name_left_setups(struct apply *a)
{
    json_auto_t *left = json_object();

    for (size_t i = 0; i < a->store.fleet.n; i++) {
        const struct host_head *host = &a->store.fleet.hosts[i]->head;

        for (size_t k = 0; k < host->left_setups.n; k++) {
            const struct plan_host *answer = plan_answers_find(&a->answers, host->name);

            if (!is_settled_now(a, answer, host->left_setups.items[k])) {
                add_host(left, host->left_setups.items[k], host->name);
            }
        }
    }
    say(a, "setup", left, LEFT_SETUP_TEXT, a->result.setups);
}

static const char *find_late_file(const struct apply *a, const struct plan_host *h)
{
    const struct texts groups = snapshot_groups_of(&a->store, h->name);
    const char *dest = NULL;

    for (size_t i = 0; i < groups.n && dest == NULL; i++) {
        dest =
            site_group_dest_below(site_find_group(&a->change.site, groups.items[i]), "/etc/apt/");
    }
    return dest;
}

/* Warns if a host with a due setup also gets a file below /etc/apt/. Setups run before any file
 * is installed, so the setup finds this file on the current hosts, but never on a new host. */
static void note_late_file(struct apply *a)
{
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        json_auto_t *due = json_object();
        _cleanup_free_ char *text = NULL, *escaped = NULL;
        const char *dest;

        add_lines(due, h, PLAN_SETUP_DUE);
        dest = json_object_size(due) > 0 ? find_late_file(a, h) : NULL;
        if (dest == NULL) {
            continue;
        }
        escaped = text_escaped(bytes_str(dest));
        text = xasprintf("%s comes too late for a setup, since a host runs its setups before it "
                         "gets any file. Let the setup write a repository or a pin",
            escaped);
        apply_say(a, "note: %s\n", text);
        say(a, NULL, due, text, a->result.unproven);
        return;
    }
}

void apply_preview_setups(struct apply *a)
{
    json_auto_t *due = json_object(), *waiting = json_object();

    for (size_t i = 0; i < a->answers.n; i++) {
        add_lines(due, &a->answers.hosts[i], PLAN_SETUP_DUE);
        add_lines(waiting, &a->answers.hosts[i], PLAN_SETUP_AWAITED);
    }
    say(a, "untested", due,
        "its setup runs in the host's turn, before the checks. No rollback undoes it",
        a->result.unproven);
    say(a, "untested", waiting, "its checks wait for the setup of another service",
        a->result.unproven);
    note_late_file(a);
    if (!a->policy.goes_back) {
        name_left_setups(a);
    } else if (site_has_setups(&a->store.last)) {
        name_lasting_setups(a);
    }
}

/* ---- in the turns ---- */

void apply_show_setups(struct apply *a)
{
    json_auto_t *begun = json_object();

    host_table_for_each (h, a->turns.all) {
        const char *host = h->candidate.host;

        if (h->runs_setup && h->turn.has_claimed && json_object_get(a->setups, host) == NULL) {
            (void)json_object_set_new_nocheck(a->setups, host, json_null());
            add_lines(begun, plan_answers_find(&a->answers, host), PLAN_SETUP_DUE);
        }
    }
    if (json_object_size(begun) > 0) {
        progress_clear(&a->progress);
        say(a, "setup", begun, "running", NULL);
    }
}

void apply_note_setups(struct apply *a, const char *host, const struct call_answer *answer)
{
    /* A host tests its files only after its setups. Any other answer may leave a setup running. */
    const bool has_ended = answer->result == CALL_PASSED || answer->result == CALL_REFUSED;

    if (answer->result == CALL_CLAIMED) {
        return;
    }
    if (answer->setups.n > 0 && json_object_get(a->setups, host) == NULL) {
        apply_show_setups(a);
    }
    if (!json_is_object(json_object_get(a->setups, host))) {
        (void)json_object_set_new_nocheck(a->setups, host, json_object());
    }
    for (size_t i = 0; i < answer->setups.n; i++) {
        json_t *services = json_object_get(a->setups, host);
        const char *service = answer->setups.items[i];

        (void)json_object_set_new_nocheck(
            services, service, json_boolean(has_ended || field_flag(services, service)));
    }
}

void apply_list_setups(struct apply *a, bool has_failed)
{
    static const char may_run[] = "it has run there, or still runs, and is not undone";
    json_auto_t *begun = json_object(), *ended = json_object(), *open = json_object();
    const char *host, *service;
    json_t *services, *has_ended;

    json_object_foreach(a->setups, host, services)
    {
        if (json_is_null(services)) {
            add_lines(begun, plan_answers_find(&a->answers, host), PLAN_SETUP_DUE);
            add_lines(open, plan_answers_find(&a->answers, host), PLAN_SETUP_DUE);
        }
        json_object_foreach(services, service, has_ended)
        {
            add_host(begun, service, host);
            add_host(json_is_true(has_ended) ? ended : open, service, host);
        }
    }
    say(a, NULL, begun, may_run, a->result.setups);
    if (has_failed) {
        say(a, "setup", ended, "it has run there, and is not undone", NULL);
        say(a, "setup", open, may_run, NULL);
    }
}
