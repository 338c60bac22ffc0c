/* The store's offers, and the oracle. A host may take any version that its team has agreed to,
 * unless it has seen a newer version. The store may withhold the removal of a signer, so it uses a
 * stolen key only against hosts that have been shown the removal. */
#include <inttypes.h>
#include <stdio.h>

#include "host_site.h"
#include "service_inputs.h"
#include "service_render.h"
#include "signing_sim.h"

enum { HOSTS = 4, OFFERS_PER_STEP = 4 };

struct host {
    unsigned cluster, name;
    bool sees_history; /* the store withholds no entry from it */
    struct pin pin;
    int64_t floor;    /* it must take nothing older */
    unsigned removed; /* it must know that these keys are no signers */
};

struct visit {
    struct world *w;
    struct host *host;
    bool is_honest;
    struct pin_offer offer;
    struct bytes bundles[GROUPS];
    bool is_other_host, may_unpin;
    bool is_shown[2 * (STEPS + CLUSTERS)]; /* each deed, as written or proposed */
};

static uint64_t seed;
static size_t n_results[PIN_RESULTS], n_renders;

static void require(bool holds, const char *promise)
{
    if (!holds) {
        (void)printf("seed %" PRIu64 " FAILED: %s\n", seed, promise);
        (void)fflush(stdout);
        _exit(1);
    }
}

static bool cheats(struct visit *v, unsigned one_in)
{
    return !v->is_honest && world_pick(v->w, one_in) == 0;
}

/* Mostly a recent deed, since older deeds all fail for the same reason. */
static const struct deed *pick_deed(struct world *w)
{
    const size_t n = world_pick(w, 4) == 0 ? w->n_deeds : MIN(w->n_deeds, (size_t)6);

    return &w->deeds[w->n_deeds - 1 - world_pick(w, n)];
}

static bool is_of_team(const struct host *h, const struct deed *d)
{
    return d->cluster == h->cluster && d->stolen == 0;
}

static void learn(struct host *h, const struct deed *d)
{
    h->floor = MAX(h->floor, d->statement.serial);
    h->removed |= d->statement.signers.keys.n > 0 ? d->removed : 0;
}

/* With a token of any age. */
static void join(struct world *w, struct host *h)
{
    const struct deed *d;

    do {
        d = pick_deed(w);
        h->pin = pin_of_statement(&d->statement);
    } while (!is_of_team(h, d) || !d->is_written || h->pin.state != PIN_SET);
    h->pin.host = host_names[h->name];
    h->pin.groups = (struct texts){(char *const *)group_names, GROUPS};
    h->floor = 0;
    h->removed = 1U << STRANGER;
    learn(h, d);
}

/* ---- offers ---- */

static bool may_show(const struct host *h, const struct deed *d)
{
    return d->cluster != h->cluster || (d->stolen & ~h->removed) == 0;
}

static void offer_history(struct visit *v)
{
    const struct host before = *v->host;

    for (const struct deed *d = v->w->deeds; d < v->w->deeds + v->w->n_deeds; d++) {
        const bool is_due = is_of_team(&before, d) && d->is_entry;
        const bool is_harmless = !before.sees_history || !is_of_team(&before, d) ||
            d->statement.purpose == STATEMENT_FOR_PLAN;
        const bool is_shown =
            is_due ? before.sees_history || !cheats(v, 2) : is_harmless && cheats(v, 8);

        if (!is_shown || !may_show(&before, d)) {
            continue;
        }
        LIST_ADD(v->offer.history.items, v->offer.history.n) = d->statement;
        v->may_unpin |= is_due && d->statement.purpose == STATEMENT_FOR_OFF &&
            d->statement.serial > before.floor;
        if (is_due && before.sees_history) {
            learn(v->host, d);
        }
    }
}

/* The signature of a deed under the text of another deed, or a changed byte. */
static void offer_altered(struct visit *v, const struct deed *d, struct statements *list)
{
    const struct bytes other = pick_deed(v->w)->statement.stored;
    _cleanup_strbuf_ struct strbuf text = {0};

    statement_format(&d->statement, &text);
    if (other.data == d->statement.stored.data || cheats(v, 2)) {
        text.data[world_pick(v->w, text.len)] ^= 1;
    }
    strbuf_append_bytes(&text, bytes_skip(other, bytes_find(other, BYTES_LITERAL("-----"), 0)));
    statements_add(&v->w->memory, list, strbuf_bytes(&text));
}

static void offer_statement(struct visit *v, const struct deed *d)
{
    const bool is_proposed = v->offer.plan_time_ms != 0 && world_pick(v->w, 4) != 0;
    struct statements *list = is_proposed ? &v->offer.proposed : &v->offer.written;

    if (cheats(v, 8)) {
        offer_altered(v, d, list);
    } else if (may_show(v->host, d) && !cheats(v, 20)) {
        statements_add(&v->w->memory, list, d->statement.stored);
        v->is_shown[d - v->w->deeds] = true;
    }
}

static void offer_site(struct visit *v)
{
    const struct deed *d = v->is_honest ? v->w->teams[v->host->cluster].current : pick_deed(v->w);
    const unsigned rename = cheats(v, 20), reorder = cheats(v, 20), n_dropped = cheats(v, 20);

    offer_statement(v, d);
    if (cheats(v, 5)) {
        offer_statement(v, pick_deed(v->w));
    }
    v->is_other_host = rename + reorder + n_dropped > 0;
    v->offer.host = host_names[v->host->name ^ rename];
    for (unsigned i = 0; i < GROUPS - n_dropped; i++) {
        const struct bytes bundle =
            (cheats(v, 10) ? pick_deed(v->w) : d)->version->bundles[i ^ reorder];

        v->bundles[i] = cheats(v, 30) ? (struct bytes){0} : bundle;
        pairs_add(&v->w->memory, &v->offer.bundles, group_names[i ^ reorder],
            v->bundles[i].len > 0 ? statement_digest(&v->w->memory, bundle) : "");
    }
}

/* The caller's. */
static struct inputs *offer_values(struct visit *v, const struct version *version)
{
    static const char *const layers[] = {
        "", "/_host/h0", "/_host/h1", "/_group/web", "/_group/edge"};
    static const char *const settings[] = {"/web/a", "/web/pw", "/web/debug", "/web/up/../a",
        "/web/certs/../debug", "/web//a", "/web/a/", "/web/up/y", "/web/up/;", "/.site/list"};
    const struct tree *other = &pick_deed(v->w)->version->keys;
    struct inputs *all = inputs_new(NULL);
    _cleanup_tree_ struct tree keys = {0};

    tree_add_all(&keys, &version->keys);
    for (size_t i = 0; i < other->n; i++) {
        if (cheats(v, 5)) {
            tree_add(&keys, other->entries[i]);
            keys.entries[keys.n - 1].is_deleted = cheats(v, 3);
        }
    }
    while (!v->is_honest && !cheats(v, 3)) {
        const char *layer = layers[world_pick(v->w, ARRAY_SIZE(layers))];
        _cleanup_free_ char *key =
            xasprintf("%s%s", layer, settings[world_pick(v->w, ARRAY_SIZE(settings))]);

        tree_add(&keys,
            (struct tree_entry){
                .key = bytes_str(key), .value = bytes_str(cheats(v, 2) ? "evil" : "x;")});
    }
    tree_add(&keys,
        (struct tree_entry){.key = BYTES_LITERAL("/web/up/x"), .value = BYTES_LITERAL("[::1]:80")});
    (void)tree_sort(&keys);
    for (size_t i = 0; i < keys.n; i++) {
        inputs_add(
            all, (struct input){keys.entries[i].key, keys.entries[i].value, .mod_revision = 1});
    }
    return all;
}

/* ---- the oracle ---- */

static bool has_key_of(const struct mirror *m, const struct version *version, const char *key)
{
    const struct tree_entry *wanted = tree_find(&version->keys, bytes_str(key));
    const struct mirror_entry *e = mirror_get_exact(m, bytes_str(key));

    return wanted == NULL || (e != NULL && bytes_eq(mirror_value(e), wanted->value));
}

static void check_render(struct visit *v, const struct service *s, const struct version *version)
{
    _cleanup_free_ char *list = xasprintf(SITE_HOST_VALUES "%s" SITE_HOST_LIST, v->offer.host);
    _cleanup_inputs_ struct inputs *stored = offer_values(v, version);
    _cleanup_(rendered_deinit) struct rendered r = {0};
    struct mirror *m = service_mirror(s, stored);

    if (service_render(s, (struct render_source){.m = m}, NULL, &r, NULL) == 0) {
        const char *file = strbuf_cstr(&r.files[0].contents);

        require(bytes_starts_with(bytes_str(file), bytes_str(version->files[v->host->name])),
            "values: the file has an unsigned value");
        require(strchr(file, ';') == NULL, "values: a live key ends a directive");
        require(strstr(file, "[::1]:80") != NULL, "progress: the file lacks a backend");
        n_renders++;
    } else {
        require(!has_key_of(m, version, list) || !has_key_of(m, version, "/web/pw"),
            "progress: a stray key stops the service");
    }
    (void)mirror_free(m);
}

static void check_values(struct visit *v, const struct version *version)
{
    _cleanup_(services_config_deinit) struct services_config c = {0};
    _cleanup_(host_site_deinit) struct host_site site = {.n = GROUPS};

    for (size_t i = 0; i < GROUPS; i++) {
        site.groups[i] = xstrdup(group_names[i]);
        site.bundles[i] = buf_copy(v->bundles[i]);
    }
    (void)host_site_load(&site, (struct config_sources){.host.name = v->offer.host}, &c, NULL);
    require(c.n == 1, "progress: the service cannot be loaded");
    check_render(v, c.services[0], version);
}

/* The deed that allows the offered bundles, or NULL. */
static const struct deed *find_consent(const struct visit *v, bool is_for_plan)
{
    for (size_t i = v->w->n_deeds; i-- > 0;) {
        const struct deed *d = &v->w->deeds[i];
        const bool has_bundles = bytes_eq(d->version->bundles[0], v->bundles[0]) &&
            bytes_eq(d->version->bundles[1], v->bundles[1]);
        const bool is_meant = is_of_team(v->host, d) &&
            d->statement.purpose == (is_for_plan ? STATEMENT_FOR_PLAN : STATEMENT_FOR_APPLY);

        if (v->is_shown[i] && has_bundles && is_meant) {
            return d;
        }
    }
    return NULL;
}

static void check_verdict(struct visit *v, const struct pin_verdict *verdict)
{
    const struct deed *consent = find_consent(v, verdict->is_for_plan);
    const struct deed *current = v->w->teams[v->host->cluster].current;
    const bool must_pass =
        v->is_honest && v->host->sees_history && current->statement.serial >= v->host->floor;

    n_results[verdict->result]++;
    if (pin_refuses(verdict->result)) {
        require(!must_pass, "progress: an honest team is locked out");
        return;
    }
    require(verdict->result == PIN_PASSED, "services: the host has lost its pin");
    require(!v->is_other_host, "services: the host takes the site of another host");
    require(consent != NULL, "services: no signer has agreed to these bundles");
    require(consent->statement.serial >= v->host->floor, "services: the host goes back");
    learn(v->host, consent);
    check_values(v, consent->version);
}

static void visit(struct world *w, struct host *h)
{
    struct host after = *h;
    struct visit v = {w, &after, .is_honest = world_pick(w, 6) == 0};
    _cleanup_strbuf_ struct strbuf saved = {0};
    struct pin_verdict verdict;

    v.offer.plan_time_ms = world_pick(w, 4) == 0 ? w->now_ms : 0;
    offer_history(&v);
    offer_site(&v);
    verdict = pin_judge(h->pin, &v.offer);
    if (v.may_unpin) {
        require(!v.is_honest || !h->sees_history || !pin_refuses(verdict.result),
            "progress: signing cannot begin again");
        join(w, h);
    } else {
        check_verdict(&v, &verdict);
        *h = v.offer.plan_time_ms == 0 ? after : *h;
        pin_format(&verdict.pin, &saved);
        h->pin = pin_parse(&w->memory, strbuf_bytes(&saved));
    }
    statements_deinit(&v.offer.history);
    statements_deinit(&v.offer.written);
    statements_deinit(&v.offer.proposed);
}

static void run_seed(struct world *w)
{
    struct host hosts[HOSTS];

    world_init(w, seed);
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct host){i % CLUSTERS, world_pick(w, NAMES), .sees_history = i < CLUSTERS};
        join(w, &hosts[i]);
    }
    for (unsigned i = 0; i < STEPS * OFFERS_PER_STEP; i++) {
        struct host *h = &hosts[world_pick(w, HOSTS)];

        if (i % OFFERS_PER_STEP == 0) {
            world_step(w);
        }
        if (world_pick(w, 20) == 0) {
            join(w, h);
        }
        visit(w, h);
    }
    world_deinit(w);
}

int main(int argc, char **argv)
{
    _cleanup_free_ struct world *w = xmalloc(sizeof(*w));
    const uint64_t n = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    const uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;

    for (seed = first; seed < first + n; seed++) {
        run_seed(w);
    }
    for (size_t i = PIN_PASSED; i < PIN_RESULTS; i++) {
        (void)printf("%s: %zu, ", pin_result_names[i], n_results[i]);
    }
    (void)printf("renders: %zu\n", n_renders);
    return n_renders > 0 ? 0 : 1;
}
