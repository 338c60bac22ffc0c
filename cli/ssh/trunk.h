/* One end of the link between a command and `decree connect`: copies bytes between the frames of
 * the link (connect_wire.h) and the sockets of its streams. */
#ifndef DECREE_CLI_TRUNK_H
#define DECREE_CLI_TRUNK_H

#include <poll.h>

#include "connect_wire.h"

enum {
    TRUNK_STREAMS_MAX = 512, /* half of the usual limit of descriptors */
    TRUNK_OTHERS_MAX = 128,  /* descriptors of the caller in a turn */
};

struct trunk_stream {
    uint32_t id;
    int fd;                /* owned, and non-blocking; -1 while it connects */
    struct strbuf pending; /* for fd */
    uint64_t credit;       /* so many bytes the peer still takes */
    size_t n_delivered;    /* bytes for which the peer has got no new credit yet */
    bool is_closed;        /* by the peer; it ends when `pending` is written */
    bool awaits_opened;    /* for the caller */
};

/* Begin with the first four members. */
struct trunk {
    int in_fd, out_fd; /* borrowed, and non-blocking */
    /* Gets FRAME_OPEN and FRAME_OPENED. */
    void (*on_frame)(void *data, const struct frame *frame);
    void *data;

    struct strbuf in, out;
    uint64_t heard_ms;                               /* of the last bytes from the link */
    struct trunk_stream *streams[TRUNK_STREAMS_MAX]; /* owned */
    size_t n_streams;
};

/* Closes all streams. */
void trunk_deinit(struct trunk *t);

/* Both return a borrowed stream, or NULL. trunk_add takes the descriptor unless it fails. */
struct trunk_stream *trunk_add(struct trunk *t, uint32_t id, int fd);
struct trunk_stream *trunk_find(const struct trunk *t, uint32_t id);
/* Frees the stream, and tells the peer. */
void trunk_close(struct trunk *t, struct trunk_stream *s);
void trunk_send(struct trunk *t, struct frame frame);

/* Waits for any of its descriptors and of `others`, whose revents it sets, and copies what it can.
 * Returns 0, -EPIPE at the end of the link, or -EPROTO. */
int trunk_turn(struct trunk *t, struct pollfd *others, size_t n_others, int wait_ms);

#endif
