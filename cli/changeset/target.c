/* Completes the wanted site. An apply keeps the services that have left its directory. A
 * rollback has its site from way_back.c, and must heed the secret prefixes added after its
 * target. */
#include "stages.h"

static int check_faults(struct changeset *c, const char *remedy)
{
    if (c->site.faults.n == 0) {
        return 0;
    }
    _cleanup_free_ char *faults = diagnostics_text(&c->site.faults);

    return err_set(&c->refusal, -EINVAL, "%s\nNothing is written%s.", faults, remedy);
}

/* ---- an apply ---- */

/* A kept service has left the directory, but still runs on the hosts. A command of an earlier
 * release names it only in the version's stored diff. Returns the key of this diff if such a
 * command has written the current version, and else NULL. */
static char *key_of_old_diff(const struct changeset *c)
{
    const struct version_record *head = c->store->head;

    if (!c->policy.reads_directory || head->number == 0 ||
        strverscmp(head->release, "0.9.0") >= 0) {
        return NULL;
    }
    return report_key(head->time_ms, VERSIONS_REPORT_DIFF);
}

void target_need(struct changeset *c)
{
    _cleanup_free_ char *key = key_of_old_diff(c);

    if (key != NULL) {
        need_optional_value(&c->needs, c->store, bytes_str(key));
    }
}

static bool was_kept(const struct changeset *c, const char *service)
{
    _cleanup_free_ char *key = key_of_old_diff(c);
    _cleanup_free_ char *row = xasprintf("keep     service %s,", service);
    const struct tree_entry *diff =
        key != NULL ? tree_find(&c->store->keys.values, bytes_str(key)) : NULL;

    if (diff != NULL) {
        return bytes_find(diff->value, bytes_str(row), 0) < diff->value.len;
    }
    return texts_have(c->store->head->kept_services, service);
}

static void add_stop(struct changeset *c, const char *service)
{
    const bool is_old = was_kept(c, service);
    _cleanup_free_ char *cause =
        xasprintf("the directory lacks the service %s, which still runs on the hosts", service);

    if (is_old) {
        texts_add(&c->memory, &c->record.kept_services, service);
    }
    stops_add(c,
        (struct stop){STOP_LEFT_SERVICE, cause,
            "If it shall stay, get it back with git pull or decree site export DIR. To remove it "
            "with "
            "its files, add --prune",
            is_old, NOWHERE});
}

int target_keep_services(struct changeset *c)
{
    _cleanup_diagnostics_ struct diagnostics warnings = {};
    json_auto_t *kept = json_array();
    int r;

    if (!c->policy.reads_directory || c->options->prunes) {
        return 0;
    }
    r = site_keep_services(
        &c->site, &c->store->last, c->options->pruned_services, kept, &warnings, &c->refusal);
    v3_for_each (name, kept) {
        texts_add(&c->memory, &c->kept_services, json_string_value(name));
        add_stop(c, json_string_value(name));
    }
    if (c->signing.is_on && !c->signing.trusts_last && c->kept_services.n > 0) {
        _cleanup_free_ char *names = texts_brief(c->kept_services);

        return refuse(c,
            "the directory lacks services of the last version, which no present signer has signed: "
            "%s. Put them into the directory, or remove them with --prune. Nothing is written",
            names);
    }
    if (r == 0 && c->kept_services.n > 0) {
        r = site_narrow_keys(&c->site, c->store->marks, &c->refusal);
    }
    notice_warnings(c, &warnings);
    if (r != 0) {
        return r;
    }
    return check_faults(c,
        ". If you have renamed a service, add --prune. It removes the services that have left the "
        "directory, and the files that no other service has. If this is not the site's own "
        "directory, get it with decree site export");
}

/* ---- a rollback ---- */

int target_narrow_keys(struct changeset *c)
{
    return c->policy.goes_back ? site_narrow_keys(&c->site, c->store->marks, &c->refusal) : 0;
}

int target_announce(struct changeset *c)
{
    if (!c->policy.goes_back) {
        return 0;
    }
    if (c->policy.merges) {
        notice_news(c, "Undoing version %" PRId64 " alone.\n", c->back.undone->number);
    } else {
        notice_news(c, "Rolling back to version %" PRId64 ".\n", c->back.target->number);
    }
    return check_faults(c, "");
}
