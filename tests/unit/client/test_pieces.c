#include "unit.h"

#include <inttypes.h>

#include "pieces.h"
#include "splitmix.h"
#include "tree_pack.h"

enum { SEEDS = 30, NOISE_BYTES = 3 << 20 };

static uint8_t noise[NOISE_BYTES];

static struct bytes some_bytes(uint64_t *chance, size_t len)
{
    return bytes_make(noise + splitmix_next(chance) % (NOISE_BYTES - len), len);
}

/* Mostly small files, and some of each size up to two pieces. */
static void make_files(struct tree *t, uint64_t seed)
{
    static const size_t sizes[] = {1, 300, 300, 300, 3000, 3000, 3000, 40000, 200000};
    uint64_t chance = seed;

    for (size_t i = 0; i < NOISE_BYTES; i += sizeof(uint64_t)) {
        const uint64_t word = splitmix_next(&chance);

        memcpy(noise + i, &word, sizeof(word));
    }
    for (uint64_t i = splitmix_next(&chance) % 300; i > 0; i--) {
        _cleanup_free_ char *path = xasprintf("files/%" PRIu64, splitmix_next(&chance) % 1000);
        const size_t most = i == 7 ? 2 * (size_t)PIECE_BYTES_MAX : sizes[i % ARRAY_SIZE(sizes)];

        tree_add(t,
            (struct tree_entry){.key = bytes_str(path),
                .value = some_bytes(&chance, splitmix_next(&chance) % most)});
    }
    tree_add(t, (struct tree_entry){.key = bytes_str("templates/a"), .value = bytes_str("one")});
    (void)tree_sort(t);
}

static size_t missing_bytes(const struct pieces *p)
{
    size_t bytes = 0;

    for (size_t i = 0; i < p->n; i++) {
        bytes += p->all[i].bytes.data == NULL ? p->all[i].bytes.len : 0;
    }
    return bytes;
}

/* Returns the bytes of the pieces that a reader with the files `before` must fetch. */
static size_t fetch(const struct tree *before, const struct tree *after)
{
    _cleanup_strbuf_ struct strbuf old_packed = {0}, packed = {0}, list = {0}, joined = {0};
    _cleanup_pieces_ struct pieces known = {0}, cut = {0}, read = {0};
    size_t bytes;

    tree_pack(before, &old_packed);
    tree_pack(after, &packed);
    pieces_cut(&known, strbuf_bytes(&old_packed));
    pieces_cut(&cut, strbuf_bytes(&packed));
    pieces_encode(&cut, &list);
    assert_true(pieces_decode(&read, strbuf_bytes(&list)));
    pieces_copy(&read, &known);
    bytes = missing_bytes(&read);
    assert_false(pieces_take(&read, BYTES_LITERAL("no piece")));
    for (size_t i = 0; i < cut.n; i++) {
        assert_true(cut.all[i].bytes.len <= PIECE_BYTES_MAX);
        (void)pieces_take(&read, cut.all[i].bytes);
    }
    assert_true(pieces_are_complete(&read));
    pieces_join(&read, &joined);
    assert_true(bytes_eq(strbuf_bytes(&joined), strbuf_bytes(&packed)));
    return bytes;
}

static size_t cost_of_edit(uint64_t seed, const char *path, const char *text)
{
    _cleanup_tree_ struct tree before = {0}, after = {0};

    make_files(&before, seed);
    make_files(&after, seed);
    tree_add(&after, (struct tree_entry){.key = bytes_str(path), .value = bytes_str(text)});
    (void)tree_sort(&after);
    return fetch(&before, &after);
}

TEST(pieces, any_tree_comes_back_from_its_pieces)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        _cleanup_tree_ struct tree files = {0};

        make_files(&files, seed);
        (void)fetch(&(struct tree){0}, &files);
        assert_int_equal(fetch(&files, &files), 0);
    }
}

TEST(pieces, changed_template_costs_no_static_file)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        assert_int_equal(cost_of_edit(seed, "templates/a", "another"), 0); /* the list has it */
    }
}

TEST(pieces, new_small_file_costs_only_its_neighbours)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        assert_true(cost_of_edit(seed, "files/500-new", "new") < 100000);
    }
}

TEST(pieces, renamed_large_file_costs_nothing)
{
    _cleanup_tree_ struct tree before = {0}, after = {0};
    const struct bytes contents = bytes_make(noise, NOISE_BYTES);

    tree_add(&before, (struct tree_entry){.key = bytes_str("files/a"), .value = contents});
    tree_add(&after, (struct tree_entry){.key = bytes_str("files/b"), .value = contents});
    assert_int_equal(fetch(&before, &after), 0);
}

TEST(pieces, cut_or_foreign_list_is_refused)
{
    const struct bytes lists[] = {BYTES_LITERAL(""), BYTES_LITERAL("\1"),
        BYTES_LITERAL("\3\x04short digest"),
        BYTES_LITERAL("\3\x09"
                      "abc"),
        BYTES_LITERAL("\3\xfe\xff\xff\xff\x0f")};

    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        _cleanup_pieces_ struct pieces p = {0};

        assert_false(pieces_decode(&p, lists[i]));
    }
}

TEST_MAIN(UNIT(pieces, any_tree_comes_back_from_its_pieces),
    UNIT(pieces, changed_template_costs_no_static_file),
    UNIT(pieces, new_small_file_costs_only_its_neighbours),
    UNIT(pieces, renamed_large_file_costs_nothing), UNIT(pieces, cut_or_foreign_list_is_refused))
