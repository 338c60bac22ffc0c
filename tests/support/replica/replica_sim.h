/* A cluster in one thread, for unit tests of the replica: virtual time, a queue of frames, disks in
 * memory. Equal tests run equally. */
#ifndef DECREE_TESTS_REPLICA_SIM_H
#define DECREE_TESTS_REPLICA_SIM_H

#include "replica.h"
#include "wal_disk_mem.h"

enum { SIM_MEMBERS_MAX = 6, SIM_HEARTBEAT_MS = 100, SIM_ELECTION_TICKS = 10, SIM_PORT = 2380 };

struct sim;

struct sim_member {
    struct sim *sim;
    size_t i;
    uint64_t id;
    struct wal_mem *mem;
    struct replica_env env;
    struct store *replica; /* NULL: not running */
    bool cut;              /* loses all frames to and from this member */
    char host[16];         /* its present address; hI at first */
    char stated[32];       /* the URL in its options */
    bool has_more;         /* its last turn has asked for another */
    bool joins;            /* was added later; false: a founder */
    bool removed;          /* stopped, since it has applied its own removal */
    unsigned lost;         /* number of wiped disks */
    struct list unsent;    /* frames that wait for env->flush */
    uint64_t chance;
};

/* An undelivered frame, or event of a stream. */
enum sim_event_kind { SIM_FRAME, SIM_READY, SIM_STREAM, SIM_REPLY, SIM_DOWN, SIM_CUT };
struct sim_event {
    struct list link;
    enum sim_event_kind kind;
    size_t from, to;
    bool again; /* the second delivery of a replayed frame */
    struct buf *body;
};

struct sim {
    size_t n; /* the founders come first */
    size_t founders;
    uint64_t now_ms;
    struct sim_member members[SIM_MEMBERS_MAX];
    struct list events;
    bool paused[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX];   /* [from][to]: the receiver pauses it */
    size_t on_way[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX]; /* bytes in the stream */
    bool full[SIM_MEMBERS_MAX][SIM_MEMBERS_MAX];
    bool replay;               /* every frame arrives again, after all other frames */
    size_t n_streams; /* opened so far */
    uint64_t stream_cut_after; /* bytes after which the stream breaks, once; 0: never */
    /* options of all members; set them before sim_start */
    uint64_t snapshot_count, snapshot_keep, quota_bytes;
    bool snapshot_by_size;
    struct retention_rule retention;
    bool force_new_cluster; /* option of members started from now on */
};

void sim_init(struct sim *s, size_t n);
void sim_deinit(struct sim *s);
/* Starts a member from its disk. The test fails if the member refuses to start. */
void sim_start(struct sim *s, size_t i);
int sim_try_start(struct sim *s, size_t i, const char *name, const char *token, struct err *reterr);
/* Gives a stopped member another address, also in its options. The list of members has the old one.
 */
void sim_move(struct sim *s, size_t i, const char *host);
/* Makes a disk for one more member with the URL http://hI:2380, and returns its index I. The member
 * can be started when sim_add has added it. */
size_t sim_grow(struct sim *s);
/* Gives a stopped member an empty disk. */
void sim_wipe(struct sim *s, size_t i);
/* Stops a member like kill -9: written data can still be read, unwritten data is lost. */
void sim_kill(struct sim *s, size_t i);
void sim_stop(struct sim *s, size_t i);

/* Runs a turn of each member with work, and delivers some frames. Returns false if there was
 * nothing to do at the present time. */
bool sim_round(struct sim *s);
/* Runs rounds until there is nothing left to do at the present time. */
void sim_settle(struct sim *s);
/* Lets time go on, in steps of 10 ms. */
void sim_run(struct sim *s, uint64_t ms);
/* Runs until all members that are running and not cut off agree on a leader among them. Returns its
 * index. */
size_t sim_elect(struct sim *s);

/* A call and its reply. sim_call and the functions below run the cluster until the reply is there,
 * for ten seconds of virtual time at most, and return the status. */
struct sim_call {
    struct store_call call;
    bool done;
    int status;
    struct store_header header;
    struct lease_reply lease; /* without the keys */
    int64_t deleted, count;
    bool succeeded;
    size_t n_members, n_alarms;
    struct store_alarm alarm; /* the first alarm */
    struct store_hash_reply hash;
    char value[64], name[64]; /* of the first key, of the first member; value: silent voters */
    uint64_t added;           /* id of an added member */
};
void sim_submit(struct sim *s, size_t i, struct sim_call *c);
int sim_call(struct sim *s, size_t i, struct sim_call *c);
int sim_put(struct sim *s, size_t i, const char *key, const char *value);
/* A linearizable read. c->value gets the value. */
int sim_get(struct sim *s, size_t i, const char *key, struct sim_call *c);
/* Asks member i for a change of the members. */
int sim_change(struct sim *s, size_t i, enum store_kind kind, uint64_t id);
/* Adds member m of sim_grow, and notes its id. */
int sim_add(struct sim *s, size_t i, size_t m, bool learner);
/* Fails the test unless all running members have the same keyspace. */
void sim_assert_equal(struct sim *s);

#endif
