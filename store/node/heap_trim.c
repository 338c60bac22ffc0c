/* malloc_trim locks the heap while the kernel takes the pages: after a large compaction, the loop
 * would wait for tens of milliseconds. So the free blocks are allocated here, the large ones first.
 * Their pages go back without the lock, and at the end the blocks are freed again.
 *
 * glibc reuses free blocks before it grows the heap or maps memory. A block outside the old heap
 * therefore means that no free block of its size is left. */
#include "heap_trim.h"

#include <malloc.h>
#include <stdint.h>
#include <unistd.h>

#include <sys/mman.h>

#include "alloc.h"

enum {
    BLOCK_BYTES_MAX = 1 << 20,
    /* Each size is smaller by this part, so a block fills nearly all of its hole. */
    SIZE_STEPS = 32,
};

extern char end; /* of the program's data: the heap comes behind it. See end(3) */

struct block {
    struct block *next;
};

/* Returns NULL if the heap has no free block of the size. */
static struct block *take_block(size_t size, uintptr_t heap_end, size_t page)
{
    char *p = malloc(size);
    /* cppcheck-suppress uninitdata ; only the address is read */
    size_t kept = page - ((uintptr_t)p + sizeof(struct block)) % page + sizeof(struct block);

    if ((uintptr_t)p < (uintptr_t)&end || (uintptr_t)p + size > heap_end) {
        free(p);
        return NULL;
    }
    if (size >= kept + page) {
        (void)madvise(p + kept, (size - kept) / page * page, MADV_DONTNEED);
    }
    return (struct block *)(void *)p;
}

void heap_trim(void)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    uintptr_t heap_end = (uintptr_t)sbrk(0);
    struct block *taken = NULL, *b;

    for (size_t size = BLOCK_BYTES_MAX; size > page; size -= size / SIZE_STEPS) {
        while ((b = take_block(size, heap_end, page)) != NULL) {
            b->next = taken;
            taken = b;
        }
    }
    if (taken == NULL) {
        (void)malloc_trim(0); /* nothing is free, or the system gives no heap by brk */
    }
    while ((b = taken) != NULL) {
        taken = b->next;
        free(b);
        alloc_sort_freed();
    }
}
