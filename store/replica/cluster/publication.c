/* After each start a member proposes an entry with its name and client URLs, again and again until
 * the table of members shows them. */
#include "proposals.h"

struct publication {
    unsigned ticks; /* until the next attempt; 0 = now */
    bool done;
    bool ready;     /* for good: a member that joins later makes no other member unready */
    unsigned waits; /* ticks spent on waiting for the other members, or for the promotion */
};

/* A member which has not started yet has no link, and nobody waits for it. */
static bool others_are_published(const struct store *s)
{
    decree_assert(s->publication->done && !s->publication->ready);
    for (size_t i = 0; i < s->members.n; i++) {
        const struct store_member *m = &s->members.list[i];

        if (m->incarnation == 0 && !m->relay && m->id != s->id &&
            s->env->connected_since(s->env->data, m->id, replica_now(s))) {
            return false;
        }
    }
    return true;
}

static bool turn(struct store *s)
{
    struct publication *x = s->publication;
    struct bytes urls[MEMBERS_URLS_MAX];
    struct entry e = {.type = ENTRY_PUBLISH,
        .publish = {.id = s->id,
            .incarnation = s->incarnation,
            .name = bytes_str(s->o.name),
            .urls = urls,
            .n_urls = s->o.n_client_urls}};

    if ((x->done && x->ready) || s->incarnation == 0 || s->status.leader == RAFT_NONE) {
        return false;
    }
    decree_assert(s->o.n_client_urls <= ARRAY_SIZE(urls)); /* startup.c refuses more */
    for (size_t i = 0; i < s->o.n_client_urls; i++) {
        urls[i] = bytes_str(s->o.client_urls[i]);
    }
    x->done = x->done || members_is_published(&s->members, &e.publish);
    if (x->done) {
        const struct store_member *self = members_find(&s->members, s->id);

        /* An operator who sees a healthy new voter may stop another one. */
        x->ready = x->ready || (others_are_published(s) && (self == NULL || !self->joining));
    } else if (x->ticks == 0) {
        x->ticks = s->o.election_ticks;
        proposals_add_own(s, &e);
    }
    return false;
}

static void tick(struct store *s)
{
    struct publication *x = s->publication;

    decree_assert(x->ticks <= s->o.election_ticks && x->waits <= s->o.election_ticks);
    x->ticks -= x->ticks > 0;
    if (x->done && !x->ready) {
        x->ready = ++x->waits >= s->o.election_ticks;
    }
}

bool store_urls_are_known(struct store *s)
{
    decree_assert(!s->publication->ready || s->incarnation != 0);
    return s->publication->ready || s->incarnation == 0;
}

/* A received snapshot may hold an older table of members. */
static void publish_again(struct store *s, int status)
{
    decree_assert(status < 0);
    s->publication->done = false;
}

const struct replica_part publication_part = {
    REPLICA_STATE(publication), .tick = tick, .turn = turn, .abort = publish_again};
