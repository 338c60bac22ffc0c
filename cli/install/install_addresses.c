/* Gives each new member the first of its addresses that all listed hosts reach:
 *
 *     the named address, the default route's, its other addresses, its NAT's
 *
 * IPv6 comes after IPv4, since a later host may lack it. An address in decree.conf is the only
 * candidate, and --network allows only its addresses. A single host can stay on loopback. No
 * existing member changes its address. */
#include <arpa/inet.h>
#include <ctype.h>

#include "alloc.h"
#include "install_plan.h"

#define LOOPBACK "127.0.0.1"

struct network {
    int family;
    uint8_t bytes[sizeof(struct in6_addr)];
    unsigned long n_bits;
};

/* ---- networks ---- */

static bool is_ipv6(const char *address)
{
    return strchr(address, ':') != NULL;
}

static bool network_parse(const char *cidr, struct network *ret)
{
    const char *slash = strchr(cidr, '/');
    _cleanup_free_ char *address = xstrndup(cidr, strcspn(cidr, "/"));
    char *end;

    if (slash == NULL || !isdigit((unsigned char)slash[1])) {
        return false;
    }
    *ret = (struct network){
        is_ipv6(cidr) ? AF_INET6 : AF_INET, .n_bits = strtoul(slash + 1, &end, 10)};
    if (*end != '\0' || ret->n_bits > (is_ipv6(cidr) ? 128 : 32)) {
        return false;
    }
    return inet_pton(ret->family, address, ret->bytes) == 1;
}

bool network_is_valid(const char *cidr)
{
    return network_parse(cidr, &(struct network){0});
}

static bool network_has(const char *cidr, const char *address)
{
    uint8_t bytes[sizeof(struct in6_addr)] = {0};
    struct network n;

    if (!network_parse(cidr, &n) || inet_pton(n.family, address, bytes) != 1) {
        return false;
    }
    for (unsigned bit = 0; bit < n.n_bits; bit++) {
        if (((bytes[bit / 8] ^ n.bytes[bit / 8]) & (0x80U >> bit % 8)) != 0) {
            return false;
        }
    }
    return true;
}

/* RFC 1918, 6598 and 3927; of IPv6, only 2000::/3 is global. */
static bool is_public(const char *address)
{
    static const char *const private[] = {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16",
        "100.64.0.0/10", "169.254.0.0/16", "127.0.0.0/8"};

    for (size_t i = 0; i < ARRAY_SIZE(private); i++) {
        if (network_has(private[i], address)) {
            return false;
        }
    }
    return network_has("0.0.0.0/0", address) || network_has("2000::/3", address);
}

static bool is_loopback(const char *address)
{
    return network_has("127.0.0.0/8", address) || network_has("::1/128", address);
}

bool install_wants_loopback(const struct install_wish *w)
{
    return w->network != NULL && strncmp(w->network, "127.", strlen("127.")) == 0 &&
        network_has(w->network, LOOPBACK);
}

/* ---- candidates ---- */

/* As in Vagrant's layout, on Docker's bridge, or behind a single NAT. */
static bool is_shared(
    const struct install_plan *p, const struct host_plan *owner, const char *address)
{
    install_for_each (h, p) {
        const struct install_network *n = &h->host->network;

        if (h != owner && (texts_have(n->own, address) || strcmp(n->outer, address) == 0)) {
            return true;
        }
    }
    return false;
}

static bool is_allowed(const struct install_plan *p, const struct host_plan *h, const char *address)
{
    const struct install_network *n = &h->host->network;

    if (address[0] == '\0' || is_shared(p, h, address)) {
        return false;
    }
    if (p->wish->network != NULL) {
        return texts_have(n->own, address) && network_has(p->wish->network, address);
    }
    return !is_loopback(address);
}

static struct texts list_candidates(const struct install_plan *p, const struct host_plan *h)
{
    const struct install_network *n = &h->host->network;
    const bool prefers_ipv6 = is_ipv6(n->named) && strstr(h->host->target, n->named) != NULL;
    struct texts all = {0}, chosen = {0};

    if (n->configured[0] != '\0' && p->wish->network == NULL) {
        texts_add(p->memory, &chosen, n->configured);
        return chosen;
    }
    if (install_wants_loopback(p->wish) && p->wish->n_hosts == 1 && h->needs[STEP_FOUND]) {
        texts_add(p->memory, &chosen, LOOPBACK);
        return chosen;
    }
    texts_add(p->memory, &all, n->named);
    texts_add(p->memory, &all, n->routed);
    for (size_t i = 0; i < n->own.n; i++) {
        texts_add(p->memory, &all, n->own.items[i]);
    }
    texts_add(p->memory, &all, n->outer);
    for (size_t i = 0; i < 2 * all.n; i++) {
        const char *address = all.items[i % all.n];
        const bool is_due = i >= all.n || is_ipv6(address) == prefers_ipv6;

        if (is_due && !texts_have(chosen, address) && is_allowed(p, h, address)) {
            texts_add(p->memory, &chosen, address);
        }
    }
    return chosen;
}

/* ---- probes ---- */

/* A joining member has its address. */
static bool needs_address(const struct host_plan *h)
{
    return install_makes_member(h) && h->host->role != INSTALL_JOINING;
}

static bool is_peer(const struct host_plan *h)
{
    return install_makes_member(h) || h->host->role == INSTALL_MEMBER;
}

static void add_places(const struct install_plan *p, const struct host_plan *from,
    const struct host_plan *to, const char *address, struct texts *ret)
{
    _cleanup_free_ char *client = xasprintf("%s/%u", address, to->host->network.client_port);
    _cleanup_free_ char *peer = xasprintf("%s/%u", address, to->host->network.peer_port);

    texts_add(p->memory, ret, client);
    if (is_peer(from)) {
        texts_add(p->memory, ret, peer);
    }
}

/* An unlisted member may be down for good. */
static bool must_be_reached(const struct install_plan *p, const struct install_member *m)
{
    const struct known_host *known = install_find_known(&p->wish->cluster, m->name);

    install_for_each (h, p) {
        if (strcmp(h->host->name, m->name) == 0) {
            return h->host->role == INSTALL_MEMBER;
        }
    }
    return m->is_voter && known != NULL && known->is_alive;
}

static void add_member(const struct install_plan *p, const struct host_plan *from,
    const struct install_member *m, struct texts *ret)
{
    const bool joins = from->needs[STEP_JOIN_MEMBER] || from->needs[STEP_JOIN_AGENT];

    if (!joins || m->client[0] == '\0' || !must_be_reached(p, m)) {
        return;
    }
    texts_add(p->memory, ret, m->client);
    if (is_peer(from) && m->peer[0] != '\0') {
        texts_add(p->memory, ret, m->peer);
    }
}

struct texts install_list_probes(const struct install_plan *p, const struct host_plan *from)
{
    struct texts places = {0};

    install_for_each (h, p) {
        const struct texts candidates =
            needs_address(h) ? list_candidates(p, h) : (struct texts){0};

        for (size_t i = 0; i < candidates.n; i++) {
            add_places(p, from, h, candidates.items[i], &places);
        }
    }
    for (size_t i = 0; i < p->wish->cluster.n_members; i++) {
        add_member(p, from, &p->wish->cluster.members[i], &places);
    }
    return places;
}

/* ---- the choice ---- */

/* listens: a refused connection comes from a firewall. */
static void name_closed(struct install_plan *p, const struct install_host *from,
    struct texts places, const char *owner, bool listens)
{
    for (size_t i = 0; i < places.n; i++) {
        const char *place = places.items[i], *slash = strrchr(place, '/');

        if (texts_have(from->network.open, place) ||
            (!listens && texts_have(from->network.refused, place))) {
            continue;
        }
        install_add_problem(p,
            "%s cannot reach port %s of %s (%.*s). Open it for TCP in the firewall", from->target,
            slash + 1, owner, (int)(slash - place), place);
    }
}

static struct texts list_obstacles(
    const struct install_plan *p, const struct host_plan *h, const char *address)
{
    struct install_plan trial = {.memory = p->memory};

    install_for_each (from, p) {
        struct texts places = {0};

        add_places(p, from, h, address, &places);
        name_closed(&trial, from->host, places, h->host->target, h->host->network.listens);
    }
    return trial.problems;
}

/* If none works, the address with the fewest obstacles is probably intended. */
static void choose_address(struct install_plan *p, struct host_plan *h)
{
    const struct texts candidates = list_candidates(p, h);
    struct texts fewest = {0};

    for (size_t i = 0; i < candidates.n; i++) {
        const struct texts obstacles = list_obstacles(p, h, candidates.items[i]);

        if (h->address == NULL || obstacles.n < fewest.n) {
            h->address = candidates.items[i];
            fewest = obstacles;
        }
    }
    for (size_t i = 0; i < fewest.n; i++) {
        texts_add(p->memory, &p->problems, fewest.items[i]);
    }
    if (candidates.n == 0 && install_wants_loopback(p->wish)) {
        install_add_problem(p,
            "%s must be reached by other hosts, and so cannot stay on loopback. Choose another "
            "--network",
            h->host->target);
    } else if (candidates.n == 0) {
        install_add_problem(p,
            "%s has no address of its own in %s. Give it one, or choose another --network",
            h->host->target, p->wish->network != NULL ? p->wish->network : "any network");
    }
}

static void check_member(
    struct install_plan *p, const struct host_plan *from, const struct install_member *m)
{
    _cleanup_free_ char *address = xstrndup(m->client, strcspn(m->client, "/"));
    struct texts places = {0};

    add_member(p, from, m, &places);
    if (places.n > 0 && is_loopback(address)) {
        install_add_problem(p,
            "%s cannot join, since the member %s listens only on loopback. Remove the four "
            "options that end in -urls from its decree.conf, and restart decreed there",
            from->host->target, m->name);
        return;
    }
    if (places.n > 0 && texts_have(from->host->network.own, address)) {
        install_add_problem(p,
            "%s has the address %s, as the member %s does. Give that member another address, "
            "with advertise-client-urls and initial-advertise-peer-urls in its decree.conf",
            from->host->target, address, m->name);
    }
    name_closed(p, from->host, places, m->name, false);
}

void install_choose_addresses(struct install_plan *p)
{
    install_for_each (h, p) {
        if (needs_address(h)) {
            choose_address(p, h);
        }
        for (size_t i = 0; i < p->wish->cluster.n_members; i++) {
            check_member(p, h, &p->wish->cluster.members[i]);
        }
    }
}

/* Without options, a member follows its default route, also to a new address. */
const char *install_listen_address(const struct install_plan *p, const struct host_plan *h)
{
    const struct install_network *n = &h->host->network;

    if (h->address == NULL || p->wish->network != NULL) {
        return h->address;
    }
    if (n->configured[0] != '\0' || strcmp(h->address, n->routed) == 0) {
        return NULL;
    }
    return is_ipv6(h->address) ? "::" : "0.0.0.0";
}

const char *install_public_address(const struct install_plan *p, const struct host_plan *h)
{
    const struct install_network *n = &h->host->network;

    if (h->address == NULL || is_public(h->address)) {
        return h->address;
    }
    if (p->wish->network != NULL || n->configured[0] != '\0') {
        return NULL;
    }
    for (size_t i = 0; i < n->own.n; i++) {
        if (is_public(n->own.items[i]) && (is_ipv6(h->address) || !is_ipv6(n->own.items[i]))) {
            return n->own.items[i];
        }
    }
    return is_public(n->outer) ? n->outer : NULL;
}
