/* Gathers the facts for the plan: of the hosts, of their cluster, and of the network between them.
 * Each stage names all its obstacles at once. */
#include <netdb.h>
#include <poll.h>

#include "clock.h"
#include "commands.h"
#include "escape.h"
#include "installer.h"

enum { SILENCE_MS = 75 * 1000 /* the lease of a dead agent lasts a minute */, LOOK_MS = 2000 };

static bool has_no_problems(const struct install_plan *p)
{
    for (size_t i = 0; i < p->problems.n; i++) {
        (void)install_fail("%s", p->problems.items[i]);
    }
    return p->problems.n == 0;
}

static struct install_call *new_calls(struct installer *x)
{
    return arena_calloc(&x->memory, x->wish.n_hosts + 1, sizeof(struct install_call));
}

/* ---- hosts ---- */

static const char *last_password(const struct installer *x)
{
    const char *password = NULL;

    for (size_t i = 0; i < x->wish.n_hosts; i++) {
        password = x->remotes[i].password != NULL ? x->remotes[i].password : password;
    }
    return password;
}

/* Connects in turn, since ssh and sudo may prompt. The wish gets only the connected hosts. */
static bool connect_all(struct installer *x, struct texts targets)
{
    const size_t n_wanted = x->wish.n_hosts + targets.n;

    for (size_t i = 0; i < targets.n && !install_is_interrupted(); i++) {
        struct remote *r = &x->remotes[x->wish.n_hosts];
        _cleanup_err_ struct err e = {0};

        *r = (struct remote){.host = targets.items[i], .directory = x->directory};
        if (remote_open(r, last_password(x), &e) < 0) {
            (void)install_fail("%s", e.text);
            remote_close(r);
            continue;
        }
        x->wish.hosts[x->wish.n_hosts++].target = targets.items[i];
    }
    return x->wish.n_hosts == n_wanted;
}

static bool read_hosts(struct installer *x)
{
    struct install_call *calls = new_calls(x);

    for (size_t i = 0; i < x->wish.n_hosts; i++) {
        calls[i] =
            (struct install_call){.host = &x->wish.hosts[i], .words = WORDS(x, "host_facts")};
    }
    if (!install_call_all(x, calls, x->wish.n_hosts, "look at it")) {
        return false;
    }
    for (size_t i = 0; i < x->wish.n_hosts; i++) {
        struct install_host *h = &x->wish.hosts[i];

        *h = install_host_parse(&x->memory, h->target, calls[i].output);
        if (texts_have(h->network.own, x->remotes[i].address)) {
            h->network.named = x->remotes[i].address;
        }
        if (h->stopped[0] != '\0') {
            text_printf(stdout, "%s: the unit %s is stopped\n", h->target, h->stopped);
        }
    }
    x->plan = install_check_hosts(&x->memory, &x->wish);
    return has_no_problems(&x->plan);
}

/* ---- the cluster ---- */

static bool make_plan(struct installer *x)
{
    const uint64_t until_ms = clock_boot_ms() + SILENCE_MS;

    for (size_t i = 0; i < x->wish.n_hosts; i++) {
        install_host_review(&x->wish.hosts[i], &x->wish.cluster);
    }
    x->plan = install_plan_make(&x->memory, &x->wish);
    if (x->plan.doubted != NULL) {
        text_printf(stdout,
            "The cluster has a host %s already. Waiting a minute, to see whether it is gone.\n",
            x->plan.doubted);
    }
    while (x->plan.doubted != NULL && clock_boot_ms() < until_ms) {
        (void)poll(NULL, 0, LOOK_MS);
        if (!install_read_cluster(x, "read the cluster", &x->wish.cluster)) {
            return false;
        }
        x->plan = install_plan_make(&x->memory, &x->wish);
    }
    return has_no_problems(&x->plan);
}

/* A question of its own, so that a no still lets the other steps happen. */
static bool offer_members(struct installer *x)
{
    const struct install_offer offer = install_find_offer(&x->plan);
    _cleanup_free_ char *targets = install_join_texts(offer.targets);

    if (!offer.is_complete || !install_may_ask(x)) {
        return true;
    }
    text_printf(stderr,
        "With three members, the store survives the loss of one. Members get all secrets.\n"
        "Make these hosts members too: %s? [y/N] ",
        targets);
    if (!cmd_read_yes()) {
        return !install_is_interrupted();
    }
    x->wish.wants_three_members = true;
    x->wish.n_offered = offer.unlisted.n;
    return connect_all(x, offer.unlisted) && read_hosts(x) && make_plan(x);
}

static bool check_site(struct installer *x)
{
    const char *name = x->wish.name != NULL ? x->wish.name : x->wish.cluster.name;

    if (x->wish.site == NULL) {
        return true;
    }
    return install_call(
        x, NULL, "use --site", WORDS(x, "decree", "check", "--to", name, "--", x->wish.site));
}

/* ---- the network ---- */

static const char *outer_address(struct installer *x, const struct remote *r)
{
    char address[NI_MAXHOST] = "";
    struct addrinfo *found;

    if (getaddrinfo(
            r->settings.host_name, NULL, &(struct addrinfo){.ai_family = AF_INET}, &found) == 0) {
        (void)getnameinfo(
            found->ai_addr, found->ai_addrlen, address, sizeof(address), NULL, 0, NI_NUMERICHOST);
        freeaddrinfo(found);
    }
    return text_keep(&x->memory, address);
}

static bool take_probes(struct installer *x, struct install_call *calls, size_t n)
{
    const bool ok = install_call_all(x, calls, n, "test the network");

    for (size_t i = 0; i < n; i++) {
        install_probes_parse(
            &x->memory, calls[i].output, &x->wish.hosts[calls[i].host - x->wish.hosts].network);
    }
    return ok;
}

static bool tell_new_members(struct installer *x, const char *step)
{
    struct install_call *calls = new_calls(x);
    size_t n = 0;

    install_for_each (h, &x->plan) {
        if (install_makes_member(h) && h->host->role != INSTALL_JOINING) {
            calls[n++] = (struct install_call){.host = h->host, .words = WORDS(x, step)};
        }
    }
    return take_probes(x, calls, n);
}

static bool probe(struct installer *x)
{
    struct install_call *calls = new_calls(x);
    size_t n = 0;

    install_for_each (h, &x->plan) {
        const struct texts places = install_list_probes(&x->plan, h);

        calls[n] = (struct install_call){.host = h->host, .words = WORDS(x, "probe")};
        for (size_t i = 0; i < places.n; i++) {
            texts_add(&x->memory, &calls[n].words, places.items[i]);
        }
        n += places.n > 0;
    }
    return take_probes(x, calls, n);
}

static bool choose_addresses(struct installer *x)
{
    bool ok;

    for (size_t i = 0; i < x->wish.n_hosts; i++) {
        if (install_makes_member(&x->plan.hosts[i])) {
            x->wish.hosts[i].network.outer = outer_address(x, &x->remotes[i]);
        }
    }
    ok = tell_new_members(x, "listen") && probe(x);
    install_forget_interrupt();
    if (!tell_new_members(x, "stop_listening") || !ok) {
        return false;
    }
    install_choose_addresses(&x->plan);
    return has_no_problems(&x->plan);
}

static bool plan_all(struct installer *x)
{
    if (!install_find_cluster(x) || !check_site(x)) {
        return false;
    }
    return make_plan(x) && offer_members(x) && choose_addresses(x);
}

bool install_survey(struct installer *x, struct texts targets)
{
    const size_t room = targets.n + INSTALL_MEMBERS_WANTED; /* for the offered hosts */
    bool has_all;

    x->remotes = arena_calloc(&x->memory, room, sizeof(*x->remotes));
    x->wish.hosts = arena_calloc(&x->memory, room, sizeof(*x->wish.hosts));
    has_all = connect_all(x, targets);
    if (!read_hosts(x) || !has_all) {
        return false;
    }
    if (x->to == NULL && install_lacks_store(&x->wish)) {
        x->plan = install_plan_store(&x->memory, &x->wish);
        return true;
    }
    return plan_all(x);
}

bool install_survey_again(struct installer *x)
{
    return read_hosts(x) && plan_all(x);
}
