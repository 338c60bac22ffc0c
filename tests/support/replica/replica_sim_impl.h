/* What the files of the simulation share. */
#ifndef DECREE_TESTS_REPLICA_SIM_IMPL_H
#define DECREE_TESTS_REPLICA_SIM_IMPL_H

#include "replica_sim.h"

/* The environment of a member: clock, random numbers and links. */
struct replica_env sim_env_of(struct sim_member *m);
/* The index of the member with this id; s->n if no such member was ever started. */
size_t sim_index_of(const struct sim *s, uint64_t id);
/* Drops the undelivered frames of a stream. Neither end is notified. */
void sim_drop_stream(struct sim *s, size_t from, size_t to);
/* Delivers the oldest event, but none of a paused stream. Returns false if there was none. */
bool sim_deliver_next(struct sim *s);

#endif
