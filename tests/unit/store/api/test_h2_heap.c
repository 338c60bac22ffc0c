/* The memory of nghttp2: which blocks are kept, and who frees them. */
#include "unit.h"

#include <malloc.h>
#include <string.h>

#include "alloc.h"
#include "h2_heap.h"

enum { LARGEST_KEPT = 504 };

static struct h2_heap heap;
static struct h2_memory memory;
static nghttp2_mem mem;

static void make_and_free(size_t n)
{
    void **blocks = xcalloc(n, sizeof(*blocks));

    for (size_t i = 0; i < n; i++) {
        blocks[i] = mem.malloc(100, &memory);
    }
    for (size_t i = 0; i < n; i++) {
        mem.free(blocks[i], &memory);
    }
    free(blocks);
}

static size_t turns_until_empty(void)
{
    size_t turns = 1;

    while (h2_heap_turn(&heap)) {
        turns++;
    }
    return turns;
}

TEST(h2_heap, a_block_that_is_used_again_is_large_enough)
{
    mem = h2_memory_init(&memory, &heap);
    for (size_t freed = 1; freed < 600; freed++) {
        mem.free(mem.calloc(1, freed, &memory), &memory);
        mem.free(mem.realloc(NULL, freed, &memory), &memory);
        for (size_t wanted = freed > 40 ? freed - 40 : 1; wanted < freed + 40; wanted++) {
            void *p = mem.malloc(wanted, &memory);

            assert_true(malloc_usable_size(p) >= wanted);
            mem.free(memset(p, 1, wanted), &memory);
        }
    }
    mem.free(NULL, &memory);
    h2_heap_deinit(&heap);
}

TEST(h2_heap, only_a_limited_number_of_small_blocks_is_kept)
{
    void *p;

    mem = h2_memory_init(&memory, &heap);
    mem.free(mem.malloc(LARGEST_KEPT + 1, &memory), &memory);
    assert_int_equal(heap.n_spares, 0);
    p = mem.malloc(100, &memory);
    mem.free(p, &memory);
    assert_ptr_equal(mem.malloc(100, &memory), p);
    assert_int_equal(heap.n_spares, 0);
    mem.free(p, &memory);
    make_and_free((size_t)2 * H2_HEAP_SPARES_MAX);
    assert_int_equal(heap.n_spares, H2_HEAP_SPARES_MAX);
    assert_false(h2_heap_turn(&heap));
    h2_heap_drop_spares(&heap);
    assert_int_equal(turns_until_empty(), H2_HEAP_SPARES_MAX / H2_HEAP_SLICE_BLOCKS);
}

TEST(h2_heap, a_worker_leaves_the_heap_alone)
{
    mem = h2_memory_init(&memory, &heap);
    make_and_free(10);
    for (int loan = 0; loan < 2; loan++) {
        h2_memory_lend(&memory);
        make_and_free((size_t)3 * H2_HEAP_SLICE_BLOCKS);
        assert_int_equal(heap.n_spares, 10);
        h2_memory_take_back(&memory);
    }
    assert_int_equal(turns_until_empty(), 6);
    h2_heap_deinit(&heap);
}

TEST(h2_heap, new_blocks_take_the_place_of_the_surplus)
{
    mem = h2_memory_init(&memory, &heap);
    h2_memory_lend(&memory);
    make_and_free((size_t)4 * H2_HEAP_SLICE_BLOCKS);
    h2_memory_take_back(&memory);
    make_and_free((size_t)4 * H2_HEAP_SLICE_BLOCKS);
    assert_false(h2_heap_turn(&heap));
    h2_heap_deinit(&heap);
}

TEST_MAIN(UNIT(h2_heap, new_blocks_take_the_place_of_the_surplus),
    UNIT(h2_heap, a_block_that_is_used_again_is_large_enough),
    UNIT(h2_heap, only_a_limited_number_of_small_blocks_is_kept),
    UNIT(h2_heap, a_worker_leaves_the_heap_alone))
