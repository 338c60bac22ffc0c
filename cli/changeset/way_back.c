/* Chooses the versions to undo, and makes the site of the rollback:
 *
 *     rollback 7         the site of version 7
 *     rollback 0         only site.conf and the signers of the current version
 *     rollback --only 8  the current site, without the change from version 7 to version 8
 */
#include "shell_word.h"
#include "stages.h"

/* ---- commands ---- */

static char *command_of(
    const struct apply_options *o, const char *start, int64_t version, const char *further_flag)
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

    strbuf_printf(&text, "%s %" PRId64, start, version);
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

char *rollback_command(const struct apply_options *o, int64_t version, const char *further_flag)
{
    return command_of(o, "decree rollback", version, further_flag);
}

char *rollback_same_command(const struct changeset *c, const char *further_flag)
{
    if (c->policy.merges) {
        return command_of(
            c->options, "decree rollback --only", c->back.undone->number, further_flag);
    }
    return rollback_command(c->options, c->back.target->number, further_flag);
}

/* ---- the versions ---- */

static int find_alone(
    const struct versions *all, const char *word, struct way_back *ret, struct err *reterr)
{
    const int r = versions_find(all, word, 0, &ret->undone, reterr);

    if (r != 0) {
        return r;
    }
    ret->target = ret->undone->number == 1 ? &snapshot_no_version
                                           : versions_get(all, ret->undone->number - 1);
    if (ret->target == NULL) {
        return err_set(reterr, CHANGESET_REFUSED,
            "the store no longer has version %" PRId64 ", so the changes of version %" PRId64
            " are unknown. Undo them in the directory, and apply it",
            ret->undone->number - 1, ret->undone->number);
    }
    return 0;
}

int rollback_find_versions(const struct snapshot *s, const struct apply_options *o,
    struct way_back *ret, struct err *reterr)
{
    const struct versions *all = &s->versions;

    if (o->undoes_alone) {
        return find_alone(all, o->target, ret, reterr);
    }
    ret->undone = s->head;
    if (o->accepts_store) {
        return versions_find(all, NULL, 0, &ret->target, reterr);
    }
    if (o->target != NULL && strcmp(o->target, "0") == 0 && versions_get(all, 1) != NULL) {
        ret->target = &snapshot_no_version;
        return 0;
    }
    if (o->target != NULL || all->n <= 1) {
        return versions_find(all, o->target, 1, &ret->target, reterr);
    }
    ret->target = versions_revert_target(all);
    if (ret->target == NULL) {
        return err_set(reterr, CHANGESET_REFUSED,
            "no earlier version has worked on the hosts; name one from decree site log");
    }
    return 0;
}

size_t rollback_count_undone(const struct changeset *c)
{
    size_t n = 0;

    for_each_undone(v, c)
    {
        n += v->changes.n > 0;
    }
    return n;
}

bool way_back_is_partial(const struct changeset *c)
{
    return c->policy.merges && c->back.undone != c->store->head;
}

const struct version_record *way_back_writer(
    const struct changeset *c, const struct tree_entry *now)
{
    const struct versions *all = &c->store->versions;

    for (size_t i = 0; i < all->n && now != NULL; i++) {
        if (all->all[i].revision == now->revision) {
            return &all->all[i];
        }
    }
    return NULL;
}

bool way_back_undoes(const struct changeset *c, const struct version_record *v)
{
    return v != NULL && v->number > c->back.target->number && v->number <= c->back.undone->number;
}

void way_back_need(struct changeset *c)
{
    if (!c->policy.goes_back) {
        return;
    }
    if (rollback_find_versions(c->store, c->options, &c->back, &c->refusal) != 0) {
        return;
    }
    if (c->back.target->number != 0) {
        need_version(&c->needs, c->store, c->back.target, VERSION_FILES);
    }
    need_version(&c->needs, c->store, c->back.undone, VERSION_FILES);
    for_each_undone(v, c)
    {
        if (v->has_replaced) {
            need_version(&c->needs, c->store, v, VERSION_REPLACED);
        }
    }
}

/* ---- the site ---- */

/* Loads the site of the target. For version 0, it takes site.conf and the signers from `next`,
 * the site of the newest undone version. */
static int load_target(struct changeset *c, const struct site *next, struct site *ret)
{
    if (c->back.target->number != 0) {
        return snapshot_load_site(c->store, c->back.target, ret, &c->refusal);
    }
    for (size_t i = 0; i < next->files.n; i++) {
        const struct bytes path = next->files.entries[i].key;

        if (bytes_is(path, SITE_CONF_FILE) || bytes_is(path, SITE_SIGNERS_FILE)) {
            tree_add(&ret->files, next->files.entries[i]);
        }
    }
    return site_parse(ret, &c->refusal);
}

static void list_changed_secrets(struct changeset *c, const struct tree *later)
{
    struct way_back *back = &c->back;
    struct tree *all = &back->changed_secrets;

    tree_add_all(all, later);
    tree_add_all(all, &back->secrets);
    for (struct tree_entry *e = all->entries; e < all->entries + all->n; e++) {
        const struct tree_entry *before = tree_find(&back->secrets, e->key);
        const struct tree_entry *after = tree_find(later, e->key);
        const bool has_same_record =
            before != NULL && after != NULL && before->revision == after->revision;

        e->is_deleted = has_same_record && replaced_first_writer(c, e->key) == NULL;
    }
    (void)tree_sort(all);
}

void tree_undo(
    const struct tree *before, const struct tree *after, const struct tree *now, struct tree *ret)
{
    tree_add_all(ret, now);
    for (const struct tree_entry *e = after->entries; e < after->entries + after->n; e++) {
        if (tree_find(before, e->key) == NULL) {
            tree_add(ret, (struct tree_entry){.key = e->key, .is_deleted = true});
        }
    }
    for (const struct tree_entry *e = before->entries; e < before->entries + before->n; e++) {
        if (!same_value(e, tree_find(after, e->key))) {
            tree_add(ret, *e);
        }
    }
    (void)tree_sort(ret);
}

int way_back_refuse_merge(struct changeset *c)
{
    _cleanup_free_ char *cause = xstrdup(c->refusal.text);
    _cleanup_free_ char *command = rollback_command(c->options, c->back.target->number, NULL);

    for (const struct version_record *v = c->store->head; v < c->back.undone; v++) {
        if (v->undone_alone == c->back.undone->number) {
            return refuse(c,
                "version %" PRId64 " has already undone version %" PRId64
                ". Nothing is written; see decree site log",
                v->number, v->undone_alone);
        }
    }
    return refuse(c,
        "version %" PRId64 " cannot be undone alone: %s. Nothing is written.\n"
        "Undo it in the directory, and apply that. Or undo all later versions too: %s",
        c->back.undone->number, cause, command);
}

int way_back_refuse_secret(struct changeset *c, struct bytes key)
{
    _cleanup_free_ char *name = text_escaped(key);
    _cleanup_free_ char *command = rollback_same_command(c, "--keep-secrets");
    _cleanup_free_ char *full = rollback_command(c->options, c->back.target->number, NULL);

    return refuse(c,
        "version %" PRId64 " cannot be undone alone: a later version has changed the secret %s "
        "again. Nothing is written.\nTo undo all but the secrets: %s\n"
        "Or undo all later versions too: %s",
        c->back.undone->number, name, command, full);
}

static int check_later_secrets(struct changeset *c)
{
    const struct tree *changed = &c->back.changed_secrets;

    for (size_t i = 0; i < changed->n && !c->options->keeps_secrets; i++) {
        const struct bytes key = changed->entries[i].key;

        if (!version_secrets_equal(tree_find(&c->back.after.secrets.values, key),
                tree_find(&c->store->last.secrets.values, key))) {
            return way_back_refuse_secret(c, key);
        }
    }
    return 0;
}

static int merge(struct changeset *c)
{
    struct way_back *back = &c->back;
    const struct site_history h = {&back->before, &back->after, &c->store->last};
    _cleanup_shaped_ struct shaped secrets = {0};
    int r = snapshot_load_site(c->store, back->undone, &back->after, &c->refusal);

    if (r != 0) {
        return r;
    }
    r = load_target(c, &back->after, &back->before);
    if (r != 0) {
        return r;
    }
    tree_add_all(&back->secrets, &back->before.secrets.values);
    list_changed_secrets(c, &back->after.secrets.values);
    if (site_undo(h, c->store->marks, &c->site, &c->refusal) != 0) {
        return way_back_refuse_merge(c);
    }
    if (c->site.faults.n > 0) {
        _cleanup_free_ char *first = diagnostic_text(&c->site.faults.all[0]);

        (void)refuse(c, "a later version builds on it (%s)", first);
        return way_back_refuse_merge(c);
    }
    tree_undo(&h.before->secrets.values, &h.after->secrets.values, &h.now->secrets.values,
        &secrets.values);
    tree_undo(&h.before->secrets.shapes, &h.after->secrets.shapes, &h.now->secrets.shapes,
        &secrets.shapes);
    site_set_secrets(&c->site, &secrets);
    back->until = back->undone->revision;
    c->record.checkout = c->store->head->checkout;
    c->record.kept_services = c->store->head->kept_services;
    c->record.checkout.has_changes = c->record.checkout.commit[0] != '\0';
    c->record.undone_alone = back->undone->number;
    return check_later_secrets(c);
}

static int go_back(struct changeset *c)
{
    const int r = load_target(c, &c->store->last, &c->site);

    c->record.checkout = c->back.target->checkout;
    c->record.kept_services = c->back.target->kept_services;
    tree_add_all(&c->back.secrets, &c->site.secrets.values);
    list_changed_secrets(c, &c->store->last.secrets.values);
    return r;
}

int way_back_load(struct changeset *c)
{
    const struct version_record *head = c->store->head;

    if (!c->policy.goes_back) {
        return 0;
    }
    if (c->refusal.code != 0) {
        c->back.target = NULL;
        return c->refusal.code;
    }
    c->back.revision = MAX(c->back.target->revision, INT64_C(1));
    c->record.left = c->back.target != head ? head->number : 0;
    return c->policy.merges ? merge(c) : go_back(c);
}
