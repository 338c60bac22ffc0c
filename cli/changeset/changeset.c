/* Runs the stages of the change set, in the order of the table at the end. They first complete the
 * new site, then compare it with the store, and last check this difference. */
#include "group_overlap.h"
#include "quantity.h"
#include "site_pack.h"
#include "stages.h"

enum { LARGE_BUNDLE_BYTES = 1024 * 1024 };

void changeset_begin(struct changeset *c, struct wanted *wanted_consume, const struct snapshot *s)
{
    struct wanted *w = wanted_consume;

    *c = (struct changeset){.store = s,
        .options = w->options,
        .cluster = w->cluster,
        .can_ask = w->can_ask,
        .checkout_state = w->checkout_state,
        .seed = w->seed,
        .policy = policy_of(w->options),
        .site = w->site,
        .record.checkout = w->checkout,
        .secrets.supplied = w->secrets};
    *w = (struct wanted){0};
}

void changeset_deinit(struct changeset *c)
{
    struct tree *trees[] = {&c->derived, &c->back.secrets, &c->back.changed_secrets,
        &c->back.unwanted_secrets, &c->back.present_secrets, &c->back.puts, &c->secrets.staying,
        &c->secrets.skipped, &c->writes, &c->replaced};

    for (size_t i = 0; i < ARRAY_SIZE(trees); i++) {
        tree_deinit(trees[i]);
    }
    needs_deinit(&c->needs);
    err_clear(&c->refusal);
    for (size_t i = 0; i < c->n_notices; i++) {
        diagnostic_deinit(&c->notices[i].warning);
    }
    free(c->notices);
    free(c->stops);
    site_deinit(&c->site);
    site_deinit(&c->back.before);
    site_deinit(&c->back.after);
    strbuf_deinit(&c->packed);
    strbuf_deinit(&c->marks);
    free(c->record.secrets);
    shaped_deinit(&c->secrets.supplied);
    signed_store_deinit(&c->signing.store);
    site_deinit(&c->signing.older);
    sealed_deinit(&c->signing.sealed);
    site_difference_deinit(&c->signing.unverified);
    free(c->files);
    free(c->values);
    arena_deinit(&c->memory);
}

/* ---- the site ---- */

static int check_overlap(struct changeset *c)
{
    json_auto_t *hosts = json_object(), *current = site_currents(&c->site);
    int r;

    snapshot_for_each_host (h, c->store) {
        (void)json_object_set_new(hosts, h->host, texts_json(h->stored_groups));
    }
    r = groups_check_overlap(hosts, current, &c->refusal);
    if (r != 0 && c->kept_services.n > 0) {
        err_prefix(&c->refusal, "a service that has moved stays in its old group without --prune");
    }
    return r;
}

/* ---- the comparison ---- */

static void comparison_need(struct changeset *c)
{
    values_need(c);
    changeset_need_roles(c, &c->needs);
    unseen_need(c);
    returns_need(c);
}

static bool changes_any_group(const struct changeset *c)
{
    for (size_t i = 0; i < c->site.n_groups; i++) {
        if (changeset_changes_group(c, &c->site.groups[i])) {
            return true;
        }
    }
    snapshot_for_each_group (g, c->store) {
        if (g->current != NULL && site_find_group(&c->site, g->name) == NULL) {
            return true;
        }
    }
    return false;
}

static bool differs(struct changeset *c)
{
    if (c->writes.n > 0 || c->roles.needs_root) {
        return true;
    }
    if (c->secrets.new_marks.n > 0 || c->secrets.needs_record || changes_any_group(c)) {
        return true;
    }
    return strcmp(site_digest(strbuf_bytes(&c->packed)).text, c->store->head->digest) != 0;
}

static int compare(struct changeset *c)
{
    const int r = values_compare(c);

    if (r != 0) {
        return r;
    }
    c->roles = changeset_compare_roles(c, &c->memory);
    site_pack(&c->site, &c->packed);
    c->differs = differs(c);
    c->is_changed = c->differs || changeset_concerns_all(c);
    c->is_compared = true;
    c->record.services = changeset_changed_services(c, &c->memory);
    unseen_find(c);
    returns_find(c);
    doubts_find(c);
    unknown_hosts_name(c);
    signing_review(c);
    signers_list_questions(c);
    return 0;
}

static int suggest_large_files(struct changeset *c)
{
    if (!c->is_changed || c->site.has_large_files) {
        return 0;
    }
    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        if (g->bundle.whole.len > LARGE_BUNDLE_BYTES) {
            notice_news(c,
                "The group %s has %s of files, which each version stores again. With large_files = "
                "yes in " SITE_CONF_FILE ", only changed files are stored and sent.\n",
                g->name, text_size(g->bundle.whole.len).text);
            break;
        }
    }
    return 0;
}

/* ---- the last refusals ---- */

/* Adds a stop if a group could read a new secret in etcd's history. A group whose prefix covers the
 * secret loses this permission for the plan, but gets it back if the apply fails. Decree's own
 * store then still hides old proposed values from the group, but etcd does not. */
static int check_history(struct changeset *c)
{
    for (size_t i = 0; i < c->roles.n && c->store->is_on_etcd && c->policy.reads_directory; i++) {
        const struct role_change *role = &c->roles.all[i];
        _cleanup_free_ char *keys = texts_brief(role->leaks);
        _cleanup_free_ char *cause =
            xasprintf("the group %s reads %s, so it could find a new secret "
                      "in etcd's history if this apply failed",
                role->group, keys);

        if (role->leaks.n > 0) {
            stops_add(c,
                (struct stop){.kind = STOP_SHARED_PREFIX,
                    .cause = cause,
                    .remedy = "Apply the line `secret =` of " SITE_CONF_FILE
                              " first, and the secret with its use afterwards"});
        }
    }
    return 0;
}

static int check_conflicts(struct changeset *c)
{
    if (c->n_conflicts > 0 && c->policy.goes_back) {
        _cleanup_free_ char *command = rollback_same_command(c, "--overwrite");

        return refuse(c,
            "somebody has changed the keys in conflict since a version last wrote them. Nothing is "
            "written.\nTo roll them back too: %s",
            command);
    }
    if (c->n_conflicts > 0) {
        return refuse(c,
            "both the site and somebody else have changed the keys in conflict. Nothing is "
            "written: take the values of the store into the site, or add --overwrite");
    }
    if (c->signing.n_ignored > 0) {
        return refuse(c,
            "signing begins for the keys that are marked 'keep', so the hosts would ignore their "
            "values in the store. Nothing is written: take these values into the site, declare "
            "them unsigned in " SITE_CONF_FILE ", or add --overwrite");
    }
    return 0;
}

/* ---- the order ---- */

static int begin(struct changeset *c)
{
    strbuf_append_bytes(&c->marks, c->store->marks);
    return 0;
}

static const struct stage {
    void (*need)(struct changeset *c); /* may be NULL */
    int (*decide)(struct changeset *c);
} stages[] = {
    {NULL, begin},
    {NULL, unseen_check_base},
    {way_back_need, way_back_load},
    {NULL, trust_begin},
    {trust_need, trust_find_base},
    {signers_need, signers_check},
    {target_need, target_keep_services},
    {NULL, target_narrow_keys},
    {NULL, target_announce},
    {puts_need, puts_restore},
    {restore_need, restore_secrets},
    {NULL, files_give_up},
    {NULL, files_check_partial},
    {NULL, check_overlap},
    {NULL, secrets_check_supplied},
    {secrets_need, secrets_decide},
    {NULL, signing_complete_site},
    {comparison_need, compare},
    {NULL, etcd_limits_check},
    {NULL, check_history},
    {NULL, suggest_large_files},
    {NULL, old_agents_check},
    {NULL, check_conflicts},
};

int changeset_decide(struct changeset *c)
{
    for (; c->n_stages < ARRAY_SIZE(stages); c->n_stages++) {
        const struct stage *stage = &stages[c->n_stages];
        int r;

        needs_deinit(&c->needs);
        if (stage->need != NULL) {
            stage->need(c);
        }
        if (!needs_are_met(&c->needs)) {
            return CHANGESET_LACKS_READS;
        }
        r = stage->decide(c);
        if (r != 0) {
            return r < 0 ? r : CHANGESET_REFUSED;
        }
    }
    return 0;
}
