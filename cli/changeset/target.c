/* Where the wanted site comes from. An apply brings its directory, and keeps the services that have
 * left it. A rollback chooses a kept version as its target. */
#include "shell_word.h"
#include "stages.h"

static int check_faults(struct changeset *c, const char *remedy)
{
    if (c->site.faults.len == 0) {
        return 0;
    }
    return err_set(
        &c->refusal, -EINVAL, "%sNothing is written%s.", strbuf_cstr(&c->site.faults), remedy);
}

/* ---- an apply ---- */

int target_keep_services(struct changeset *c)
{
    _cleanup_strbuf_ struct strbuf warnings = {0};
    json_auto_t *kept = json_array();
    int r;

    if (!c->policy.reads_directory || c->options->prunes) {
        return 0;
    }
    r = site_keep_services(&c->site, &c->store->last, kept, &warnings, &c->refusal);
    v3_for_each (name, kept) {
        texts_add(&c->memory, &c->kept_services, json_string_value(name));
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
    notice_warning(c, "%s", strbuf_cstr(&warnings));
    if (r != 0) {
        return r;
    }
    return check_faults(c,
        ". Services that have left the directory stay, unless you add --prune, which deletes their "
        "files. If this is not the site's own directory, get it with decree site export");
}

/* ---- a rollback ---- */

char *rollback_command(const struct apply_options *o, int64_t version, const char *further_flag)
{
    const bool forces = further_flag != NULL && strcmp(further_flag, ROLLBACK_FORCE_FLAG) == 0;
    const struct {
        bool is_given;
        const char *flag;
    } flags[] = {{o->is_dry_run, "--dry-run"}, {o->is_strict && !forces, "--strict"},
        {o->keeps_files, "--keep-files"}, {o->keeps_secrets, "--keep-secrets"},
        {o->repairs, "--repair"}, {o->overwrites, "--overwrite"},
        {o->writes_first, ROLLBACK_FORCE_FLAG}, {further_flag != NULL, further_flag}};
    struct strbuf text = {0};

    strbuf_printf(&text, "decree rollback %" PRId64, version);
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
        if (flags[i].is_given) {
            strbuf_printf(&text, " %s", flags[i].flag);
        }
    }
    if (o->gate != NULL && !forces) {
        _cleanup_free_ char *gate = shell_word(o->gate);

        strbuf_printf(&text, " --gate %s", gate);
    }
    return strbuf_take_cstr(&text);
}

static int find_target(
    const struct changeset *c, const struct version_record **ret, struct err *reterr)
{
    const struct versions *all = &c->store->versions;

    if (c->options->accepts_store) {
        return versions_find(all, NULL, 0, ret, reterr);
    }
    if (c->options->target != NULL || all->n <= 1) {
        return versions_find(all, c->options->target, 1, ret, reterr);
    }
    *ret = versions_revert_target(all);
    if (*ret == NULL) {
        return err_set(reterr, CHANGESET_REFUSED,
            "no earlier version has worked on the hosts; name one from decree site log");
    }
    return 0;
}

void target_need(struct changeset *c)
{
    const struct version_record *target;

    if (c->policy.goes_back && find_target(c, &target, NULL) == 0) {
        need_version(&c->needs, c->store, target, VERSION_FILES);
    }
}

int target_load(struct changeset *c)
{
    const struct version_record *head = c->store->head;
    int r;

    if (!c->policy.goes_back) {
        return 0;
    }
    r = find_target(c, &c->back.target, &c->refusal);
    if (r != 0) {
        return r;
    }
    c->back.revision = c->back.target->revision;
    c->record.checkout = c->back.target->checkout;
    c->record.left = c->back.target != head ? head->number : 0;
    return snapshot_load_site(c->store, c->back.target, &c->site, &c->refusal);
}

int target_narrow_keys(struct changeset *c)
{
    return c->policy.goes_back ? site_narrow_keys(&c->site, c->store->marks, &c->refusal) : 0;
}

int target_announce(struct changeset *c)
{
    if (!c->policy.goes_back) {
        return 0;
    }
    notice_news(c, "Rolling back to version %" PRId64 ".\n", c->back.target->number);
    return check_faults(c, "");
}
