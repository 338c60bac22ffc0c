/* A runner knows its cycle, and its feed knows news that no cycle has seen yet. A line has both, so
 * that a waiting command never takes an earlier outcome for the outcome of its change. */
#include "host_status.h"

#include <sys/socket.h>

#include "address.h"
#include "cert.h"
#include "file.h"
#include "release.h"
#include "scope.h"
#include "unit_journal.h"

enum { DESTS_MAX = 8 }; /* each change of a record sends all of it again */

struct key_tally {
    json_int_t n, newest;
};

static bool count_key(void *data, const struct mirror_entry *e)
{
    struct key_tally *t = data;

    t->n++;
    t->newest = MAX(t->newest, (json_int_t)e->mod_revision);
    return true;
}

/* Counts a prefix or a single key. `known` has the tallies of this record so far, since a thousand
 * services may follow the same keys. It also owns the name of the result. */
static struct tally count_range(
    const struct mirror *m, const char *range, json_t *known, struct service_line *line)
{
    _cleanup_strbuf_ struct strbuf end = {0};
    struct key_tally t = {0};

    if (json_unpack(json_object_get(known, range), "[I, I]", &t.n, &t.newest) < 0) {
        if (range[strlen(range) - 1] == '/') {
            scope_end(bytes_str(range), &end);
        } else {
            strbuf_append(&end, range, strlen(range) + 1);
        }
        mirror_walk(m, bytes_str(range), strbuf_bytes(&end), count_key, &t);
        (void)json_object_set_new_nocheck(known, range, json_pack("[I, I]", t.n, t.newest));
    }
    /* A put of the same value is no change, but readers see its revision. */
    line->rendered_revision = line->revision = MAX(line->revision, (int64_t)t.newest);
    return (struct tally){json_object_iter_key(json_object_iter_at(known, range)), t.n};
}

/* Returns the list of line->key_counts, the caller's. */
static struct tally *count_keys(
    const struct service_entry *e, json_t *known, struct service_line *line)
{
    const struct service *s = e->feed->s;
    const struct mirror *m = e->feed->feeds->mirror;
    struct tally *counts = xcalloc(2 * s->n_scopes + 1, sizeof(*counts));
    size_t n = 0;

    for (size_t i = 0; i < s->n_scopes; i++) {
        _cleanup_free_ char *below = scope_below(s->scopes[i]);

        counts[n++] = count_range(m, below, known, line);
        if (source_reach(e->set->source, s->scopes[i]) > MIRROR_REACH_BELOW) {
            counts[n++] = count_range(m, s->scopes[i], known, line);
        }
    }
    line->key_counts = (struct tallies){counts, n};
    return counts;
}

static void add_progress(const struct service_entry *e, struct service_line *line)
{
    const struct feed *f = e->feed;
    const struct cycle_values *v = cycle_own_values(runner_cycle(e->runner));
    unsigned differ;

    line->revision = f->revision != 0 ? f->revision : feed_revision(f);
    line->is_settled = line->is_settled && !f->has_news && !f->is_dirty && !feed_is_withheld(f);
    if (!line->is_settled || f->group == FEED_NO_GROUP) {
        return;
    }
    if (line->state == SERVICE_OK) { /* an unused key may have changed during the cycle */
        line->rendered_revision = MAX(line->rendered_revision, line->revision);
        return;
    }
    differ = v->kept != NULL && v->newest != NULL ? inputs_differ(v->kept, v->newest) : INPUT_ALL;
    line->revision = MAX(line->revision, mirror_last_event(f->feeds->mirror, f->group));
    line->has_live = f->s->live.n > 0 && (differ & INPUT_LIVE) == 0;
    line->has_own = f->s->own.n > 0 && (differ & INPUT_OWN) == 0;
}

/* A pause hides whether the service was current, and readers then judge by its last
 * render. An edited service has not rendered for long, so its host would seem to lose versions. */
static void keep_version_in_pause(struct service_entry *e, struct service_line *line)
{
    const struct site_follower *site = e->feed->feeds->site;

    if (line->state == SERVICE_PAUSED || e->feed->feeds->is_paused) {
        line->rendered_revision = MAX(line->rendered_revision, e->current_until);
    } else if (site != NULL && !e->feed->has_news && service_line_has_newest_files(line)) {
        e->current_until = site_follower_read_revision(site);
    }
}

static bool waits_for_newer_site(const struct feed *f, enum service_state state)
{
    const bool lacks_values = state == SERVICE_WAITING || state == SERVICE_NO_KEYS;

    return feed_is_ahead(f) && (state == SERVICE_OK || lacks_values);
}

/* Such a service is well, but its files have only the live keys of the store. */
static void mark_ahead(const struct feed *f, struct service_line *line)
{
    bool is_withheld = feed_is_withheld(f);

    line->has_live = line->state == SERVICE_OK && line->is_settled && f->blend != NULL;
    line->state = SERVICE_HELD;
    line->reason = (struct reason){.cause = site_follower_why_ahead(f->feeds->site)};
    line->revision = MAX(line->revision, feed_revision(f));
    line->rendered_revision = site_follower_site(f->feeds->site)->written_revision;
    line->is_settled = line->is_settled || is_withheld;
}

static void mark_held(const struct service_entry *e, struct service_line *line)
{
    if (e->set->has_overdue_turn) {
        line->state = SERVICE_RELOADING;
        line->reason = (struct reason){.cause = "this host has not finished its turn in an apply"};
    } else if (runner_has_waiting_put(e->runner)) {
        line->state = SERVICE_QUEUED;
        line->reason = (struct reason){.cause = "this host is testing the version of a running "
                                                "apply, and takes the change after it"};
    }
    if (e->feed->has_news && runner_has_live_keys(e->runner)) {
        line->has_live = true;
        line->revision = feed_revision(e->feed);
    }
}

/* The version has taken its values and permissions away, which is no fault of this service. */
static void mark_removed(const struct service_entry *e, struct service_line *line)
{
    const struct finding *why = service_set_awaits_version(e);

    if (why != NULL && service_state_coarse(line->state) != HOST_DOWN) {
        line->state = why->state;
        line->reason = why->reason;
    }
}

static bool has_failed_version(const struct service_entry *e)
{
    const struct finding *why = service_set_awaits_version(e);

    return why != NULL && why->state != SERVICE_QUEUED;
}

/* The line borrows `dests`. */
static void list_dests(const struct service *s, char *dests[DESTS_MAX], struct service_line *line)
{
    const size_t n = MIN(s->n_files, (size_t)DESTS_MAX);

    for (size_t i = 1; i < n; i++) {
        dests[i - 1] = s->files[i].dest;
    }
    line->dest = s->files[0].dest;
    line->more_dests = (struct texts){dests, n - 1};
    line->n_unlisted_dests = (int64_t)(s->n_files - n);
}

/* Most reports need no mask, and a single mask serves all services. */
struct lazy_mask {
    struct mask mask;
    bool is_filled;
};

static struct mask *filled(struct lazy_mask *m, const struct service_set *set)
{
    if (!m->is_filled) {
        m->is_filled = true;
        m->mask.marks = marks_known(set->runners.marks);
        service_set_fill_mask(set, &m->mask);
    }
    return &m->mask;
}

static void add_service(
    struct host_record_writer *w, struct service_entry *e, json_t *known, struct lazy_mask *mask)
{
    const struct feed *f = e->feed;
    const struct service *s = f->s;
    struct service_line line = runner_status(e->runner);
    _cleanup_strbuf_ struct strbuf cause = {0};
    _cleanup_free_ struct tally *counts = NULL;
    _cleanup_arena_ struct arena memory = {0};
    char *dests[DESTS_MAX];

    line.name = s->name;
    list_dests(s, dests, &line);
    line.from = s->group;
    line.overrides = s->overrides;
    line.keys = (struct texts){s->scopes, s->n_scopes};
    line.live = (struct texts){s->live.scopes, s->live.n};
    line.own = (struct texts){s->own.scopes, s->own.n};
    line.ignored = runner_ignored_keys(e->runner, &memory);
    line.has_journal = unit_journal_explains(s, line.state);
    line.has_run_setup = service_setup(s).len > 0 && !setups_lack(&e->set->setups, s);
    if (e->is_dropped && !f->is_in_tryout && !f->feeds->is_paused) {
        mark_removed(e, &line);
    }
    add_progress(e, &line);
    if (f->is_in_tryout && line.state == SERVICE_OK) {
        mark_held(e, &line);
    }
    if (waits_for_newer_site(f, line.state)) {
        mark_ahead(f, &line);
    }
    /* The cause of a long failure may come from an earlier definition. */
    if ((s->reports_output || line.state == SERVICE_UNHEALTHY) && line.reason.cause[0] != '\0') {
        mask_apply(filled(mask, e->set), bytes_str(line.reason.cause), &cause);
        line.reason.cause = strbuf_cstr(&cause);
    }
    /* Only then the mirror has the keys from which the files were made. */
    if (line.state == SERVICE_OK && !feed_is_withheld(f) && !f->has_news && feed_revision(f) != 0 &&
        !line.is_redefined && line.rendered_revision >= line.revision) {
        counts = count_keys(e, known, &line);
    }
    if (line.state == SERVICE_OK) { /* a mere look at the files must not cause a write */
        line.is_settled = counts != NULL;
    }
    line.rendered_revision = MIN(line.rendered_revision, line.revision);
    line.tried_revision = MIN(line.tried_revision, line.revision);
    keep_version_in_pause(e, &line);
    host_record_add(w, &line, &e->memo);
}

static struct str_list list_left_setups(const struct service_set *set)
{
    struct str_list names = {0};

    service_set_for_each (e, set) {
        const bool is_gone =
            e->is_leaving || e->is_retiring || e->is_dropped || runner_is_stored_off(e->runner);

        if (!is_gone && !e->feed->is_in_tryout && setups_is_left(&set->setups, e->feed->s)) {
            str_list_put(&names, e->name);
        }
    }
    return names;
}

static struct hazards list_exposures(const struct service_set *set, struct arena *memory)
{
    struct hazards all = {0};

    service_set_for_each (e, set) {
        const struct hazards own = runner_exposures(e->runner);

        for (size_t i = 0; i < own.n && !e->is_leaving; i++) {
            hazards_add(memory, &all,
                (struct hazard){own.all[i].kind, e->name, own.all[i].path, .is_old = true});
        }
    }
    return all;
}

/* The user of a host without a token, the caller's; or NULL. */
static char *user_of(const struct agent_options *o)
{
    enum { PEM_BYTES_MAX = 1 << 20 };
    _cleanup_strbuf_ struct strbuf pem = {0};
    struct cert_facts facts;

    if (o->user != NULL) {
        return xstrdup(o->user);
    }
    return o->tls.cert != NULL && file_read(o->tls.cert, PEM_BYTES_MAX, &pem, NULL) == 0 &&
            cert_read(strbuf_cstr(&pem), &facts)
        ? xstrdup(facts.name)
        : NULL;
}

static bool is_own_address(int family, const char *address)
{
    _cleanup_str_list_ struct str_list own = address_list_own(family, false);

    return names_find(own.items, own.n, address) >= 0;
}

static bool is_beside_member(const struct service_set *set)
{
    const char *endpoint = v3_client_endpoint(source_client(set->source));
    _cleanup_address_ struct address a = {0};

    if (address_parse(endpoint, ADDRESS_ENDPOINT, &a, NULL) < 0 || a.host == NULL) {
        return true;
    }
    if (address_is_loopback(&a) || strcmp(a.host, address_host_name()) == 0) {
        return true;
    }
    return is_own_address(AF_INET, a.host) || is_own_address(AF_INET6, a.host);
}

char *host_status_describe(
    const struct service_set *set, const struct host_orders_status *orders, const char *host)
{
    const struct host_site *site = site_follower_site(set->runners.feeds->site);
    struct host_record_writer w = {0};
    json_auto_t *known = json_object();
    _cleanup_free_ char *user = NULL;
    _cleanup_free_ char *found =
        set->o->address == NULL || set->o->address[0] == '\0' ? address_of_host() : NULL;
    const struct setup_run *setup = &set->setups.run;
    _cleanup_free_ char *log = setup->exists
        ? xasprintf("%s/%s" SETUP_LOG_SUFFIX, set->setups.directory, setup->service)
        : NULL;
    _cleanup_str_list_ struct str_list left = list_left_setups(set);
    _cleanup_arena_ struct arena memory = {0};
    struct lazy_mask mask = {0};
    bool lacks_rights = false, has_failed = false;

    for (size_t i = 0; i < set->n_faults; i++) {
        const struct service_fault *f = &set->faults[i];

        if (service_set_find(set, f->name) == NULL) {
            host_record_add(&w,
                &(struct service_line){.name = f->name,
                    .from = f->group,
                    .state = SERVICE_CONFIG_ERROR,
                    .reason.cause = f->text,
                    .since_ms = (int64_t)set->faults_since_ms},
                NULL);
        }
    }
    service_set_for_each (e, set) {
        if (!e->is_leaving) {
            add_service(&w, e, known, &mask);
            lacks_rights = lacks_rights || runner_lacks_rights(e->runner);
            has_failed = has_failed || has_failed_version(e);
        }
    }
    mask_deinit(&mask.mask);
    user = lacks_rights ? user_of(set->o) : NULL;
    return host_record_take(&w,
        &(struct host_head){.name = host,
            .version = release_version,
            .address = found != NULL ? found : set->o->address,
            .labels = set->o->labels,
            .user = user,
            .takes_site = set->o->takes_site,
            .is_beside_member = set->o->takes_site && is_beside_member(set),
            .groups = {site->groups, site->n},
            .site_revision = site_follower_read_revision(set->runners.feeds->site),
            .held_serial = site_follower_held_serial(set->runners.feeds->site),
            .pin = site_follower_pin(set->runners.feeds->site),
            .has_unpinned_groups = site_follower_has_unpinned_groups(set->runners.feeds->site),
            .has_failed_version = has_failed,
            .pause = orders->pause,
            .is_pausing = orders->is_pausing,
            .reboot = orders->reboot.status,
            .last_boot = orders->reboot.last_boot,
            .absence = drains_absence(set->runners.drains),
            .drain_gap = drains_gap(set->runners.drains),
            .setup = {setup->service, log, setup->since_ms, setup->group},
            .left_setups = {(char *const *)left.items, left.n},
            .hazards = list_exposures(set, &memory)});
}
