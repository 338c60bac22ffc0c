/* Takes any bytes as the answers of two hosts and their cluster. The plan gives no host two roles,
 * and founds no second cluster. */
#include "fuzz.h"

#include "install_join.h"
#include "install_plan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_arena_ struct arena memory = {0};
    _cleanup_strbuf_ struct strbuf text = {0};
    struct bytes rest = bytes_make(data, size);
    struct install_host hosts[2];
    struct install_wish wish = {.release = "0.6.0",
        .user = "ann",
        .builds = {{"x86_64", "new", "/", "2027-01-01"}},
        .n_builds = 1,
        .hosts = hosts,
        .n_hosts = ARRAY_SIZE(hosts)};
    struct install_plan plan;
    struct join_flags flags;

    if (join_flags_parse(&memory, (const char *)arena_copy(&memory, rest).data, &flags)) {
        for (size_t i = 0; i < flags.words.n; i++) {
            decree_assert(
                flags.words.items[i][0] == '-' && strchr(flags.words.items[i], '\n') == NULL);
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        const struct bytes answer = bytes_cut(&rest, '|');

        hosts[i] = install_host_parse(&memory, "host", answer);
        install_probes_parse(&memory, answer, &hosts[i].network);
        decree_assert(strpbrk(hosts[i].name, " '\"$\n\x1b") == NULL);
    }
    wish.cluster = install_cluster_parse(&memory, rest);
    plan = install_plan_make(&memory, &wish);
    install_choose_addresses(&plan);
    install_plan_describe(&plan, &text);
    install_for_each (h, &plan) {
        decree_assert(
            h->needs[STEP_FOUND] + h->needs[STEP_JOIN_MEMBER] + h->needs[STEP_JOIN_AGENT] <= 1);
        decree_assert(!h->needs[STEP_FOUND] || wish.cluster.id[0] == '\0');
        (void)install_list_probes(&plan, h);
    }
    return 0;
}
