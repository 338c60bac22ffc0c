#include "unit.h"

#include "v3.h"

static struct fence known(int64_t revision)
{
    return (struct fence){.key = "alive", .revision = revision};
}

static bool end(struct fence *f, struct fence_attempt attempt, bool has_held, int64_t revision)
{
    return fence_end(f, attempt, (struct fence_reply){has_held, revision});
}

TEST(fence, write_after_an_abandoned_write_moves_the_fence_first)
{
    struct fence f = known(5);
    struct fence_attempt move, write;

    fence_abandon(&f, fence_begin(&f));
    move = fence_begin(&f);
    assert_int_equal(move.step, FENCE_MOVES);
    assert_false(end(&f, move, true, 8));
    write = fence_begin(&f);
    assert_int_equal(write.step, FENCE_WRITES);
    assert_int_equal(write.revision, 8);
    assert_true(end(&f, write, true, 8));
}

TEST(fence, abandoned_move_is_repeated)
{
    struct fence f = known(5);

    fence_abandon(&f, fence_begin(&f));
    fence_abandon(&f, fence_begin(&f));
    assert_int_equal(fence_begin(&f).step, FENCE_MOVES);
}

TEST(fence, another_change_of_the_key_serves_as_a_move)
{
    struct fence f = known(5);
    const struct fence_attempt answer = fence_begin(&f), report = fence_begin(&f);

    assert_true(end(&f, report, true, 6));
    fence_abandon(&f, answer);
    assert_int_equal(fence_begin(&f).step, FENCE_WRITES);
}

TEST(fence, overtaken_reply_neither_lowers_the_revision_nor_ends_a_doubt)
{
    struct fence f = known(5);
    const struct fence_attempt slow = fence_begin(&f);

    assert_true(end(&f, fence_begin(&f), true, 9));
    fence_abandon(&f, fence_begin(&f));
    assert_true(end(&f, slow, true, 5));
    assert_int_equal(fence_begin(&f).step, FENCE_MOVES);
    assert_int_equal(fence_begin(&f).revision, 9);
}

TEST(fence, missing_key_is_created_only_with_a_value)
{
    struct fence f = known(5);

    assert_false(end(&f, fence_begin(&f), false, 0));
    fence_abandon(&f, fence_begin(&f));
    assert_int_equal(fence_begin(&f).step, FENCE_WRITES);
    f.value = "";
    assert_int_equal(fence_begin(&f).step, FENCE_MOVES);
}

static bool fits(const char *reply_text, enum fence_step step)
{
    json_auto_t *reply = json_loads(reply_text, 0, NULL);
    struct fence_reply unused;

    assert_non_null(reply);
    return fence_txn_take(reply, (struct fence_attempt){step, 5}, &unused);
}

#define RANGE(revision) "{\"response_range\":{\"kvs\":[{\"mod_revision\":\"" #revision "\"}]}}"

TEST(fence, reply_that_would_repeat_the_attempt_for_ever_does_not_fit)
{
    assert_true(fits("{\"responses\":[" RANGE(6) "]}", FENCE_WRITES));
    assert_true(fits("{\"responses\":[" RANGE(5) "]}", FENCE_WRITES));
    assert_false(fits("{\"succeeded\":true,\"responses\":[{}," RANGE(5) "]}", FENCE_MOVES));
    assert_false(fits("{}", FENCE_WRITES));
}

static bool is_read(const char *path, const char *body_text)
{
    json_auto_t *body = json_loads(body_text, 0, NULL);

    assert_non_null(body);
    return v3_is_read(path, body);
}

TEST(fence, nothing_that_changes_a_key_is_a_read)
{
    assert_true(is_read("/kv/range", "{}"));
    assert_true(is_read("/kv/txn", "{\"success\":[{\"request_range\":{}}]}"));
    assert_false(is_read("/kv/txn", "{\"failure\":[{\"request_put\":{}}]}"));
    assert_false(is_read("/kv/txn",
        "{\"success\":[{\"request_txn\":{\"success\":[{\"request_delete_range\":{}}]}}]}"));
    assert_false(is_read("/lease/revoke", "{}"));
    assert_false(is_read("/auth/role/grant", "{}"));
    assert_false(is_read("/a/later/call", "{}"));
}

TEST_MAIN(UNIT(fence, write_after_an_abandoned_write_moves_the_fence_first),
    UNIT(fence, abandoned_move_is_repeated),
    UNIT(fence, another_change_of_the_key_serves_as_a_move),
    UNIT(fence, overtaken_reply_neither_lowers_the_revision_nor_ends_a_doubt),
    UNIT(fence, missing_key_is_created_only_with_a_value),
    UNIT(fence, reply_that_would_repeat_the_attempt_for_ever_does_not_fit),
    UNIT(fence, nothing_that_changes_a_key_is_a_read))
