/* Shared by the files of a node: node.c opens and stops it, node_loop.c runs the replica's turns,
 * node_links.c talks to the other members, node_joiners.c answers processes that want to join,
 * node_options.c fills in defaults. */
#ifndef DECREE_STORE_NODE_NODE_IMPL_H
#define DECREE_STORE_NODE_NODE_IMPL_H

#include "list.h"
#include "node.h"
#include "node_vitals.h"
#include "peer.h"
#include "replica.h"

/* How long messages to a member and their acknowledgements have taken. */
struct node_round_trips {
    uint64_t id;
    struct store_histogram times;
};

/* node_stop moves a leader from RUNNING to LEAVING while it hands leadership over, and everything
 * else straight to STOPPING. */
enum node_state { NODE_OPENING, NODE_RUNNING, NODE_LEAVING, NODE_STOPPING };

struct node {
    enum node_state state;
    uv_loop_t *loop;
    struct store *replica;
    struct peers *peers; /* NULL until the replica is open, and after the links are closed */
    const struct peer_tls *peer_tls;
    struct replica_env env;
    struct {
        struct strbuf text; /* the value of SECRET_MARKS, after old_bytes of earlier values */
        size_t old_bytes;
        uint64_t next_index; /* the text is valid before this entry */
    } marks;
    struct journal *journal; /* owned; NULL: off */
    struct list joiners;     /* owned; their reads of the members are under way */
    unsigned n_joiners;
    unsigned joiner_ticks; /* for such a read; then the joiner gets this member's own table */
    struct node_vitals vitals;
    struct node_round_trips round_trips[PEER_MEMBERS_MAX]; /* of the linked members, then zeros */
    uint64_t measured_ms;                                  /* when they were measured last */
    uint64_t random;                                       /* state of splitmix */
    bool force_due; /* --force-new-cluster is under way; node_force_note records it when it is done
                     */
    bool due;       /* there is work for another turn */
    struct store_histogram iterations; /* durations of the loop's iterations, without sleep */
    uint64_t turn_ns,
        slept_ns; /* when node_turn ran last, and how long the loop had slept until then */
    uv_timer_t tick;
    uv_timer_t limit;        /* LEAVING: ends the wait for another leader */
    uv_poll_t disk;          /* of disk_fd */
    int disk_fd;             /* an eventfd, which the log's threads write */
    char *data_dir, *name;   /* owned */
    struct members founders; /* in the options */
    char *advertised_urls;   /* owned; peer URLs from the options, with commas */
    bool is_listed;          /* the list of members has had these URLs since the start */
    void (*ended)(void *data, const char *why); /* NULL after the call */
    void *ended_data;
    char *ended_why;  /* owned; the text for `ended`, NULL while the member may stay */
    unsigned handles; /* not closed yet */
    node_stop_cb stopped;
    void *stopped_data;
};

/* ---- node.c ---- */

/* Runs after each turn. Reports the end of the membership, or goes on with a stop after another
 * member has taken the lead. */
void node_after_turn(struct node *n);
/* This member must stop and not come back. The owner learns it after the turn, outside the
 * callbacks of the links, and may close them. */
void node_end_for_good(struct node *n, char *why_consume);
/* The same for a removed member. by: the member which reports the removal, 0 if this member's own
 * log does. */
void node_removed(struct node *n, uint64_t by);
/* A handle is closed, or a request has ended. After the last of them, frees the node and runs the
 * callback of node_stop. */
void node_release(struct node *n);

/* ---- node_loop.c ---- */

void node_loop_init(struct node *n);
/* Starts the clock: one tick of the replica every tick_ms. */
void node_loop_start(struct node *n, unsigned tick_ms);
/* Closes the handles; each calls node_release later. */
void node_loop_close(struct node *n);
/* Makes the loop read the results of the log's thread. Callable from any thread. */
void node_wake_disk(void *data);

/* ---- node_links.c ---- */

/* Sets the functions of env which concern links. */
void node_links_env(struct replica_env *env);
/* Opens the links to the other members and listens for theirs. */
int node_links_open(
    struct node *n, const struct node_options *o, uint64_t incarnation, struct err *reterr);
/* Measures the links once a second. Call it at each tick. */
void node_links_tick(struct node *n);
/* Makes the links match the replica's table of members. */
void node_links_update(struct node *n);

/* ---- node_join.c: this member joins ---- */

/* Implements replica_options.join. Asks the members in `founders`, at their peer URLs, until an
 * answer comes from a linearizable read. If there is none, *ret is the newest answer. Blocks, up to
 * 5 s for each silent URL. -EHOSTUNREACH if nobody answers, DECREE_EINVALID_CONFIG if `founders`
 * lists only `self`. */
int node_join_ask(void *node, const struct members *founders, const struct store_member *self,
    struct members_answer *ret, struct err *reterr);
/* Refuses a list without another member to ask. */
int node_join_check(const struct members *founders, struct err *reterr);

/* ---- node_joiners.c: other processes join ---- */

/* Implements peers_ops.members. Answers now or later, through peers_tell_members. */
void node_joiners_add(void *node, uint64_t question);
void node_joiners_tick(struct node *n);

/* ---- node_journal.c ---- */

/* Opens the journal and lets it observe the replica. Call it before the first turn. */
void node_journal_open(struct node *n, uint64_t bytes);

/* ---- node_options.c ---- */

/* Replaces zeros by defaults. DECREE_EINVALID_CONFIG if the timeouts do not fit together. */
int node_options_complete(struct node_options *o, struct err *reterr);
/* Parses initial_cluster; without it, this member alone. The caller frees *ret. */
int node_options_founders(const struct node_options *o, struct members *ret, struct err *reterr);

#endif
