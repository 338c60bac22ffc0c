/* Checks the hosts, finds the rebuilt hosts, chooses roles and groups, and orders the steps.
 *
 * Hosts become members until there are three. A mere upgrade makes no agent a member, and two
 * members are worse than one. A new host with a name that the cluster knows was rebuilt: it takes
 * the place of its predecessor, with the same groups. */
#include "install_plan.h"

#include <stdarg.h>

#include "alloc.h"

#define DEFAULT_GROUP "web"

enum { MEMBERS_WANTED = 3, MINORS_IN_MAJOR = 1000 };

void install_add_problem(struct install_plan *p, const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&text, format, ap);
    va_end(ap);
    texts_add(p->memory, &p->problems, strbuf_cstr(&text));
}

static bool has_joined(const struct install_host *h)
{
    return h->role == INSTALL_AGENT || h->role == INSTALL_MEMBER;
}

bool install_makes_member(const struct host_plan *h)
{
    return h->needs[STEP_FOUND] || h->needs[STEP_JOIN_MEMBER];
}

const struct install_host *install_choose_seed(const struct install_wish *w)
{
    const struct install_host *seed = NULL;

    for (size_t i = 0; i < w->n_hosts; i++) {
        const bool needs_another = seed == NULL || strcmp(seed->stopped, "decreed") == 0;

        if (w->hosts[i].role == INSTALL_MEMBER && needs_another) {
            seed = &w->hosts[i];
        }
    }
    return seed;
}

/* ---- programs ---- */

/* Grows by 1 with each release. */
static long release_number(const char *release)
{
    char *rest;
    const long major = (uint16_t)strtol(release, &rest, 10);

    return major * MINORS_IN_MAJOR + (rest[0] == '.' ? (uint16_t)strtol(rest + 1, NULL, 10) : 0);
}

static void check_other_release(struct install_plan *p, const struct install_host *h)
{
    const char *release = p->wish->release;

    if (h->is_packaged) {
        install_add_problem(p,
            "%s has Decree from a package. Upgrade that package to decree %s, or purge it",
            h->target, release);
    } else if (strverscmp(h->release, release) > 0) {
        install_add_problem(p, "%s has the newer decree %s. Use the tarball of that release",
            h->target, h->release);
    } else if (h->release[0] != '\0' && release_number(release) - release_number(h->release) > 1) {
        install_add_problem(p,
            "%s has decree %s, and an upgrade must not skip a release. Install the next release "
            "there first",
            h->target, h->release);
    }
}

static const struct install_build *build_for(const struct install_wish *w, const char *machine)
{
    for (size_t i = 0; i < w->n_builds; i++) {
        if (strcmp(w->builds[i].machine, machine) == 0) {
            return &w->builds[i];
        }
    }
    return NULL;
}

static bool is_up_to_date(const struct install_wish *w, const struct install_host *h)
{
    const struct install_build *build = build_for(w, h->machine);

    if (strcmp(h->release, w->release) != 0 || h->is_unfinished) {
        return false;
    }
    return h->is_packaged || build == NULL || strcmp(h->build, build->digest) == 0;
}

static void choose_build(struct install_plan *p, struct host_plan *h)
{
    const struct install_host *host = h->host;

    if (is_up_to_date(p->wish, host)) {
        return;
    }
    if (strcmp(host->release, p->wish->release) != 0) {
        check_other_release(p, host);
    }
    h->build = build_for(p->wish, host->machine);
    if (h->build == NULL) {
        install_add_problem(p,
            "%s is %s, and there is no tarball for that machine here. Name one with --tarball FILE",
            host->target, host->machine);
    }
    h->needs[STEP_UPGRADE_MEMBER] = host->role == INSTALL_MEMBER;
    h->needs[STEP_UPGRADE_AGENT] = host->role == INSTALL_AGENT;
    h->needs[STEP_INSTALL] = !has_joined(host);
}

/* ---- checks ---- */

static void check_host(struct install_plan *p, const struct install_host *h)
{
    if (!h->has_systemd) {
        install_add_problem(
            p, "%s does not run systemd. Install and start Decree there by hand", h->target);
    }
    for (const struct install_host *earlier = p->wish->hosts; earlier < h; earlier++) {
        if (strcmp(earlier->name, h->name) == 0) {
            install_add_problem(p,
                "%s and %s are both called %s. Rename one with hostnamectl or in its decree.conf, "
                "or list it once",
                h->target, earlier->target, h->name);
            break;
        }
    }
    if (has_joined(h) && h->cluster_id[0] == '\0' && !h->is_unfinished) {
        install_add_problem(p,
            "%s belongs to a cluster that does not answer there; see decree status on the host. "
            "After a restore or its removal, join it with decree token create",
            h->target);
    }
}

struct install_plan install_check_hosts(struct arena *a, const struct install_wish *w)
{
    struct install_plan p = {a, w, .hosts = arena_calloc(a, w->n_hosts + 1, sizeof(*p.hosts))};
    const struct install_host *joined = NULL;

    for (size_t i = 0; i < w->n_hosts; i++) {
        const struct install_host *h = p.hosts[i].host = &w->hosts[i];

        choose_build(&p, &p.hosts[i]);
        check_host(&p, h);
        if (h->cluster_id[0] == '\0') {
            continue;
        }
        joined = joined != NULL ? joined : h;
        if (strcmp(h->cluster_id, joined->cluster_id) != 0) {
            install_add_problem(&p,
                "%s and %s belong to different clusters, and no store with data is replaced. Leave "
                "one of them out",
                h->target, joined->target);
        }
    }
    return p;
}

static bool has_cluster(const struct install_wish *w)
{
    return w->cluster.id[0] != '\0' || install_choose_seed(w) != NULL;
}

static void check_cluster(struct install_plan *p)
{
    const struct install_wish *w = p->wish;

    for (const struct install_host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (h->role != INSTALL_NEW && !has_cluster(w)) {
            install_add_problem(p,
                "%s belongs to a cluster. List one of its members too, or add --to CLUSTER",
                h->target);
        } else if (h->cluster_id[0] != '\0' && strcmp(h->cluster_id, w->cluster.id) != 0) {
            install_add_problem(p,
                "%s belongs to another cluster than your login. Correct --to, or leave the host "
                "out",
                h->target);
        }
    }
    if (w->name != NULL && w->cluster.name[0] != '\0' && strcmp(w->name, w->cluster.name) != 0) {
        install_add_problem(p, "these hosts belong to the cluster %s, not %s. Correct --name",
            w->cluster.name, w->name);
    }
}

/* ---- rebuilt hosts ---- */

static bool has_address_of(const struct install_host *h, const struct install_member *member)
{
    _cleanup_free_ char *address = xstrndup(member->peer, strcspn(member->peer, "/"));

    return texts_have(h->network.own, address);
}

static void find_predecessor(struct install_plan *p, struct host_plan *h)
{
    const struct install_host *host = h->host;
    const struct install_member *member = install_find_member(&p->wish->cluster, host->name);
    const struct known_host *known = install_find_known(&p->wish->cluster, host->name);
    const bool has_its_address = member != NULL && has_address_of(host, member);
    const bool runs_agent = known != NULL && known->is_alive && !has_its_address;
    const bool runs_store = member != NULL && member->answers;

    if (host->role != INSTALL_NEW) {
        return;
    }
    if (runs_agent && !runs_store) {
        p->doubted = host->name;
    }
    if (runs_agent || runs_store) {
        install_add_problem(p,
            "%s is called %s, like a running host of the cluster. Rename it with hostnamectl, or "
            "stop the other host to replace it",
            host->target, host->name);
    }
    h->needs[STEP_REMOVE_MEMBER] = member != NULL;
    h->needs[STEP_JOIN_MEMBER] = member != NULL && member->is_voter;
    h->needs[STEP_FREE_NAME] = known != NULL && !h->needs[STEP_JOIN_MEMBER];
}

/* ---- roles and groups ---- */

/* With the joining members. A cluster in an unfinished upgrade may not answer. */
static size_t count_members(const struct install_plan *p)
{
    const struct install_cluster *c = &p->wish->cluster;
    size_t n = 0;

    for (size_t i = 0; i < c->n_members; i++) {
        n += c->members[i].is_voter;
    }
    install_for_each (h, p) {
        n += h->host->role == INSTALL_JOINING;
        n += h->host->role == INSTALL_MEMBER && c->n_members == 0;
    }
    return n;
}

static bool is_candidate(const struct host_plan *h)
{
    return h->host->role != INSTALL_MEMBER && !install_makes_member(h);
}

static size_t count_missing_members(const struct install_plan *p)
{
    const size_t n_members = count_members(p);
    size_t n_candidates = 0;
    bool grows = n_members == 2;

    install_for_each (h, p) {
        n_candidates += is_candidate(h);
        grows = grows || !has_joined(h->host);
    }
    if (grows && n_members < MEMBERS_WANTED && n_members + n_candidates >= MEMBERS_WANTED) {
        return MEMBERS_WANTED - n_members;
    }
    return n_members == 0 ? 1 : 0;
}

static void choose_roles(struct install_plan *p)
{
    size_t n_missing = count_missing_members(p);
    bool needs_founder = !has_cluster(p->wish);

    install_for_each (h, p) {
        if (is_candidate(h) && n_missing > 0) {
            h->needs[needs_founder ? STEP_FOUND : STEP_JOIN_MEMBER] = true;
            needs_founder = false;
            n_missing--;
        }
        h->needs[STEP_JOIN_AGENT] = is_candidate(h) && h->host->role == INSTALL_NEW;
        if (install_makes_member(h) && h->host->has_taken_port) {
            install_add_problem(p,
                "%s: another program has port 2379 or 2380. Stop it, or list the host after the "
                "first three",
                h->host->target);
        }
    }
}

/* Only --group gives a group to a known host: it may take no services on purpose.
 */
static void choose_groups(struct install_plan *p, struct host_plan *h)
{
    const struct install_wish *w = p->wish;
    const struct known_host *known = install_find_known(&w->cluster, h->host->name);
    const bool is_new = !has_joined(h->host);

    if (known != NULL && known->groups.n > 0) {
        h->keeps_groups = true;
        h->groups = known->groups;
    } else if (w->group != NULL || (is_new && known == NULL)) {
        texts_add(p->memory, &h->groups, w->group != NULL ? w->group : DEFAULT_GROUP);
        h->needs[STEP_ADD_TO_GROUP] = !is_new && w->cluster.id[0] != '\0';
    }
    h->needs[STEP_AWAIT_REPORT] = (is_new && h->groups.n > 0) || h->needs[STEP_ADD_TO_GROUP];
}

/* ---- the order ---- */

static void add_steps(struct install_plan *p, enum install_action action)
{
    install_for_each (h, p) {
        if (h->needs[action]) {
            p->steps[p->n_steps++] = (struct install_step){action, h};
        }
    }
}

static void add_step_if(struct install_plan *p, bool is_needed, enum install_action action)
{
    if (is_needed) {
        p->steps[p->n_steps++] = (struct install_step){.action = action};
    }
}

static void add_upgrades_if(struct install_plan *p, bool is_due)
{
    if (is_due) {
        add_steps(p, STEP_UPGRADE_MEMBER);
        add_steps(p, STEP_UPGRADE_AGENT);
    }
}

/* An upgrade needs a healthy cluster, and so follows a replacement. With --site, the user's login
 * makes the tokens. The last login learns the addresses of all members. */
static void order_steps(struct install_plan *p)
{
    const struct install_wish *w = p->wish;
    bool replaces = false;

    install_for_each (h, p) {
        replaces = replaces || h->needs[STEP_REMOVE_MEMBER] || h->needs[STEP_FREE_NAME];
    }
    p->steps = arena_calloc(p->memory, (w->n_hosts + 1) * INSTALL_ACTIONS, sizeof(*p->steps));
    add_upgrades_if(p, !replaces);
    add_steps(p, STEP_INSTALL);
    add_steps(p, STEP_FOUND);
    add_step_if(p, w->name != NULL && w->cluster.name[0] == '\0', STEP_NAME);
    add_step_if(p, !w->has_login && w->site != NULL, STEP_LOG_IN);
    for (enum install_action action = STEP_REMOVE_MEMBER; action <= STEP_AWAIT_REPORT; action++) {
        add_steps(p, action);
    }
    add_upgrades_if(p, replaces);
    add_step_if(p, !w->has_login, STEP_LOG_IN);
    add_step_if(p, w->needs_link, STEP_LINK);
    add_step_if(p, w->cluster.tokens.n > 0, STEP_REVOKE_TOKENS);
}

struct install_plan install_plan_make(struct arena *a, const struct install_wish *w)
{
    struct install_plan p = install_check_hosts(a, w);

    check_cluster(&p);
    install_for_each (h, &p) {
        h->needs[STEP_JOIN_MEMBER] = h->host->role == INSTALL_JOINING;
        find_predecessor(&p, h);
        choose_groups(&p, h);
    }
    choose_roles(&p);
    order_steps(&p);
    return p;
}
