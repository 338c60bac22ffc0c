/* Two or more members with real sockets on a single loop. Each counts its callbacks. */
#ifndef DECREE_TESTS_PEER_END_H
#define DECREE_TESTS_PEER_END_H

#include <uv.h>

#include "clock.h"
#include "peer.h"

enum { END_LIMIT_MS = 10000, END_INCARNATION = 50 };

struct end {
    struct peers *peers;
    uint64_t id;
    uint16_t port;
    size_t frames, bytes, unreachable, stream_frames, ready, down, cut, replies, lost;
    uint8_t last;
    int verdict; /* the result of stream_frame */
    char why[128];
    uint64_t removed;  /* id of a removed member */
    uint64_t question; /* the last one */
    bool tells_later;  /* the test itself answers questions */
    struct end *meets; /* accepts this member when it connects as a stranger */
    struct end *moved; /* dials this member of the list where it is, when it connects */
    size_t strangers, refused;
    uint64_t told_incarnation; /* a stranger's word for this member's incarnation */
    enum peer_refusal refusal;
};

/* For tests with their own options; data is the struct end. */
extern const struct peers_ops end_ops;
extern uv_loop_t end_loop;
extern size_t ends_closing; /* close callbacks that are due */

/* Begins a member, which listens on a free port or on this port. */
void end_init(struct end *e, uint64_t id, uint64_t cluster);
void end_init_at(struct end *e, uint64_t id, uint64_t cluster, uint16_t port);
/* Lists `other` in e's members, under this id and incarnation. */
void end_knows(struct end *e, const struct end *other, uint64_t as);
void end_knows_as(struct end *e, const struct end *other, uint64_t as, uint64_t incarnation);
void end_close(struct end *e);
/* Runs the loop until all members are closed, then closes the loop. */
void end_finish(void);

/* Begins the members 1 and 2 of cluster 7, which do not know each other, with the loop; and ends
 * them. */
void ends_open(struct end *a, struct end *b);
void ends_close(struct end *a, struct end *b);

bool end_is_up(const struct end *e, uint64_t to);
/* Queues a frame with len times the byte `mark`. */
void end_send(struct end *e, uint64_t to, size_t len, uint8_t mark);

/* Runs the loop until cond holds. */
#define UNTIL(cond)                                                                                \
    do {                                                                                           \
        uint64_t begun_ = clock_boot_ms();                                                         \
        while (!(cond)) {                                                                          \
            assert_true(clock_boot_ms() - begun_ < END_LIMIT_MS);                                  \
            (void)uv_run(&end_loop, UV_RUN_ONCE);                                                  \
        }                                                                                          \
    } while (0)

#endif
