/* The changed services of a host while it takes a proposed version.
 *
 * Each gets a second runner, with the proposal for its values, while its own runner gets none. The
 * second runner leaves its change undecided (change.h). So the way back needs no store and no
 * render, and the next start of the agent takes it after a crash. */
#ifndef DECREE_AGENT_PROPOSED_RUNNERS_H
#define DECREE_AGENT_PROPOSED_RUNNERS_H

#include "participant.h"
#include "proposal.h"

struct proposed_runner;

struct proposed_runners {
    /* Given. */
    struct service_set *set;
    void (*on_news)(struct proposed_runners *r);
    /* A service has failed, or is down with its previous files. Its output is still on the disk. */
    void (*on_failure)(
        struct proposed_runners *r, const struct service *s, const struct finding *f);

    /* Found. */
    const struct service **services; /* the changed services, from proposed_runners_borrow on */
    size_t n;
    struct feed_values values;

    /* Private. */
    const struct host_call *call;
    struct proposed_runner *all;
    struct mirror *mirror;
    struct texts lent;
    struct arena memory;
    struct runner_env env;
    struct feeds feeds;
    bool is_started, is_ending;
};

/* After the given members. */
void proposed_runners_init(struct proposed_runners *r);
/* After the first configuration: takes back the new services that a crashed agent has held. */
void proposed_runners_recover(struct proposed_runners *r);

/* Takes the called services away from their own runners, and the values out of the proposal. The
 * call is borrowed until proposed_runners_end. */
void proposed_runners_borrow(
    struct proposed_runners *r, struct proposal *p, const struct host_call *call);
/* Whether the own runners have no work. If not, they come to rest. */
bool proposed_runners_are_free(const struct proposed_runners *r);
/* As in struct participant_facts. */
int64_t proposed_runners_put_revision(const struct proposed_runners *r);
/* They stage and check their files. After a failure none starts. */
int proposed_runners_start(
    struct proposed_runners *r, const struct proposal *p, struct err *reterr);
void proposed_runners_swap(struct proposed_runners *r);
/* Call it after all news: it also lets the reloads go on that wait for the swap of other files. */
enum changes_state proposed_runners_look(struct proposed_runners *r);
/* NULL unless the service is one of them, and runs. */
const struct runner *proposed_runners_find(const struct proposed_runners *r, const char *name);

/* Whether a live key of a changed service has changed since the last call. */
bool proposed_runners_take_live_news(struct proposed_runners *r);
/* While they hold their files: they take the live keys of these values, and keep all other keys. */
void proposed_runners_renew(struct proposed_runners *r, const struct proposal *p);

/* Leads to CHANGES_NONE; call it until then. revision: of the written version; 0: they roll back.
 */
void proposed_runners_conclude(struct proposed_runners *r, int64_t revision);
/* They wait for no command. The next start of the agent rolls back. */
void proposed_runners_abandon(struct proposed_runners *r);
/* In CHANGES_NONE: the own runners go on. */
void proposed_runners_end(struct proposed_runners *r, bool is_written);

#endif
