/* The decisions of install-hosts. Host N is called webN, and has the default route's address
 * 10.0.0.N. */
#include "unit.h"

#include "alloc.h"
#include "install_join.h"
#include "install_plan.h"
#include "shell_word.h"

#define JOINED "release=0.6.0\nbuild=new\nmembers={\"header\":{\"cluster_id\":\"7\"}}\n"
#define MEMBER "role=member\n" JOINED
#define AGENT "role=agent\n" JOINED
#define NEW ""
#define UNINSTALLED "uninstalled=yes\n"
#define BEGIN(...) begin((const char *const[]){__VA_ARGS__, NULL})

enum { HOSTS_MAX = 5 };

static struct arena memory;
static struct install_host hosts[HOSTS_MAX];
static struct install_member members[HOSTS_MAX];
static struct known_host known[HOSTS_MAX];
static struct install_wish wish;
static struct install_plan plan;

static const char *keep(char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    return text_keep(&memory, text);
}

/* The cluster knows this host, in the group db. */
static struct known_host *register_host(size_t number, bool is_member)
{
    struct known_host *host = &known[wish.cluster.n_hosts++];

    wish.cluster.id = "7/";
    *host = (struct known_host){.name = keep(xasprintf("web%zu", number))};
    texts_add(&memory, &host->groups, "db");
    if (is_member) {
        members[wish.cluster.n_members++] =
            (struct install_member){host->name, keep(xasprintf("10.0.0.%zu/2379", number)),
                keep(xasprintf("10.0.0.%zu/2380", number)), .is_voter = true};
    }
    return host;
}

static void begin(const char *const *facts)
{
    arena_deinit(&memory);
    memory = (struct arena){0};
    wish = (struct install_wish){.release = "0.6.0",
        .user = "ann",
        .builds = {{"x86_64", "new", "/", ""}},
        .n_builds = 1,
        .hosts = hosts,
        .has_login = true,
        .cluster = {"", "", .members = members, .hosts = known}};
    for (size_t n = 1; facts[n - 1] != NULL; n++) {
        const char *text = keep(xasprintf("%s\nname=web%zu\nmachine=x86_64\nsystemd=yes\nrole="
                                          "new\nrouted=10.0.0.%zu\naddresses=10.0.0.%zu\n",
            facts[n - 1], n, n, n));
        struct install_host *h = &hosts[wish.n_hosts++];

        *h = install_host_parse(&memory, keep(xasprintf("web%zu", n)), bytes_str(text));
        if (h->cluster_id[0] != '\0') {
            (void)register_host(n, h->role == INSTALL_MEMBER);
        }
    }
}

/* Each step, with the numbers of its hosts. */
static const char *steps(void)
{
    static const char *const names[INSTALL_ACTIONS] = {"upgrade", "upgrade-agent", "aside",
        "install", "return", "found", "name", "remove", "free", "member", "agent", "group", "await",
        "login", "link", "revoke"};
    struct strbuf text = {0};

    for (size_t i = 0; i < wish.n_hosts; i++) {
        install_host_review(&hosts[i], &wish.cluster);
    }
    plan = (install_lacks_store(&wish) ? install_plan_store : install_plan_make)(&memory, &wish);
    for (const struct install_step *s = plan.steps; s < plan.steps + plan.n_steps; s++) {
        if (s == plan.steps || s->action != s[-1].action) {
            strbuf_printf(&text, "%s%s", text.len > 0 ? ", " : "", names[s->action]);
        }
        if (s->host != NULL) {
            strbuf_printf(&text, " %td", s->host - plan.hosts + 1);
        }
    }
    return keep(strbuf_take_cstr(&text));
}

static void expect_steps(const char *expected)
{
    assert_string_equal(steps(), expected);
    assert_int_equal(plan.problems.n, 0);
}

static void expect_problem(const char *words)
{
    (void)steps();
    assert_non_null(strstr(keep(install_join_texts(plan.problems)), words));
}

/* A firewall rejects each place that contains `closed`. Returns the plan, and then its problems. */
static const char *after_probes(const char *closed)
{
    struct strbuf text = {0};

    (void)steps();
    for (size_t h = 0; h < wish.n_hosts; h++) {
        const struct texts places = install_list_probes(&plan, &plan.hosts[h]);
        struct install_network *n = &hosts[h].network;

        n->listens = true;
        n->open = n->refused = (struct texts){0};
        for (size_t i = 0; i < places.n; i++) {
            texts_add(&memory, strstr(places.items[i], closed) != NULL ? &n->refused : &n->open,
                places.items[i]);
        }
    }
    install_choose_addresses(&plan);
    install_plan_describe(&plan, &text);
    strbuf_append_str(&text, keep(install_join_texts(plan.problems)));
    return keep(strbuf_take_cstr(&text));
}

TEST(install_plan, a_cluster_has_one_member_or_three)
{
    BEGIN(NEW, NEW);
    expect_steps("install 1 2, found 1, agent 2, await 1 2");
    BEGIN(NEW, NEW, NEW, NEW);
    expect_steps("install 1 2 3 4, found 1, member 2 3, agent 4, await 1 2 3 4");
    BEGIN(MEMBER, AGENT, NEW);
    expect_steps("install 3, member 2 3, await 3");
    BEGIN(MEMBER, AGENT, AGENT);
    expect_steps("");
}

static const char *last_lines(void)
{
    struct strbuf text = {0};

    (void)steps();
    install_describe_seats(&plan, &text);
    return keep(strbuf_take_cstr(&text));
}

TEST(install_plan, only_an_accepted_offer_promotes_the_agents_of_earlier_runs)
{
    BEGIN(MEMBER, AGENT, AGENT, AGENT);
    wish.network = "10.0.0.0/8";
    assert_non_null(strstr(last_lines(), "only one member"));
    assert_non_null(strstr(last_lines(), "install-hosts --network 10.0.0.0/8 web1 web2 web3\n"));
    assert_true(install_find_offer(&plan).is_complete);
    wish.wants_three_members = true;
    expect_steps("member 2 3");
    assert_string_equal(last_lines(), "");
    BEGIN(NEW);
    assert_non_null(strstr(last_lines(), "more hosts:\n  decree install-hosts web1 HOST HOST\n"));
}

TEST(install_plan, an_unlisted_agent_is_offered_only_under_the_name_that_the_user_gave)
{
    BEGIN(MEMBER, NEW);
    (void)register_host(3, false);
    register_host(4, false)->is_alive = true;
    register_host(5, false)->is_alive = true;
    assert_non_null(strstr(last_lines(), "install-hosts web1 web2 web4\n"));
    assert_false(install_find_offer(&plan).is_complete);
    wish.ssh_names = bytes_str("web3=dead\nweb5=ann@five\n");
    expect_steps("install 2, agent 2, await 2");
    assert_true(install_find_offer(&plan).is_complete);
    assert_string_equal(keep(install_join_texts(install_find_offer(&plan).unlisted)), "ann@five");
}

TEST(install_plan, an_offered_host_must_be_an_agent_and_gets_no_group)
{
    BEGIN(MEMBER, NEW, AGENT);
    known[1].groups.n = 0;
    wish.group = "web";
    wish.n_offered = 1;
    expect_steps("install 2, member 2 3, await 2");
    BEGIN(MEMBER, AGENT, NEW);
    wish.n_offered = 1;
    expect_problem("no longer leads to an agent");
}

TEST(install_plan, an_uninstalled_host_returns_with_its_data_or_as_a_new_host)
{
    BEGIN("build=old\n" MEMBER, MEMBER, UNINSTALLED "role=member", UNINSTALLED "role=agent",
        UNINSTALLED "role=agent");
    (void)register_host(3, true);
    (void)register_host(4, false);
    expect_steps("aside 5, install 3 4 5, return 3 4, agent 5, await 5, upgrade 1");
    BEGIN(MEMBER, MEMBER, UNINSTALLED "expelled=yes\nrole=member");
    expect_steps("aside 3, install 3, member 3, await 3");
    BEGIN(MEMBER, UNINSTALLED "role=member");
    expect_problem("is not a member of this cluster");
}

/* The cluster has had two CAs. */
static void begin_with_kept_ca(const char *role, const char *checksum)
{
    _cleanup_free_ char *facts = xasprintf(UNINSTALLED "role=%s\nkept_ca=%s ", role, checksum);

    BEGIN(MEMBER, facts);
    wish.cluster.cas = install_cluster_parse(&memory, BYTES_LITERAL("cas=2-9 1-9 ")).cas;
}

TEST(install_plan, an_uninstalled_host_of_another_cluster_is_refused)
{
    begin_with_kept_ca("agent", "3-9");
    expect_problem("mv -T /var/lib/decree-agent/credentials ");
    begin_with_kept_ca("agent", "3-9");
    (void)register_host(2, false);
    expect_problem("web2 has the data of another cluster");
    begin_with_kept_ca("member", "3-9");
    (void)register_host(2, true);
    expect_problem("mv -T /var/lib/decree ");
    begin_with_kept_ca("agent", "1-9");
    (void)register_host(2, false);
    expect_steps("install 2, return 2");
}

TEST(install_plan, an_uninstalled_store_starts_before_all_else)
{
    BEGIN(NEW, UNINSTALLED "role=member", "role=agent\nrelease=0.6.0\nbuild=new");
    expect_steps("install 2, return 2");
    assert_true(plan.is_first_half);
}

TEST(install_plan, a_killed_run_is_finished)
{
    BEGIN(MEMBER, "role=joining\nrelease=0.6.0\nbuild=new",
        "release=0.6.0\nbuild=new\nunfinished=yes");
    wish.has_login = false;
    texts_add(&memory, &wish.cluster.tokens, "id");
    expect_steps("install 3, member 2 3, await 2 3, login, revoke");
}

TEST(install_plan, another_build_is_an_upgrade_unless_a_package_has_brought_it)
{
    BEGIN("build=old\n" MEMBER, "release=0.5.0\n" AGENT, "build=\npackaged=yes\n" AGENT);
    expect_steps("upgrade 1, upgrade-agent 2");
}

TEST(install_plan, a_rebuilt_host_keeps_its_role_and_groups_and_precedes_upgrades)
{
    BEGIN(NEW, "build=old\n" MEMBER, MEMBER, NEW);
    wish.group = "web";
    (void)register_host(1, false);
    register_host(4, true)->is_alive = true;
    expect_steps("install 1 4, remove 4, free 1, member 4, agent 1, await 1 4, upgrade 2");
    assert_string_equal(plan.hosts[0].groups.items[0], "db");
    assert_string_equal(plan.hosts[3].groups.items[0], "db");
}

TEST(install_plan, a_running_host_is_not_replaced)
{
    BEGIN(MEMBER, NEW);
    register_host(2, false)->is_alive = true;
    expect_problem("like a running host");
    BEGIN(MEMBER, NEW);
    (void)register_host(2, true);
    members[1].answers = true;
    expect_problem("like a running host");
}

TEST(install_plan, each_obstacle_is_named)
{
    static const char *const cases[][2] = {{"machine=aarch64", "--tarball"},
        {"systemd=no", "does not run systemd"}, {"name=web1", "both called"},
        {"release=0.7.0", "the newer"}, {"release=0.4.0", "must not skip"},
        {"release=0.5.0\npackaged=yes", "from a package"}, {"role=agent", "does not answer"},
        {"taken=2380", "another program has port 2380"},
        {"ca=other\n" MEMBER, "different clusters"},
        {"members={\"header\":{\"cluster_id\":\"8\"}}\n" MEMBER, "different clusters"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        BEGIN(MEMBER, cases[i][0], NEW);
        expect_problem(cases[i][1]);
    }
}

TEST(install_plan, each_machine_gets_its_tarball)
{
    BEGIN(NEW, "machine=aarch64");
    wish.builds[wish.n_builds++] = (struct install_build){"aarch64", "arm", "/arm", ""};
    expect_steps("install 1 2, found 1, agent 2, await 1 2");
    assert_string_equal(plan.hosts[0].build->directory, "/");
    assert_string_equal(plan.hosts[1].build->directory, "/arm");
}

TEST(install_plan, members_meet_at_the_first_address_that_works)
{
    BEGIN("addresses=fd00::1 192.168.0.1 10.0.0.1 10.1.0.1", NEW);
    hosts[0].network.named = "10.1.0.1";
    assert_non_null(strstr(after_probes("nothing"), "store: web1 (10.1.0.1)"));
    assert_string_equal(install_listen_address(&plan, plan.hosts), "0.0.0.0");
    assert_non_null(strstr(after_probes("10.1."), "store: web1 (10.0.0.1)"));
    assert_null(install_listen_address(&plan, plan.hosts));
    assert_non_null(strstr(after_probes("10."), "store: web1 (192.168.0.1)"));
    assert_non_null(strstr(after_probes("."), "store: web1 (fd00::1)"));
    assert_non_null(
        strstr(after_probes("/2379"), "web2 cannot reach port 2379 of web1 (10.1.0.1)"));
}

TEST(install_plan, an_address_of_several_hosts_is_skipped)
{
    BEGIN("routed=10.0.2.15\naddresses=10.0.2.15 192.168.56.1",
        "routed=10.0.2.15\naddresses=10.0.2.15");
    assert_non_null(strstr(after_probes("nothing"), "store: web1 (192.168.56.1)"));
}

TEST(install_plan, a_public_address_gets_a_warning_unless_a_network_excludes_it)
{
    BEGIN("addresses=10.0.0.1 203.0.113.1 172.31.255.1");
    assert_non_null(strstr(after_probes("nothing"), "public address: web1 (203.0.113.1)"));
    wish.network = "172.16.0.0/12";
    assert_null(strstr(after_probes("nothing"), "warning"));
    assert_string_equal(install_listen_address(&plan, plan.hosts), "172.31.255.1");
    wish.network = "172.16.0.0/13";
    assert_non_null(strstr(after_probes("nothing"), "no address of its own in 172.16.0.0/13"));
    assert_false(network_is_valid("10.0.0.0") || network_is_valid("10.0.0.0/33") ||
        network_is_valid("web/8"));
}

TEST(install_plan, the_public_side_of_a_nat_gets_a_warning)
{
    BEGIN(NEW);
    hosts[0].network.outer = "203.0.113.1";
    assert_non_null(strstr(after_probes("nothing"), "public address: web1 (203.0.113.1)"));
}

TEST(install_plan, only_a_single_host_stays_on_loopback)
{
    BEGIN(NEW);
    wish.network = "127.0.0.0/8";
    assert_non_null(strstr(after_probes("nothing"), "listen only at: web1 (127.0.0.1)"));
    BEGIN(NEW, NEW);
    wish.network = "127.0.0.0/8";
    assert_non_null(strstr(after_probes("nothing"), "cannot stay on loopback"));
    BEGIN(MEMBER, NEW);
    members[0].client = "127.0.0.1/2379";
    assert_non_null(strstr(after_probes("nothing"), "web1 listens only on loopback"));
}

TEST(install_plan, a_member_is_probed_at_its_own_ports)
{
    BEGIN("client_port=12379\npeer_port=12380", NEW, NEW);
    assert_non_null(strstr(after_probes("/12380"), "web2 cannot reach port 12380 of web1"));
    assert_null(strstr(after_probes("10.0.0.1/23"), "cannot reach"));
}

TEST(install_plan, the_plan_shows_own_names_and_newer_builds)
{
    BEGIN("build=old\ndate=2027-02-01\n" MEMBER, "name=ip-10-0-1-12");
    wish.builds[0].date = "2027-01-31";
    assert_non_null(strstr(after_probes("nothing"), "group add: web2 (ip-10-0-1-12)\n"));
    assert_non_null(strstr(after_probes("nothing"), "warning: web1 has a build of 2027-02-01"));
}

TEST(install_plan, an_upgrade_changes_no_address)
{
    BEGIN("build=old\n" MEMBER);
    wish.network = "192.168.0.0/16";
    assert_string_equal(after_probes("."),
        "  upgrade these members to this build of decree 0.6.0, one at a time: web1\n");
}

TEST(install_plan, the_plan_shows_the_hook_for_new_members)
{
    BEGIN(MEMBER, NEW, NEW);
    wish.cluster.hooks = install_cluster_parse(
        &memory, bytes_str("statuses=[{\"options\":{\"backup-hook\":\"upload -q\"}}]"))
                             .hooks;
    assert_non_null(strstr(after_probes("."), "`upload -q` after each backup: web2 web3\n"));
}

TEST(install_plan, a_join_gets_only_known_flags)
{
    static const char *const wrong[] = {"", "decreed", "touch x; decreed --join T",
        "decreed ; touch x --join T", "decreed --conf-dir /tmp --join T",
        "decreed --log-level 'a\nb' --join T", "decreed --backup-hook 'a --join T",
        "decreed --backup-hook a --backup-hook b --join T"};
    struct join_flags flags;

    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_false(join_flags_parse(&memory, wrong[i], &flags));
    }
}

TEST(install_plan, each_quoted_hook_comes_back)
{
    static const char signs[] = "a '\\\"$=-";

    for (unsigned n = 0; n < 8 * 8 * 8 * 8; n++) {
        const char hook[] = {
            signs[n % 8], signs[n / 8 % 8], signs[n / 64 % 8], signs[n / 512], '\0'};
        const char *command =
            keep(xasprintf("decreed --services-from-store --backup-hook%c%s --join T",
                hook[0] == '-' ? '=' : ' ', keep(shell_word(hook))));
        struct join_flags flags;

        assert_true(join_flags_parse(&memory, command, &flags));
        assert_string_equal(flags.hook, hook);
        assert_int_equal(flags.words.n, 2);
    }
}

TEST_MAIN(UNIT(install_plan, the_plan_shows_the_hook_for_new_members),
    UNIT(install_plan, a_join_gets_only_known_flags),
    UNIT(install_plan, each_quoted_hook_comes_back),
    UNIT(install_plan, a_cluster_has_one_member_or_three),
    UNIT(install_plan, only_an_accepted_offer_promotes_the_agents_of_earlier_runs),
    UNIT(install_plan, an_unlisted_agent_is_offered_only_under_the_name_that_the_user_gave),
    UNIT(install_plan, an_offered_host_must_be_an_agent_and_gets_no_group),
    UNIT(install_plan, an_uninstalled_host_returns_with_its_data_or_as_a_new_host),
    UNIT(install_plan, an_uninstalled_host_of_another_cluster_is_refused),
    UNIT(install_plan, an_uninstalled_store_starts_before_all_else),
    UNIT(install_plan, only_a_single_host_stays_on_loopback),
    UNIT(install_plan, a_member_is_probed_at_its_own_ports),
    UNIT(install_plan, the_plan_shows_own_names_and_newer_builds),
    UNIT(install_plan, a_killed_run_is_finished),
    UNIT(install_plan, another_build_is_an_upgrade_unless_a_package_has_brought_it),
    UNIT(install_plan, a_rebuilt_host_keeps_its_role_and_groups_and_precedes_upgrades),
    UNIT(install_plan, a_running_host_is_not_replaced), UNIT(install_plan, each_obstacle_is_named),
    UNIT(install_plan, each_machine_gets_its_tarball),
    UNIT(install_plan, members_meet_at_the_first_address_that_works),
    UNIT(install_plan, an_address_of_several_hosts_is_skipped),
    UNIT(install_plan, a_public_address_gets_a_warning_unless_a_network_excludes_it),
    UNIT(install_plan, the_public_side_of_a_nat_gets_a_warning),
    UNIT(install_plan, an_upgrade_changes_no_address))
