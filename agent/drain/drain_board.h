/* Keeps the post of this host in the store (host_exit.h), and reads the posts of the other hosts.
 * FLEET_DRAINS in fleet_keys.h has the keys.
 *
 * The name of a pool is a prefix for rollouts, followed by the name of a service. For example, a
 * host in the pools /_group/web/nginx and /_group/web/app has a single key, which lists both. */
#ifndef DECREE_AGENT_DRAIN_BOARD_H
#define DECREE_AGENT_DRAIN_BOARD_H

#include "host_exit.h"
#include "str_list.h"
#include "v3.h"

struct drain_notice {
    const char *host; /* nullptr while the agent may write no keys under a name */
    int64_t lease;
    struct drain_post post;
    struct texts own_pools;   /* the host has the files of these services */
    struct texts asked_pools; /* the rule must let it leave these */
};

/* Set the first three members and zero the rest. Then call drain_board_init. */
struct drain_board {
    struct v3_client *client;
    void (*on_news)(void *data);
    void *data;

    char *refusal; /* owned; why the store has refused the last write, or nullptr */

    /* Private. */
    char *sent;      /* owned; a text for the notice of the last request, or nullptr */
    bool is_written; /* the store has this notice */
    bool was_denied; /* the store has denied a request for this notice */
    struct v3_request *request;
    uv_timer_t timer;         /* runs during the pause after a failure */
    struct str_list keys;     /* of this host, which the store may have */
    struct str_list new_keys; /* the keys in the request under way */
    struct str_list ranges;   /* the prefixes of the keys that it reads */
    int64_t question, ticket; /* a ticket is the revision of the first write of its question */
    json_t *posts;            /* of its peers, by their keys; nullptr unless they are current */
    int64_t revision;         /* at which they were read */
    struct v3_watch *watch;
};

void drain_board_init(struct drain_board *b, uv_loop_t *loop);
/* The loop must run once more before the struct is freed. The keys go with the host's lease. */
void drain_board_close(struct drain_board *b);

/* Brings the store up to date, and returns whether it has this notice. If the post reads, the board
 * then also knows the posts of its peers. Call it after each event. */
bool drain_board_show(struct drain_board *b, const struct drain_notice *notice);
/* Asks the rule. drain_board_show must have returned true for this notice, whose post reads. A host
 * that must wait gets news of each change. */
struct drain_verdict drain_board_judge(
    struct drain_board *b, const struct drain_notice *notice, struct arena *memory);

#endif
