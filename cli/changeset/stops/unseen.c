/* An apply stops if it changes a line or a value that an unseen apply has changed (seen.h):
 *
 *     version 4   the directory has seen it
 *     version 5   Ann adds "allow office", and has not pushed
 *     version 6   a rollback, which is never unseen
 *
 * The new version must keep "allow office", if that line is still live. Each unseen apply is
 * compared with the version before it. A single comparison of versions 4 and 6 would blame the
 * rollback too, and stop the correction of what it has undone. */
#include "line_changes.h"
#include "seen.h"

/* The walk through the unseen versions, from the newest on. */
struct walk {
    struct changeset *change;
    /* The files whose text in a later version is in git. Their earlier changes are seen too. */
    struct tree seen_paths;
    const char *remedy; /* that of the newest unseen change, since its --base lifts all stops */
};

/* The lines of the oldest kept version may come from any dropped version, so they count as its
 * change, also if it is a rollback. */
static bool has_own_change(const struct versions *all, size_t position)
{
    return all->all[position].left == 0 || position + 1 == all->n;
}

static bool can_stop(const struct changeset *c)
{
    return c->policy.reads_directory && !c->options->overwrites && changes_site(c);
}

int unseen_check_base(struct changeset *c)
{
    if (c->options->base <= c->store->head->number) {
        return 0;
    }
    return err_set(&c->refusal, -EINVAL,
        "--base %" PRId64 ": this cluster has only reached version %" PRId64
        ". Take the number from the stop of this cluster. Nothing is written",
        c->options->base, c->store->head->number);
}

void unseen_need(struct changeset *c)
{
    const struct versions *all = &c->store->versions;
    size_t n_missed;

    if (seen_count_missed(c) == 0 || !can_stop(c)) {
        return;
    }
    need_history(&c->needs, c->store);
    n_missed = c->store->history.is_read ? seen_count_missed(c) : 0;
    for (size_t i = 0; i < n_missed; i++) {
        if (has_own_change(all, i)) {
            need_version(&c->needs, c->store, &all->all[i], VERSION_FILES);
            need_version(&c->needs, c->store, &all->all[MIN(i + 1, all->n - 1)], VERSION_FILES);
        }
    }
}

/* ---- the message ---- */

static const char *harmless_way(const struct changeset *c, const struct version_record *v)
{
    const struct checkout own = c->record.checkout;
    const bool is_own_user = strcmp(v->user, c->store->user) == 0;

    if (seen_git_failure(c) != nullptr) {
        return "Make git work here; in a container, it may need the option safe.directory";
    }
    if (seen_outdated_submodule(c) != nullptr) {
        return "Run git submodule update --init first";
    }
    if (!git_is_id(own.commit) && own.is_job) {
        return "Give the job a checkout of git that has this change";
    }
    if (!git_is_id(own.commit) && is_own_user) {
        return "Get the live site with decree site export DIR, and make your change there. A job "
               "that has a new directory each time needs CI=true";
    }
    if (!git_is_id(own.commit)) {
        return "Get the live site with decree site export DIR, and make your change there";
    }
    if (!git_is_id(v->checkout.commit) || v->checkout.has_changes) {
        return "Run git pull first, once that change is committed and pushed";
    }
    if (c->store->history.is_shallow) {
        return "This clone is shallow, so fetch the whole history, and merge that commit if it is "
               "missing";
    }
    return "Run git pull first, or merge that commit";
}

/* The caller frees the text. */
static char *describe_origin(const struct version_record *v)
{
    if (!git_is_id(v->checkout.commit)) {
        return xstrdup("without git");
    }
    if (v->checkout.has_changes) {
        return xstrdup("with uncommitted changes");
    }
    return xasprintf("from commit %.8s", v->checkout.commit);
}

static char *describe_doubt(const struct changeset *c)
{
    if (seen_git_failure(c) != nullptr) {
        return xasprintf(" (git fails here: %s)", seen_git_failure(c));
    }
    if (seen_outdated_submodule(c) != nullptr) {
        return xasprintf(" (the submodule %s is outdated)", seen_outdated_submodule(c));
    }
    return xstrdup("");
}

static void add_stop(struct walk *w, const struct version_record *v, struct texts places)
{
    struct changeset *c = w->change;
    _cleanup_free_ char *names = texts_brief(places), *origin = describe_origin(v);
    _cleanup_free_ char *doubt = describe_doubt(c);
    _cleanup_free_ char *cause =
        xasprintf("%s has not seen version %" PRId64 ", which %s has applied %s, and would undo "
                  "newer work in %s%s",
            c->options->shown_directory, v->number, version_record_user(v), origin, names, doubt);

    if (w->remedy == nullptr) {
        _cleanup_free_ char *remedy = xasprintf(
            "%s. To undo that work on purpose, add --base %" PRId64, harmless_way(c, v), v->number);

        w->remedy = text_keep(&c->memory, remedy);
    }
    stops_add(c, (struct stop){.kind = STOP_STALE_CHECKOUT, .cause = cause, .remedy = w->remedy});
}

/* ---- the comparison ---- */

/* Notes each changed file of this version as seen if git has its text. */
static void note_seen_files(struct walk *w, const struct version_record *v,
    const struct site *const sites[TEXT_ROLES], const struct four_texts *changed, size_t n)
{
    _cleanup_(seen_files_deinit) struct seen_files files =
        seen_files_make(w->change, v, sites[TEXT_AFTER]);

    for (size_t i = 0; i < n; i++) {
        const char *path = four_texts_path(&changed[i]);

        if (seen_files_have(&files, path)) {
            tree_add(&w->seen_paths, (struct tree_entry){.key = bytes_str(path)});
        }
    }
    (void)tree_sort(&w->seen_paths);
}

static void compare_version(
    struct walk *w, const struct version_record *v, const struct site *const sites[TEXT_ROLES])
{
    struct changeset *c = w->change;
    size_t n = 0;
    _cleanup_free_ struct four_texts *changed = four_texts_list(sites, &n);
    struct texts places = {};

    note_seen_files(w, v, sites, changed, n);
    for (size_t i = 0; i < n; i++) {
        const struct four_texts *t = &changed[i];
        const bool is_seen = tree_find(&w->seen_paths, bytes_str(four_texts_path(t))) != nullptr;

        if (!is_seen && !stays_in_store(c, t->key)) {
            changes_find_altered(t, &c->memory, &places);
        }
    }
    if (places.n > 0) {
        add_stop(w, v, places);
    }
}

/* Beyond the kept versions lies the empty site, and an unreadable version counts as empty too. So
 * all lines of the version after it count as changed. */
static void load(const struct snapshot *s, size_t position, struct site *ret)
{
    if (position < s->versions.n) {
        (void)snapshot_load_site(s, &s->versions.all[position], ret, nullptr);
    }
}

static void compare_missed(struct changeset *c, size_t n_missed)
{
    const struct versions *all = &c->store->versions;
    struct walk w = {.change = c};
    struct site loaded[2] = {}; /* each version is parsed once, into the place of its parity */

    for (size_t i = 0; i < n_missed; i++) {
        struct site *after = &loaded[i % 2], *before = &loaded[(i + 1) % 2];
        const struct site *const sites[TEXT_ROLES] = {
            before, i == 0 ? &c->store->last : after, &c->store->last, &c->site};

        if (!has_own_change(all, i)) {
            continue;
        }
        if (i > 0 && !has_own_change(all, i - 1)) {
            site_deinit(after);
            *after = (struct site){};
            load(c->store, i, after);
        }
        site_deinit(before);
        *before = (struct site){};
        load(c->store, i + 1, before);
        compare_version(&w, &all->all[i], sites);
    }
    site_deinit(&loaded[0]);
    site_deinit(&loaded[1]);
    tree_deinit(&w.seen_paths);
}

void unseen_find(struct changeset *c)
{
    const size_t n_missed = seen_count_missed(c);

    if (n_missed > 0 && can_stop(c)) {
        compare_missed(c, n_missed);
    }
    if (seen_git_failure(c) != nullptr) {
        _cleanup_free_ char *words = text_escaped(bytes_str(seen_git_failure(c)));

        notice_warning(
            c, "git fails here, so it is unknown which versions this site has seen: %s", words);
    }
}
