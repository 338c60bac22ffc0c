#include "unit.h"

#include <string.h>
#include <unistd.h>

#include <sys/mman.h>

#include "fit_heap.h"
#include "macros.h"
#include "splitmix.h"

/* Each byte of the block is `fill`. It is never 0, as a trimmed page is. */
struct held {
    uint8_t *p;
    size_t bytes;
    uint8_t fill;
};

static struct held hold(struct fit_heap *h, size_t bytes, uint64_t seed)
{
    struct held b = {fit_heap_alloc(h, bytes), bytes, (uint8_t)(1 + seed % 255)};

    assert_int_equal((uintptr_t)b.p % 8, 0);
    memset(b.p, b.fill, bytes);
    return b;
}

static void check_and_release(struct fit_heap *h, struct held *b)
{
    if (b->p != NULL) {
        assert_int_equal(b->p[0], b->fill);
        assert_int_equal(memcmp(b->p, b->p + 1, b->bytes - 1), 0);
        fit_heap_release(h, TAKE_PTR(b->p));
    }
}

static void release_all(struct fit_heap *h, struct held *all, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        check_and_release(h, &all[i]);
    }
    fit_heap_free(h); /* the leak check finds a forgotten region */
}

TEST(fit_heap, blocks_lie_back_to_back_at_their_cost)
{
    struct fit_heap *h = fit_heap_new(true);
    struct held all[300];

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        all[i] = hold(h, i + 1, i);
        assert_true(i == 0 || all[i].p == all[i - 1].p + fit_heap_cost(i));
    }
    assert_int_equal(fit_heap_cost(1), 32);
    assert_int_equal(fit_heap_cost(312), 320);
    assert_int_equal(fit_heap_cost(313), 336);
    release_all(h, all, ARRAY_SIZE(all));
}

TEST(fit_heap, smallest_hole_that_fits_is_taken)
{
    static const size_t sizes[] = {9000, 1, 1000, 1, 3000, 1, 984, 1};
    struct fit_heap *h = fit_heap_new(true);
    struct held all[ARRAY_SIZE(sizes)], was[ARRAY_SIZE(sizes)];

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        was[i] = all[i] = hold(h, sizes[i], i);
    }
    for (size_t i = 0; i < ARRAY_SIZE(all); i += 2) {
        check_and_release(h, &all[i]);
    }
    assert_ptr_equal((all[2] = hold(h, 985, 2)).p, was[2].p);
    assert_ptr_equal((all[4] = hold(h, 985, 4)).p, was[4].p);
    assert_ptr_equal((all[6] = hold(h, 984, 6)).p, was[6].p);
    assert_ptr_equal((all[0] = hold(h, 2500, 0)).p, was[0].p);
    release_all(h, all, ARRAY_SIZE(all));
}

TEST(fit_heap, free_neighbours_merge_in_any_order)
{
    static const int orders[][3] = {
        {1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}};

    for (size_t o = 0; o < ARRAY_SIZE(orders); o++) {
        struct fit_heap *h = fit_heap_new(true);
        struct held all[5];

        for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
            all[i] = hold(h, 104, i);
        }
        for (size_t i = 0; i < 3; i++) {
            check_and_release(h, &all[orders[o][i]]);
        }
        all[1] = hold(h, 104 + 2 * fit_heap_cost(104), 1);
        assert_ptr_equal(all[1].p, all[0].p + fit_heap_cost(104));
        release_all(h, all, ARRAY_SIZE(all));
    }
}

static bool is_resident(uint8_t *p)
{
    unsigned char flags;

    assert_int_equal(mincore(p - (uintptr_t)p % (size_t)sysconf(_SC_PAGESIZE), 1, &flags), 0);
    return (flags & 1) != 0;
}

/* Each hole is three blocks long, so it has a whole page also where pages have 64 KiB. */
TEST(fit_heap, trim_gives_back_the_holes_in_steps_and_only_once)
{
    enum { BYTES = 50000, BLOCKS = 400, PER_REGION = 20 };
    struct fit_heap *h = fit_heap_new(true);
    struct held all[BLOCKS];
    int steps = 1;

    for (size_t i = 0; i < BLOCKS; i++) {
        all[i] = hold(h, BYTES, i);
    }
    assert_int_equal(FIT_HEAP_REGION_BYTES / fit_heap_cost(BYTES), PER_REGION);
    for (size_t i = 0; i < BLOCKS; i++) {
        if (i % 4 != 0) {
            check_and_release(h, &all[i]);
        }
    }
    assert_true(is_resident(all[0].p + BYTES * 5 / 2));
    while (fit_heap_trim_step(h)) {
        steps++;
    }
    assert_in_range(steps, BLOCKS * BYTES * 3 / 4 >> 20, BLOCKS / 4);
    for (size_t i = 0; i < BLOCKS; i += 4) {
        assert_false(is_resident(all[i].p + BYTES * 5 / 2));
    }
    assert_false(fit_heap_trim_step(h));
    /* A hole that has grown is trimmed again, although trimmed holes are in its list. */
    check_and_release(h, &all[4]);
    while (fit_heap_trim_step(h)) {}
    assert_false(is_resident(all[0].p + BYTES * 9 / 2));
    release_all(h, all, BLOCKS);
}

TEST(fit_heap, random_use_changes_no_live_block)
{
    static struct held all[2000];

    for (uint64_t seed = 0; seed < 4; seed++) {
        struct fit_heap *h = fit_heap_new(seed != 0);
        uint64_t dice = seed;

        for (int i = 0; i < 40000; i++) {
            struct held *b = &all[splitmix_next(&dice) % ARRAY_SIZE(all)];
            uint64_t r = splitmix_next(&dice), most = UINT64_C(2) << splitmix_next(&dice) % 17;

            check_and_release(h, b);
            if (i / 5000 % 2 == 0 || r % 4 == 0) { /* the heap fills and empties by turns */
                *b = hold(h, r % 16 == 1 ? FIT_HEAP_PACKED_BYTES_MAX - r / 16 % 64 : 1 + r % most,
                    splitmix_next(&dice));
            }
            if (i % 100 == 0) {
                (void)fit_heap_trim_step(h);
            }
        }
        release_all(h, all, ARRAY_SIZE(all));
    }
}

TEST_MAIN(UNIT(fit_heap, blocks_lie_back_to_back_at_their_cost),
    UNIT(fit_heap, smallest_hole_that_fits_is_taken),
    UNIT(fit_heap, free_neighbours_merge_in_any_order),
    UNIT(fit_heap, trim_gives_back_the_holes_in_steps_and_only_once),
    UNIT(fit_heap, random_use_changes_no_live_block))
