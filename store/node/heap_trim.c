/* malloc_trim locks the heap while the kernel takes the pages: after a large compaction, the loop
 * would wait for tens of milliseconds. So the free blocks are allocated here, the large ones first.
 * Their pages go back without the lock, and at the end the blocks are freed again.
 *
 * glibc reuses free blocks before it grows the heap or maps memory. A block beyond the old end of
 * the heap therefore means that no free block of its size is left. */
#include "heap_trim.h"

#include <malloc.h>
#include <stdint.h>
#include <unistd.h>

#include <sys/mman.h>

enum {
    BLOCK_BYTES_MAX = 1 << 20,
    FEW_BLOCKS = 1000, /* malloc_trim needs a microsecond for each, also without pages */
};

struct block {
    struct block *next;
};

/* Returns NULL if no free block below `end` has the size. */
static struct block *take_block(size_t size, uintptr_t end, size_t page)
{
    char *p = malloc(size);
    size_t kept = page - ((uintptr_t)p + sizeof(struct block)) % page + sizeof(struct block);

    if (p == NULL || (uintptr_t)p + size > end) {
        free(p);
        return NULL;
    }
    (void)madvise(p + kept, (size - kept) / page * page, MADV_DONTNEED);
    return (struct block *)(void *)p;
}

void heap_trim(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), n = 0;
    uintptr_t end = (uintptr_t)sbrk(0);
    struct block *taken = NULL, *b;

    for (size_t size = BLOCK_BYTES_MAX; size >= 2 * page; size /= 2) {
        for (; (b = take_block(size, end, page)) != NULL; n++) {
            b->next = taken;
            taken = b;
        }
    }
    while ((b = taken) != NULL) {
        taken = b->next;
        free(b);
    }
    if (n <= FEW_BLOCKS) {
        (void)malloc_trim(0); /* the pages at the edges of the blocks */
    }
}
