/* Finds what the wanted site would change in the store, and shows it. */
#include <inttypes.h>

#include "apply.h"
#include "checkout.h"
#include "groups.h"
#include "site_derived.h"
#include "site_diff.h"
#include "site_jobs.h"
#include "site_pack.h"
#include "site_undecided.h"

static void advise_on_jobs(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf renamed = {0};

    site_jobs_find_renamed(&a->last, &a->site, &renamed);
    apply_warn(a, strbuf_bytes(&renamed));
}

/* Before the question, and also in a dry run. It fails no --strict. */
static void name_undecided(struct apply *a)
{
    json_auto_t *all = site_find_undecided_changes(&a->site, &a->last, &a->writes);
    const char *service;
    json_t *why;

    json_object_foreach(all, service, why)
    {
        json_array_append_new(a->result.unproven,
            json_pack("{s:[], s:[s], s:O}", "hosts", "services", service, "reason", why));
        apply_say(a, "untested %s: %s\n", service, json_string_value(why));
    }
}

/* Their names may be misspelt, so this comes before the question. */
static void name_parts_without_hosts(struct apply *a)
{
    struct bytes previous = {0};

    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        if (!apply_group_has_hosts(a, g->name)) {
            apply_say(a, "The group %s has no host yet: decree token create --agent --group %s\n",
                g->name, g->name);
        }
    }
    if (a->site.first != NULL && !apply_group_has_hosts(a, a->site.first)) {
        apply_say(a, "The group %s has no host, so 'first' in " SITE_CONF_FILE " has no effect.\n",
            a->site.first);
    }
    for (size_t i = 0; i < a->site.values.n; i++) {
        struct bytes host = layered_key_parse(a->site.values.entries[i].key).host;

        if (host.len > 0 && !bytes_eq(host, previous) &&
            json_array_size(json_object_getn(a->hosts, (const char *)host.data, host.len)) == 0) {
            apply_say(a, "No group has a host %.*s yet, so its values are unused.\n", (int)host.len,
                host.data);
        }
        previous = host;
    }
}

/* A silent host stays in the list: its record outlives its agent. */
static void derive(struct apply *a)
{
    _cleanup_tree_ struct tree roster = {0};
    const json_t *value;
    bool is_listed = false;
    const char *name;

    for (const struct site_group *g = a->site.groups; g < a->site.groups + a->site.n_groups; g++) {
        json_object_foreach(g->listed, name, value)
        {
            is_listed = true;
            if (!apply_group_has_hosts(a, name)) {
                strbuf_printf(&a->result.text,
                    "The group %s has no host, so groupHosts lists none for %s.\n", name, g->name);
            }
        }
    }
    json_object_foreach(is_listed ? a->signing.stored_hosts : NULL, name, value)
    {
        const struct host_record *record = fleet_find(&a->fleet, name);
        const struct roster_host host = record != NULL
            ? (struct roster_host){name, record->head.address, record->head.labels}
            : (struct roster_host){name, "", ""};

        v3_for_each (group, value) {
            roster_add(&roster, json_string_value(group), host);
        }
    }
    (void)tree_sort(&roster);
    site_derive(&a->site, &roster, &a->derived);
}

static int check_checkout(struct apply *a)
{
    _cleanup_free_ char *text = NULL;

    if (a->options.is_revert ||
        !checkout_is_older(a->options.directory, a->record.checkout, a->head->checkout)) {
        return 0;
    }
    text = xasprintf(
        "%s: its commit %.12s is older than %.12s, from which %s has applied version %" PRId64
        ", so this apply would undo newer work. Run git pull first",
        a->options.directory, a->record.checkout.commit, a->head->checkout.commit, a->head->author,
        a->head->number);
    if ((a->site.refuses_stale || a->last.refuses_stale) && !a->options.overwrites) {
        return err_set(&a->error, CMD_SAID_NO, "%s, or add --overwrite. Nothing is written", text);
    }
    apply_warn(a, bytes_str(text));
    return 0;
}

static bool has_changes(const struct apply *a)
{
    json_auto_t *current = site_currents(&a->site);

    if (a->writes.n > 0 || a->rights.needs_root || json_array_size(a->new_marks) > 0) {
        return true;
    }
    return a->secrets.needs_record || !json_equal(current, a->current) ||
        strcmp(site_digest(strbuf_bytes(&a->packed)).text, a->head->digest) != 0;
}

/* For the log: names only, never values. */
static void list_changes(struct apply *a)
{
    enum { CHANGES_MAX = 20 };
    struct texts *list = &a->record.changes;
    size_t n = site_diff_summarize(a->result.files, CHANGES_MAX, &a->memory, list);

    n += site_diff_summarize(a->result.values, CHANGES_MAX, &a->memory, list);
    if (n > CHANGES_MAX) {
        _cleanup_free_ char *rest = xasprintf("and %zu more", n - CHANGES_MAX);

        texts_add(&a->memory, list, rest);
    }
}

int apply_compare(struct apply *a)
{
    _cleanup_strbuf_ struct strbuf given_up = {0};
    int r = apply_give_up_files(a, &given_up);
    json_auto_t *current = site_currents(&a->site);

    r = r != 0 ? r : groups_check_overlap(a->signing.stored_hosts, current, &a->error);
    if (r != 0 && json_array_size(a->result.kept_services) > 0) {
        err_prefix(&a->error, "a service that has moved stays in its old group without --prune");
    }
    r = r != 0 ? r : apply_read_secrets(a);
    r = r != 0 ? r : apply_add_groups_of_secrets(a);
    derive(a);
    r = r == 0 && a->signing.is_on ? apply_add_lists(a) : r;
    site_diff_files(&a->last, &a->site, true, a->result.files, &a->result.text);
    site_name_inferred(&a->site, &a->last, &a->result.text);
    strbuf_append_bytes(&a->result.text, strbuf_bytes(&given_up));
    v3_for_each (name, a->result.kept_services) {
        strbuf_printf(&a->result.text,
            "keep     service %s, with its values: it has left the directory, and --prune removes "
            "it\n",
            json_string_value(name));
    }
    r = r != 0 ? r : apply_compare_values(a);
    r = r != 0 ? r : apply_compare_rights(a);
    if (r != 0) {
        return r;
    }
    apply_keep_diff(a);
    apply_say(a, "%s", a->result.text.len > 0 ? "\n" : "");
    apply_show_unverified(a);
    name_parts_without_hosts(a);
    name_undecided(a);
    advise_on_jobs(a);
    site_pack(&a->site, &a->packed);
    a->result.is_changed = has_changes(a) || apply_concerns_all(a);
    if (apply_store_went_back(a)) {
        apply_say(
            a, "The store has gone back, so this version replaces any newer site on the hosts.\n");
    } else if (a->signing.renews && !has_changes(a)) {
        apply_say(a, "The site is unchanged, but hosts need a new signature for it.\n");
    }
    apply_warn_of_first_signature(a);
    list_changes(a);
    if (a->result.is_changed) {
        r = check_checkout(a);
        r = r != 0 ? r : apply_check_large_files(a);
        r = r != 0 ? r : apply_check_news(a);
        r = r != 0 ? r : apply_list_parts(a);
    }
    if (r != 0) {
        return r;
    }
    if (a->signing.n_ignored > 0 && a->n_conflicts == 0) {
        return err_set(&a->error, CMD_SAID_NO,
            "signing begins for the keys that are marked 'keep', so the hosts would ignore their "
            "values in the "
            "store. Nothing is written: take these values into the site, declare them unsigned "
            "in " SITE_CONF_FILE ", or add --overwrite");
    }
    if (a->n_conflicts > 0 && a->options.is_revert) {
        _cleanup_free_ char *command = rollback_command(a, a->revert.target->number, "--overwrite");

        return err_set(&a->error, CMD_SAID_NO,
            "somebody has changed the keys in conflict since the last version. Nothing is "
            "written.\n"
            "To roll them back too: %s",
            command);
    }
    return a->n_conflicts == 0
        ? apply_check_user(a)
        : err_set(&a->error, CMD_SAID_NO,
              "both the site and somebody else have changed the keys in conflict. Nothing is "
              "written: take the values of the store into the site, or add --overwrite");
}
