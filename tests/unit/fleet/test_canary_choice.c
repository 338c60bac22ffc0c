#include "unit.h"

#include "buf.h"
#include "canary_choice.h"
#include "version_proof.h"

static char app[] = "web/app", mail[] = "web/mail";
static char *const services[] = {app, mail};

static void add(struct canary_choice *c, const char *host, uint64_t kind, struct candidate more)
{
    static struct candidate pool[32];
    struct candidate *host_of_pool;

    more.host = host;
    more.kind = kind;
    more.order = more.order != NULL ? more.order : "";
    more.groups = "";
    more.services = (struct texts){services, MAX(more.services.n, (size_t)1)};
    pool[c->n] = more;
    host_of_pool = &pool[c->n];
    LIST_ADD(c->hosts, c->n) = host_of_pool;
}

#define HEALTHY(...) ((struct candidate){.state = CANDIDATE_HEALTHY, __VA_ARGS__})
#define FAILING(...) ((struct candidate){.state = CANDIDATE_FAILING, __VA_ARGS__})

/* Hosts named "dead" claim nothing; all others pass. A blank stands between two batches. */
static void expect_turns(struct canary_choice *c, const char *wanted)
{
    _cleanup_strbuf_ struct strbuf got = {0};
    struct candidate *hosts[CANARY_BATCH_MAX];

    canary_choice_sort(c);
    for (size_t n; (n = canary_choice_next(c, hosts)) > 0;) {
        strbuf_append_str(&got, got.len > 0 ? " " : "");
        for (size_t i = 0; i < n; i++) {
            strbuf_append_str(&got, hosts[i]->host);
            if (strcmp(hosts[i]->host, "dead") == 0) {
                canary_choice_skip(c, hosts[i], CANDIDATE_GONE);
            } else {
                canary_choice_pass(c, hosts[i]);
            }
        }
    }
    assert_string_equal(strbuf_cstr(&got), wanted);
    canary_choice_deinit(c);
}

TEST(choice, first_goes_before_order_and_order_before_names)
{
    struct canary_choice c = {0};

    add(&c, "a", 1, HEALTHY());
    add(&c, "b", 1, HEALTHY(.order = "2"));
    add(&c, "d", 1, HEALTHY(.order = "1"));
    add(&c, "c", 1, HEALTHY(.order = "1"));
    add(&c, "e", 1, HEALTHY(.is_first = true));
    expect_turns(&c, "e c b a");
}

TEST(choice, a_kind_takes_its_best_host_that_answers)
{
    struct canary_choice c = {0};

    add(&c, "a", 1, FAILING());
    add(&c, "dead", 1, HEALTHY());
    add(&c, "e", 1, HEALTHY());
    add(&c, "f", 2, HEALTHY());
    add(&c, "victim", 2, (struct candidate){.state = CANDIDATE_VICTIM});
    expect_turns(&c, "dead e victim");
}

TEST(choice, a_failing_host_goes_last_and_only_for_an_untested_service)
{
    for (int is_revert = 0; is_revert <= 1; is_revert++) {
        struct canary_choice c = {.spares_failing = is_revert};

        add(&c, "a", 1, FAILING());
        add(&c, "b", 2, FAILING(.services.n = 2));
        add(&c, "c", 3, HEALTHY());
        expect_turns(&c, is_revert ? "c" : "c b");
    }
}

TEST(choice, a_rollback_tests_a_failing_host_that_still_serves)
{
    struct canary_choice c = {.spares_failing = true};

    add(&c, "a", 1, FAILING(.serves = true));
    add(&c, "b", 1, FAILING(.serves = true));
    expect_turns(&c, "a");
}

TEST(choice, many_kinds_go_in_growing_batches)
{
    static char names[23][2];
    struct canary_choice c = {0};

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        names[i][0] = (char)('a' + i);
        add(&c, names[i], i, HEALTHY());
    }
    expect_turns(&c, "a b c d e f g h ij klmn opqrstuv w");
}

TEST(proof, covers_only_what_the_canaries_have_seen)
{
    const int64_t deleted = version_proof_id(BYTES_LITERAL("/gone"));
    _cleanup_free_ char *text = version_proof_format(&(struct version_proof){.plan = 10,
        .services = {services, 1},
        .except = {services + 1, 1},
        .deleted = &deleted,
        .n_deleted = 1});
    _cleanup_arena_ struct arena memory = {0};
    struct version_proof p = version_proof_parse(&memory, bytes_str(text), 20);

    for (int64_t revision = 1; revision < 30; revision++) {
        assert_int_equal(version_proof_covers(&p, BYTES_LITERAL("/a"), revision),
            revision <= 10 || revision == 20);
    }
    assert_true(version_proof_covers(&p, BYTES_LITERAL("/gone"), 0));
    assert_false(version_proof_covers(&p, BYTES_LITERAL("/a"), 0));
    assert_true(version_proof_names(&p, app, "h"));
    assert_false(version_proof_names(&p, app, mail));
    assert_false(version_proof_names(&p, mail, "h"));
}

TEST_MAIN(UNIT(choice, first_goes_before_order_and_order_before_names),
    UNIT(choice, a_kind_takes_its_best_host_that_answers),
    UNIT(choice, a_failing_host_goes_last_and_only_for_an_untested_service),
    UNIT(choice, a_rollback_tests_a_failing_host_that_still_serves),
    UNIT(choice, many_kinds_go_in_growing_batches),
    UNIT(proof, covers_only_what_the_canaries_have_seen))
