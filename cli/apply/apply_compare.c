/* Reads the wanted site and the store, and decides what would change. Nothing is written here. The
 * table at the end has the order. */
#include <errno.h>
#include <inttypes.h>
#include <sys/random.h>

#include "apply_seen.h"
#include "apply_state.h"
#include "arrival.h"
#include "checkout.h"
#include "plan_keys.h"
#include "site_freeze.h"
#include "site_place.h"

static int read_first_round(struct apply *a)
{
    return snapshot_read_site(&a->store, a->cli->rpc, &a->first_round, &a->error);
}

/* ---- the wanted site ---- */

/* The store may have more secret prefixes than site.conf, from `decree secret add`. They affect
 * which keys are inferred for a service without a list of keys, so this infers the keys again. */
static int heed_stored_marks(struct apply *a, struct site *site)
{
    int r;

    if (site->without_keys.n == 0 || site->faults.n > 0) {
        return 0;
    }
    r = read_first_round(a);
    if (r != 0) {
        return r;
    }
    return a->store.marks.len > 0 ? site_infer_keys(site, a->store.marks, &a->error) : 0;
}

static void tell_all(struct apply *a, const struct site_sources *from, enum site_severity severity,
    const struct diagnostics *list)
{
    for (size_t i = 0; i < list->n; i++) {
        apply_result_tell(&a->result, from, severity, &list->all[i]);
    }
}

/* Prints the notes, warnings and errors of the site. They quote source lines, which may have a
 * secret that only the store marks, so this reads the store first. If the read fails, no line
 * with values is shown. */
static void tell_findings(struct apply *a, const struct site *site)
{
    const bool has_any = site->faults.n + site->warnings.n + site->notes.n > 0;
    struct site_sources from;

    if (has_any && site->files.n > 0 && !a->first_round.is_done) {
        _cleanup_err_ struct err unused = {0};

        (void)snapshot_read_site(&a->store, a->cli->rpc, &a->first_round, &unused);
    }
    from = apply_sources(a, site);
    tell_all(a, &from, SITE_NOTE, &site->notes);
    tell_all(a, &from, SITE_WARNING, &site->warnings);
    tell_all(a, &from, SITE_ERROR, &site->faults);
}

static int load_site(struct apply *a, struct site *site)
{
    int r = site_load(site, a->options.directory, a->cli->cluster, &a->error);

    if (r != 0) {
        return r;
    }
    r = heed_stored_marks(a, site);
    if (r != 0) {
        return r;
    }
    return site_check_sizes(site, &a->error);
}

static int read_directory(struct apply *a, struct wanted *w)
{
    int r = load_site(a, &w->site);

    if (r == 0) {
        site_lint(&w->site);
        w->checkout =
            checkout_read(&a->memory, a->options.directory, &w->site.files, &w->checkout_state);
        a->record.checkout = w->checkout;
    }
    if (r == -EINVAL) {
        (void)diagnostics_add_copy(&w->site.faults, a->error.parts);
    }
    tell_findings(a, &w->site);
    if (r == 0 && w->site.faults.n > 0) {
        _cleanup_free_ char *faults = diagnostics_text(&w->site.faults);

        r = err_set(&a->error, -EINVAL, "%s\nNothing is written.", faults);
    }
    /* -o json and the log keep the whole text; the terminal has shown it already. */
    if (r == -EINVAL) {
        apply_result_set_error(&a->result, a->error.text);
        return err_set(&a->error, r, "correct the site, and try again. Nothing is written.");
    }
    return r;
}

/* Reads --secrets. An empty file is an error, since a decryption may have failed. A signed site
 * accepts /dev/null, since `decree del` cannot remove its last secret. */
static int read_secrets(struct apply *a, struct wanted *w)
{
    const char *path = a->options.secrets_path;
    struct apply_earlier *earlier = a->earlier;

    if (path == NULL || (site_is_signed(&w->site) && strcmp(path, "/dev/null") == 0)) {
        return 0;
    }
    if (!earlier->has_secrets && site_secrets_read(&earlier->secrets, path, &a->error) != 0) {
        return -EINVAL;
    }
    earlier->has_secrets = true;
    tree_add_all(&w->secrets.values, &earlier->secrets.values);
    tree_add_all(&w->secrets.shapes, &earlier->secrets.shapes);
    return 0;
}

static int read_wanted(struct apply *a)
{
    struct wanted w = {&a->options, a->cli->cluster, .can_ask = apply_can_ask(a)};
    int r = 0;

    if (getrandom(w.seed.data, sizeof(w.seed.data), 0) != sizeof(w.seed.data)) {
        decree_fatal("no random numbers for a salt");
    }
    if (a->policy.reads_directory) {
        r = read_directory(a, &w);
        if (r == 0) {
            r = read_secrets(a, &w);
        }
    }
    changeset_begin(&a->change, &w, &a->store);
    return r;
}

/* ---- the store ---- */

/* A dry run without checks takes no lock, so that it needs no permission to write. */
static bool needs_lock(const struct apply *a)
{
    return !a->options.is_dry_run || !a->options.skips_checks;
}

static int begin_reading(struct apply *a)
{
    if (needs_lock(a)) {
        plan_queue_prepare(&a->plan.queue, a->cli->rpc);
    }
    return a->first_round.is_done ? 0 : read_first_round(a);
}

/* Checks that the store is fit, and is the cluster for which the site is meant. A rollback or a
 * restart brings no new site, so it may go to any cluster. */
static int check_store(struct apply *a)
{
    const char *cluster = a->store.cluster;

    if (a->first_round.unfit.code != 0) {
        return err_copy(&a->error, &a->first_round.unfit);
    }
    /* From now on, calls wait for a lost store to return. If the store is away from the start,
     * this is reported at once. */
    rpc_outlast(a->cli->rpc, APPLY_TTL_S);
    if (a->policy.reads_directory && site_check_cluster(&a->change.site, cluster, &a->error) != 0) {
        return a->error.code;
    }
    if (cluster[0] != '\0') {
        apply_say(a, "Cluster: %s\n\n", cluster);
    }
    return 0;
}

/* Reads the store again if another command may have changed it before this command had the lock. */
static int take_lock(struct apply *a)
{
    struct plan_queue *queue = &a->plan.queue;
    int r;

    if (!needs_lock(a) || a->first_round.denial.code != 0) {
        return 0;
    }
    r = plan_queue_take_lock(queue, a->cli->rpc, a->store.is_busy, &a->error);
    if (r == CMD_SAID_NO) { /* the lock is busy, but a dry run can still compare without it */
        (void)err_copy(&a->lock_error, &a->error);
    } else if (r != 0) {
        return r == V3_REFUSED ? 0 : r; /* a later step says which permission is missing */
    }
    if (a->store.is_busy || queue->arrived_at != 0 ||
        queue->head_revision != a->store.head->revision) {
        return read_first_round(a);
    }
    return 0;
}

static int check_access(struct apply *a)
{
    if (a->first_round.denial.code != 0) {
        return err_copy(&a->error, &a->first_round.denial);
    }
    a->progress = progress_of(a->cli, apply_number(a));
    return 0;
}

/* Returns a local site from which pieces of large files can be taken, so that they need no
 * download; or NULL. A rollback is given no directory, but the site in the default directory
 * usually has most of the pieces, and their digests show which. */
static const struct site *find_known_site(struct apply *a, struct site *nearby)
{
    const char *cluster = a->store.cluster[0] != '\0' ? a->store.cluster : NULL;
    _cleanup_err_ struct err unused = {0};

    if (a->policy.reads_directory || !a->store.head->has_pieces) {
        return &a->change.site;
    }
    return site_load(nearby, site_place_of(&(struct args){0}), cluster, &unused) == 0 ? nearby
                                                                                      : NULL;
}

static int ask_for_troubles(struct apply *a)
{
    cluster_troubles_ask(&a->troubles, a->cli->rpc, a->first_round.lists_roles);
    return 0;
}

static int read_groups(struct apply *a)
{
    _cleanup_site_ struct site nearby = {0};
    const int r = snapshot_read_groups(
        &a->store, a->cli->rpc, &a->first_round, find_known_site(a, &nearby), &a->error);

    if (r == V3_REFUSED && a->first_round.hosts == NULL) {
        /* This makes the error name the missing permission. */
        (void)arrival_try(a->cli, &a->error);
    }
    if (a->store.user[0] != '\0') {
        a->record.user = text_keep(&a->memory, a->store.user);
    }
    if (a->store.reach.unpinned.n > 0) {
        _cleanup_free_ char *names = texts_brief(a->store.reach.unpinned);

        apply_warn(a, "new groups wait for sudo decree pin on: %s", names);
    }
    return r;
}

/* ---- what has happened meanwhile ---- */

/* Fails if a rollback has come while this apply was waiting, since the directory still has the
 * undone change. */
static int check_rollbacks(struct apply *a)
{
    const int64_t arrived_at = a->policy.reads_directory ? a->plan.queue.arrived_at : 0;

    for (size_t i = 0; i < a->store.versions.n && arrived_at != 0; i++) {
        const struct version_record *v = &a->store.versions.all[i];

        if (v->left != 0 && v->revision >= arrived_at) {
            return err_set(&a->error, CMD_SAID_NO,
                "%s has reverted version %" PRId64 " while this apply was waiting, and it would "
                "undo that, so nothing is written; see decree site log, and apply again if the "
                "directory is right",
                v->author, version_record_undone(v));
        }
    }
    return 0;
}

/* The automatic rollback undoes only the version of its own apply, so it fails if another
 * version has come since. */
static int check_own_version(struct apply *a)
{
    const struct version_record *head = a->store.head;

    if (a->options.own_version == 0 || a->options.own_version == head->number) {
        return 0;
    }
    return err_set(&a->error, CMD_SAID_NO,
        "%s has written version %" PRId64 " meanwhile, so nothing is rolled back; see decree "
        "site log",
        head->author, head->number);
}

/* A freeze stops an apply. A dry run only gets a warning, since it may be checking a pull
 * request. */
static int check_freeze(struct apply *a)
{
    if (!apply_heeds_freeze(a)) {
        return 0;
    }
    if (a->policy.writes) {
        return site_freeze_judge(a->store.freeze, &a->error);
    }
    _cleanup_free_ char *freeze = site_freeze_describe(a->store.freeze);

    if (freeze != nullptr) {
        apply_warn(a, "%s", freeze);
    }
    return 0;
}

/* ---- the change set ---- */

static int complete_changeset(struct apply *a)
{
    struct changeset *c = &a->change;
    int r;

    while ((r = changeset_decide(c)) == CHANGESET_LACKS_READS) {
        r = apply_fetch(a, &c->needs);
        if (r != 0) {
            return r;
        }
    }
    if (r == 0) {
        return 0;
    }
    return err_set(&a->error, r == CHANGESET_REFUSED ? CMD_SAID_NO : r, "%s", c->refusal.text);
}

static void take_record(struct apply *a)
{
    const struct changeset *c = &a->change;

    if (c->back.target != NULL) {
        _cleanup_free_ char *action = a->policy.merges
            ? xasprintf("undo version %" PRId64, c->back.undone->number)
            : xasprintf("back to version %" PRId64, c->back.target->number);
        const char *reason = a->record.message;
        _cleanup_free_ char *message =
            xasprintf("%s%s%s", action, reason[0] != '\0' ? ": " : "", reason);

        a->record.message = text_keep(&a->memory, message);
    }
    if (c->back.target == NULL && a->options.message == NULL) {
        apply_take_subject(a);
    }
    a->record.checkout = c->record.checkout;
    a->record.left = c->record.left;
    a->record.undone_alone = c->record.undone_alone;
    a->record.settled = c->record.settled;
    a->record.n_settled = c->record.n_settled;
    a->record.services = c->record.services;
    a->record.kept_services = c->record.kept_services;
    a->record.secrets = c->record.secrets;
    a->record.n_secrets = c->record.n_secrets;
    a->record.secret_shapes = c->record.secret_shapes;
}

static int decide(struct apply *a)
{
    const int r = complete_changeset(a);

    take_record(a);
    if (r == 0) {
        apply_seen_name_files(a);
    }
    a->result.is_changed = a->change.is_changed;
    apply_report_changes(a);
    return r;
}

/* ---- the order ---- */

static int (*const reading[])(struct apply *a) = {
    read_wanted,
    begin_reading,
    rollback_check_start,
    check_store,
    take_lock,
    check_access,
    ask_for_troubles,
    read_groups,
};

static int (*const deciding[])(struct apply *a) = {
    check_rollbacks,
    check_own_version,
    check_freeze,
    rollback_check_last_event,
    decide,
    apply_check_user,
};

int apply_read(struct apply *a)
{
    int r = 0;

    for (size_t i = 0; i < ARRAY_SIZE(reading) && r == 0; i++) {
        r = reading[i](a);
    }
    return r;
}

int apply_decide(struct apply *a)
{
    int r = 0;

    for (size_t i = 0; i < ARRAY_SIZE(deciding) && r == 0; i++) {
        r = deciding[i](a);
    }
    return r;
}
