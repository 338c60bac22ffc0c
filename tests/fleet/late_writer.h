/* A writer with the real rules of client/fence.h, and its fence in a simulated store. Both
 * simulators send their writes through it, and deliver an abandoned copy up to a minute late. */
#ifndef DECREE_TESTS_LATE_WRITER_H
#define DECREE_TESTS_LATE_WRITER_H

#include "fence.h"

enum { LATE_COPY_MS_MAX = 60 * 1000 };

struct late_writer {
    struct fence fence;
    int64_t stored_revision; /* of the fence's key */
};

/* A new process rewrites the key, as an agent does when it takes its name. */
void late_writer_start(struct late_writer *w);
/* Sends a write, and gives up waiting for the reply. Returns the condition of this copy. */
struct fence_attempt late_writer_abandon(struct late_writer *w);
/* Makes the attempts that lead up to a write which the store takes. */
void late_writer_send(struct late_writer *w);
bool late_writer_lets_land(const struct late_writer *w, struct fence_attempt copy);

#endif
