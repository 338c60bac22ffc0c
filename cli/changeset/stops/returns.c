/* After a rollback, git still has the fault, and the next job would deploy it again. So an apply
 * stops if all that a rollback has undone comes back unchanged, whatever else it changes. Most
 * changes have several parts, and a correction changes one of them. So if only a part returns, a
 * warning names it.
 *
 * Each kept rollback guards until an apply succeeds from a directory that has seen the undone
 * version itself, since that line of work has dealt with the fault. An urgent fix from the last
 * good commit has not, and neither has a directory that only follows this fix. */
#include "line_changes.h"
#include "secret_digest.h"
#include "seen.h"

/* ---- the rollbacks that guard ---- */

static bool settles(const struct version_record *v, int64_t rollback)
{
    for (size_t i = 0; i < v->n_settled; i++) {
        if (v->settled[i] == rollback) {
            return true;
        }
    }
    return false;
}

static bool any_settles(const struct versions *list, int64_t rollback)
{
    for (size_t i = 0; i < list->n; i++) {
        if (settles(&list->all[i], rollback)) {
            return true;
        }
    }
    return false;
}

/* Returns the live version before this rollback, or NULL if `v` is no rollback or the store has
 * dropped that version. */
static const struct version_record *left_by(
    const struct changeset *c, const struct version_record *v)
{
    return v->left < v->number ? versions_get(&c->store->versions, v->left) : nullptr;
}

static bool is_guarding(const struct changeset *c, const struct version_record *v)
{
    if (left_by(c, v) == nullptr) {
        return false;
    }
    return !any_settles(&c->store->versions, v->number) &&
        !any_settles(&c->store->seen_notes, v->number);
}

/* A rollback names its target on purpose, so it heeds only the rollbacks since the last apply. */
static bool is_heeded(const struct changeset *c, const struct version_record *v)
{
    if (c->policy.reads_directory) {
        return is_guarding(c, v) && v->number > c->options->base;
    }
    for (const struct version_record *later = c->store->head; later <= v; later++) {
        if (left_by(c, later) == nullptr) {
            return false;
        }
    }
    return c->policy.goes_back;
}

static bool may_bring_back(const struct changeset *c)
{
    return c->secrets.supplied.values.n > 0 || changes_site(c);
}

void returns_need(struct changeset *c)
{
    const struct versions *all = &c->store->versions;

    for (const struct version_record *v = all->all; v < all->all + all->n; v++) {
        if (c->policy.reads_directory && is_guarding(c, v)) {
            need_history(&c->needs, c->store);
        }
        if (is_heeded(c, v) && left_by(c, v) != c->back.target && may_bring_back(c)) {
            need_version(&c->needs, c->store, v, VERSION_FILES);
            need_version(&c->needs, c->store, left_by(c, v), VERSION_FILES);
        }
    }
}

/* A higher --base is meant for a later version, and says nothing about this fault. */
static bool has_seen_undone(const struct changeset *c, const struct version_record *rollback)
{
    const int64_t number = version_record_undone(rollback);
    const struct version_record *undone = versions_get(&c->store->versions, number);

    if (c->options->base >= number && c->options->base <= rollback->number) {
        return true;
    }
    return undone != nullptr && seen_itself(c, undone);
}

/* A note of this directory replaces its earlier note, so the list also repeats what notes have
 * settled. */
static void list_settled(struct changeset *c)
{
    const struct versions *all = &c->store->versions;

    c->record.settled = arena_calloc(&c->memory, all->n + 1, sizeof(*c->record.settled));
    for (const struct version_record *v = all->all; v < all->all + all->n; v++) {
        if (left_by(c, v) == nullptr || any_settles(all, v->number)) {
            continue;
        }
        if (!is_guarding(c, v) || has_seen_undone(c, v)) {
            c->record.settled[c->record.n_settled++] = v->number;
        }
    }
}

/* ---- the parts ---- */

/* A build number differs in each job, and would make each return look like a correction. */
static bool is_generated(const struct changeset *c, const struct four_texts *t)
{
    const struct tree_entry *wanted = t->of[TEXT_WANTED];
    const char *path;

    if (!c->policy.reads_directory || !c->record.checkout.is_job || wanted == nullptr) {
        return false;
    }
    path = t->is_value ? wanted->source : (const char *)t->key.data;
    return path != nullptr && texts_have(c->checkout_state.edits, path);
}

static void count_texts(
    struct changeset *c, const struct site *const sites[TEXT_ROLES], struct undone_parts *parts)
{
    size_t n = 0;
    _cleanup_free_ struct four_texts *undone = four_texts_list(sites, &n);

    for (size_t i = 0; i < n; i++) {
        const size_t n_corrected = parts->n - parts->returning.n;

        if (stays_in_store(c, undone[i].key)) {
            continue;
        }
        changes_find_returning(&undone[i], &c->memory, parts);
        if (is_generated(c, &undone[i])) {
            parts->n = parts->returning.n + n_corrected;
        }
    }
}

/* Only a supplied secret can return. A restored secret gets a new revision, and perhaps a new salt,
 * so the supplied value decides whether two records mean the same. */
static void count_secrets(
    struct changeset *c, const struct site *const sites[TEXT_ROLES], struct undone_parts *parts)
{
    const struct tree *undone = &sites[TEXT_BEFORE]->secrets.values;

    for (const struct tree_entry *e = undone->entries; e < undone->entries + undone->n; e++) {
        const struct tree_entry *supplied = tree_find(&c->secrets.supplied.values, e->key);
        const struct tree_entry *restored = tree_find(&sites[TEXT_AFTER]->secrets.values, e->key);
        const struct tree_entry *live = tree_find(&sites[TEXT_LIVE]->secrets.values, e->key);

        if (supplied == nullptr || version_secrets_equal(e, restored) ||
            version_secrets_equal(e, live)) {
            continue;
        }
        if (!secret_digest_matches(e->value, supplied->value)) {
            parts->n++;
        } else if (live == nullptr || !secret_digest_matches(live->value, supplied->value)) {
            parts->n++;
            texts_add(&c->memory, &parts->returning, (const char *)e->key.data);
        }
    }
}

static struct undone_parts count_parts(struct changeset *c, const struct version_record *rollback)
{
    const bool is_live = rollback == c->store->head;
    _cleanup_site_ struct site left = {}, back = {};
    const struct site *const sites[TEXT_ROLES] = {
        &left, is_live ? &c->store->last : &back, &c->store->last, &c->site};
    struct undone_parts parts = {};

    if (snapshot_load_site(c->store, left_by(c, rollback), &left, nullptr) != 0 ||
        (!is_live && snapshot_load_site(c->store, rollback, &back, nullptr) != 0)) {
        return parts;
    }
    count_texts(c, sites, &parts);
    count_secrets(c, sites, &parts);
    return parts;
}

/* ---- the messages ---- */

/* Returns "version 2 of bob, which ann has rolled back". The caller frees it. */
static char *name_undone(const struct changeset *c, const struct version_record *rollback)
{
    const int64_t number = version_record_undone(rollback);
    const struct version_record *undone = versions_get(&c->store->versions, number);
    const char *user = version_record_user(rollback);

    if (undone == nullptr || strcmp(version_record_user(undone), user) == 0) {
        return xasprintf("version %" PRId64 ", which %s has rolled back", number, user);
    }
    return xasprintf("version %" PRId64 " of %s, which %s has rolled back", number,
        version_record_user(undone), user);
}

static void add_stop(
    struct changeset *c, const struct version_record *rollback, struct texts places)
{
    const char *source =
        c->options->secrets_path != nullptr ? "the directory and in --secrets" : "the directory";
    _cleanup_free_ char *undone = name_undone(c, rollback), *names = texts_brief(places);
    _cleanup_free_ char *cause = places.n > 0
        ? xasprintf("this brings back %s, in %s", undone, names)
        : xasprintf("this brings back %s", undone);
    _cleanup_free_ char *remedy = c->policy.goes_back
        ? xstrdup("See decree log")
        : xasprintf("Undo or fix that change in %s. To bring it back on purpose, add --base "
                    "%" PRId64,
              source, rollback->number);

    c->back.is_doubtful = true;
    stops_add(c, (struct stop){.kind = STOP_RETURN, .cause = cause, .remedy = remedy});
}

static void warn_of_part(
    struct changeset *c, const struct version_record *rollback, struct texts places)
{
    _cleanup_free_ char *undone = name_undone(c, rollback), *names = texts_brief(places);
    _cleanup_free_ char *text =
        xasprintf("this corrects %s, but brings back its part in %s", undone, names);
    _cleanup_free_ char *escaped = text_escaped(bytes_str(text));

    notice_warning(c, "%s", escaped);
}

/* Returns whether all of the undone version returns. */
static bool judge(struct changeset *c, const struct version_record *rollback)
{
    struct undone_parts parts = {};

    if (left_by(c, rollback) == c->back.target) {
        add_stop(c, rollback, parts.returning);
        return true;
    }
    if (may_bring_back(c)) {
        parts = count_parts(c, rollback);
    }
    if (parts.returning.n == 0) {
        return false;
    }
    if (parts.returning.n == parts.n) {
        add_stop(c, rollback, parts.returning);
        return true;
    }
    if (c->policy.reads_directory) {
        warn_of_part(c, rollback, parts.returning);
    }
    return false;
}

/* The newest rollback is enough, since its --base lifts the stops of all earlier rollbacks. */
void returns_find(struct changeset *c)
{
    const struct versions *all = &c->store->versions;

    if (c->policy.reads_directory) {
        list_settled(c);
    }
    for (const struct version_record *v = all->all; v < all->all + all->n; v++) {
        if (is_heeded(c, v) && judge(c, v)) {
            return;
        }
    }
}
