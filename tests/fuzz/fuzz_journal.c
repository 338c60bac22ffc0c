/* Files of the journal. The input is a file, and then the content of a block with a right checksum.
 * Each search must end with intact records, and the file must take new records. */
#include "fuzz.h"

#include <sys/mman.h>

#include "crc32c.h"
#include "file.h"
#include "journal_search.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_file(struct bytes content)
{
    struct journal_filter filter = {
        .key = BYTES_LITERAL("a"), .range_end = BYTES_LITERAL("n"), .limit = 7};
    _cleanup_strbuf_ struct strbuf out = {0};
    int fd = memfd_create("journal", MFD_CLOEXEC), err = file_write_all(fd, content);
    struct journal_ring ring;

    decree_assert(err == 0);
    err = journal_ring_init(&ring, fd, 0);
    decree_assert(err == 0);
    journal_gap_encode("new", (struct journal_place){0}, &out);
    err = journal_ring_append(&ring, strbuf_bytes(&out), (struct journal_place){.index = 9});
    decree_assert(err == 0);
    do {
        uint64_t before = filter.cursor;

        strbuf_clear(&out);
        filter.cursor = journal_search(&ring, &filter, &out);
        decree_assert(before == 0 ? out.len != 0 : filter.cursor < before);
        for (struct dec d = dec_make(strbuf_bytes(&out)); dec_left(&d) != 0;) {
            struct journal_record r;
            bool is_intact = journal_record_decode(&d, &r);

            decree_assert(is_intact);
        }
    } while (filter.cursor != 0);
    journal_ring_deinit(&ring);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_file(bytes_make(data, size));
    if (size >= JOURNAL_BLOCK_HEADER_BYTES) {
        _cleanup_free_ uint8_t *block = xmemdup(data, size);

        put_u32(block + 4, (uint32_t)(size - JOURNAL_BLOCK_HEADER_BYTES));
        put_u32(block, crc32c(0, block + 4, size - 4));
        try_file(bytes_make(block, size));
    }
    return 0;
}
