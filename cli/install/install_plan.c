/* Checks the hosts, finds the rebuilt hosts, chooses groups, and orders the steps.
 *
 * A new host with a name that the cluster knows was rebuilt: it takes the place of its predecessor,
 * with the same groups. A host that has lost only its programs returns with its data. */
#include "install_plan.h"

#include <stdarg.h>

#include "alloc.h"

#define DEFAULT_GROUP "web"

enum { MINORS_IN_MAJOR = 1000 };

void install_add_problem(struct install_plan *p, const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&text, format, ap);
    va_end(ap);
    texts_add(p->memory, &p->problems, strbuf_cstr(&text));
}

bool install_is_offered(const struct install_plan *p, const struct host_plan *h)
{
    return h >= p->hosts + p->wish->n_hosts - p->wish->n_offered;
}

static bool is_returning_member(const struct install_host *h)
{
    return h->is_uninstalled && h->role == INSTALL_MEMBER && !h->is_expelled;
}

bool install_lacks_store(const struct install_wish *w)
{
    bool has_returning_member = false;

    for (const struct install_host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (h->cluster_id[0] != '\0') {
            return false;
        }
        has_returning_member = has_returning_member || is_returning_member(h);
    }
    return has_returning_member;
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
    if (host->is_uninstalled) {
        h->needs[STEP_SET_ASIDE] = host->role == INSTALL_NEW;
        h->needs[STEP_INSTALL] = true;
        h->needs[STEP_AWAIT_STORE] = install_has_joined(host);
        return;
    }
    h->needs[STEP_UPGRADE_MEMBER] = host->role == INSTALL_MEMBER;
    h->needs[STEP_UPGRADE_AGENT] = host->role == INSTALL_AGENT;
    h->needs[STEP_INSTALL] = !install_has_joined(host);
}

/* ---- checks ---- */

static bool should_answer(const struct install_wish *w, const struct install_host *h)
{
    if (h->is_unfinished || h->is_uninstalled) {
        return false;
    }
    return install_has_joined(h) && !install_lacks_store(w);
}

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
    if (h->cluster_id[0] == '\0' && should_answer(p->wish, h)) {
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
        if (install_is_offered(&p, &p.hosts[i]) && h->role != INSTALL_AGENT) {
            install_add_problem(&p,
                "ssh %s no longer leads to an agent. List the hosts that shall become members",
                h->target);
        }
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

static void check_cluster(struct install_plan *p)
{
    const struct install_wish *w = p->wish;

    for (const struct install_host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (h->role != INSTALL_NEW && !install_has_cluster(w)) {
            install_add_problem(p,
                "%s belongs to a cluster. List one of its members too, or add --to CLUSTER",
                h->target);
        } else if (h->cluster_id[0] != '\0' && strcmp(h->cluster_id, w->cluster.id) != 0) {
            install_add_problem(p,
                "%s belongs to another cluster than your login. Correct --to, or leave the host "
                "out",
                h->target);
        } else if (install_is_foreign(h, &w->cluster)) {
            const char *data =
                h->role == INSTALL_AGENT ? "/var/lib/decree-agent/credentials" : "/var/lib/decree";

            install_add_problem(p,
                "%s has the data of another cluster. Correct --to, or leave the host out. To give "
                "up this data, run there: sudo mv -T %s %s.old",
                h->target, data, data);
        } else if (is_returning_member(h) && install_find_member(&w->cluster, h->name) == NULL) {
            install_add_problem(p,
                "%s has the data of a store, but is not a member of this cluster. To give up this "
                "data, run there: sudo mv -T /var/lib/decree /var/lib/decree.old",
                h->target);
        }
    }
    if (w->name != NULL && w->cluster.name[0] != '\0' && strcmp(w->name, w->cluster.name) != 0) {
        install_add_problem(p, "these hosts belong to the cluster %s, not %s. Correct --name",
            w->cluster.name, w->name);
    }
}

static void check_ports(struct install_plan *p, const struct install_host *h)
{
    if (h->network.taken_port[0] == '\0') {
        return;
    }
    install_add_problem(p,
        "%s: another program has port %s, which a member needs. Stop it%s, or write other ports "
        "into /etc/decree/decree.conf there:\n"
        "    listen-client-urls = https://0.0.0.0:12379\n"
        "    listen-peer-urls = https://0.0.0.0:12380",
        h->target, h->network.taken_port,
        p->wish->n_hosts > INSTALL_MEMBERS_WANTED ? ", list the host last" : "");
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

/* ---- groups ---- */

/* Only --group gives a group to a known host: it may take no services on purpose. */
static void choose_groups(struct install_plan *p, struct host_plan *h)
{
    const struct install_wish *w = p->wish;
    const struct known_host *known = install_find_known(&w->cluster, h->host->name);
    const bool is_new = !install_has_joined(h->host);

    if (known != NULL && known->groups.n > 0) {
        h->keeps_groups = true;
        h->groups = known->groups;
    } else if (install_is_offered(p, h)) {
        return;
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
        replaces = replaces || h->needs[STEP_AWAIT_STORE];
    }
    p->steps = arena_calloc(p->memory, (w->n_hosts + 1) * INSTALL_ACTIONS, sizeof(*p->steps));
    add_upgrades_if(p, !replaces);
    for (enum install_action action = STEP_SET_ASIDE; action <= STEP_FOUND; action++) {
        add_steps(p, action);
    }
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

struct install_plan install_plan_store(struct arena *a, const struct install_wish *w)
{
    struct install_plan p = install_check_hosts(a, w);

    install_for_each (h, &p) {
        h->needs[STEP_INSTALL] = h->needs[STEP_AWAIT_STORE] = is_returning_member(h->host);
    }
    p.steps = arena_calloc(a, 2 * w->n_hosts, sizeof(*p.steps));
    add_steps(&p, STEP_INSTALL);
    add_steps(&p, STEP_AWAIT_STORE);
    p.is_first_half = true;
    return p;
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
    install_choose_roles(&p);
    install_for_each (h, &p) {
        if (install_makes_member(h)) {
            check_ports(&p, h->host);
        }
    }
    order_steps(&p);
    return p;
}
