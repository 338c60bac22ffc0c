/* Situations at which several tests begin. A test fails if its situation cannot be reached. */
#ifndef DECREE_TESTS_REPLICA_SCENE_H
#define DECREE_TESTS_REPLICA_SCENE_H

#include "replica_sim.h"

/* Starts all members that are not running. */
void scene_start_all(struct sim *s);
/* Founds and starts a cluster of n members. Returns the leader. Calls sim_init. */
size_t scene_cluster(struct sim *s, size_t n);
/* The same with three members, which have also published their names. */
size_t scene_three_at_rest(struct sim *s);

/* Puts n keys "/000000", "/000001", … with the value "old", by txns of a hundred puts at member
 * i. */
void scene_fill(struct sim *s, size_t i, int n);
/* Makes n puts at member i, to the keys "/k0" to "/k49" in turn. */
void scene_put_many(struct sim *s, size_t i, int n, size_t value_bytes);
/* Founds a cluster of three, and stops a follower before n keys "/k0", "/k1", … are written: the
 * leader cuts the part of the log that the follower needs. Returns the leader. Calls sim_init. */
size_t scene_leave_behind(struct sim *s, int n, size_t value_bytes, size_t *ret_behind);

/* Asks member `at` to promote the learner m until it succeeds, for ten seconds at most. */
void scene_wait_promoted(struct sim *s, size_t at, size_t m);
/* Adds a learner by a call to member `at`, starts it and promotes it. Returns its index. */
size_t scene_grow(struct sim *s, size_t at);
/* The number of members in the list of member i. */
size_t scene_count_members(struct sim *s, size_t i);

#endif
