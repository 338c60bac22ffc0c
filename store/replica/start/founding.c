/* All founders write the same first entry from the same list, so they agree on their configuration
 * before the first message. Raft does not run until this entry is durable. */
#include "founding.h"

#include <errno.h>

#include "links.h"

struct founding {
    struct wal_append_req req;
    struct wal_entry entries[FOUNDING_ENTRIES_MAX];
};

void founding_campaign_if_alone(struct store *s)
{
    const struct raft_conf *conf = raft_conf(s->raft);

    decree_assert(s->state == REPLICA_RUNNING); /* the founding entry is durable */
    if (conf->n == 1 && conf->members[0].id == s->id && !conf->members[0].learner) {
        (void)replica_step(s, &(struct raft_event){.type = RAFT_EV_CAMPAIGN});
        replica_mark(s);
    }
}

bool replica_is_alone(const struct store *s)
{
    decree_assert(s->raft != NULL);
    return raft_conf(s->raft)->n == 1;
}

static void drop_entries(struct founding *f)
{
    for (size_t i = 0; i < FOUNDING_ENTRIES_MAX; i++) {
        f->entries[i].payload = buf_unref(f->entries[i].payload);
    }
}

static void on_done(struct wal_append_req *req, int status)
{
    struct store *s = req->data;

    decree_assert(s->founding->entries[0].payload != NULL);
    drop_entries(s->founding);
    if (status == 0 && (s->state == REPLICA_FOUNDING || s->state == REPLICA_FORCING)) {
        s->state = REPLICA_RUNNING;
        replica_mark(s);
        founding_campaign_if_alone(s);
    }
}

int founding_write(
    struct store *s, const struct raft_entry *entries_consume, size_t n, uint64_t vote, struct err *reterr)
{
    struct founding *f = s->founding;

    decree_assert(f->entries[0].payload == NULL && n <= FOUNDING_ENTRIES_MAX);
    decree_assert(entries_consume[n - 1].type == RAFT_ENTRY_CONF);
    for (size_t i = 0; i < n; i++) {
        f->entries[i] = (struct wal_entry){.index = entries_consume[i].id.index,
            .term = entries_consume[i].id.term,
            .type = (uint8_t)entries_consume[i].type,
            .payload = entries_consume[i].payload};
    }
    f->req = (struct wal_append_req){.has_hard = true,
        .term = entries_consume[0].id.term,
        .vote = vote,
        .entries = f->entries,
        .n_entries = n,
        .cb = on_done,
        .data = s};
    if (wal_append(s->wal, &f->req) != 0) {
        drop_entries(f);
        return err_set(reterr, -ENOSPC,
            "%s: no room for the log: free some space on this disk, then start the member again",
            s->o.data_dir);
    }
    return 0;
}

int founding_begin(
    struct store *s, const struct replica_options *o, struct raft_entry *ret, struct err *reterr)
{
    int err;

    decree_assert(members_find(o->founders, s->id) != NULL);
    *ret = raft_bootstrap_entry(links_conf_payload(o->founders)); /* equal bytes at every founder */
    err = founding_write(s, ret, 1, RAFT_NONE, reterr);
    if (err == 0) {
        s->state = REPLICA_FOUNDING;
        log_info("founding cluster=%016" PRIx64 " member=%016" PRIx64 " name=%s members=%zu dir=%s",
            s->cluster_id, s->id, o->name, o->founders->n, o->data_dir);
    }
    return err;
}

static void deinit(struct store *s)
{
    decree_assert(s->state == REPLICA_STOPPED);
    drop_entries(s->founding);
}

const struct replica_part founding_part = {REPLICA_STATE(founding), .deinit = deinit};
