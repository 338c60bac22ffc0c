/* A directory for fuzz targets whose subjects read files. */
#ifndef DECREE_TESTS_FUZZ_SCRATCH_H
#define DECREE_TESTS_FUZZ_SCRATCH_H

#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>

#include "file.h"

struct scratch {
    char path[sizeof("/dev/shm/decree-fuzz-XXXXXX")];
    int fd;
};

/* It lies in memory, since the subjects sync their files. */
static inline struct scratch scratch_make(void)
{
    struct scratch s = {.path = "/dev/shm/decree-fuzz-XXXXXX"};
    const char *made = mkdtemp(s.path);

    decree_assert(made != NULL);
    s.fd = open(s.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return s;
}

static inline int scratch_remove_entry(
    const char *path, const struct stat *st _unused_, int kind _unused_, struct FTW *at _unused_)
{
    return remove(path);
}

static inline void scratch_remove(struct scratch *s)
{
    enum { DEPTH_MAX = 4 };

    (void)close(s->fd);
    (void)nftw(s->path, scratch_remove_entry, DEPTH_MAX, FTW_DEPTH | FTW_PHYS);
}

#endif
