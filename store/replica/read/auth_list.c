/* Lists of users, of roles, or of a role's permissions. Each may have megabytes.
 * So a turn answers only one, and the owners of the calls take turns.
 *
 * An entry that changes users or roles waits for an open visit. The next call then waits for all
 * entries that were committed meanwhile. */
#include "auth_list.h"

#include "access.h"
#include "call_queue.h"

struct auth_list {
    struct call_queue queue;
    struct list open;   /* at most one call */
    uint64_t held_back; /* entries up to this index have waited for a list */
};

static const struct call_state listing;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    call_queue_init(&s->auth_list->queue);
    list_init(&s->auth_list->open);
}

void auth_list_add(struct store *s, struct store_call *c)
{
    decree_assert(c->payload_ == NULL && (c->kind != STORE_AUTH_VISIT || c->part != NULL));
    call_queue_add(s, &s->auth_list->queue, c);
}

bool auth_list_holds_back(struct store *s)
{
    struct auth_list *x = s->auth_list;

    decree_assert(s->applied < s->commit);
    x->held_back = list_empty(&x->open) ? x->held_back : s->commit;
    return !list_empty(&x->open);
}

static void answer(struct store *s, struct store_call *c)
{
    struct store_reply reply = {0};
    _cleanup_arena_ struct arena arena = {0};
    int err = access_check_read(s, c, NULL);

    err = err < 0 ? err : access_answer(s, c, &arena, &reply.auth);
    call_answer(s, c, err, err < 0 ? NULL : &reply);
}

static bool turn(struct store *s)
{
    struct auth_list *x = s->auth_list;
    struct store_call *c;

    decree_assert(list_count(&x->open) <= 1);
    if (s->closed) {
        return false;
    }
    if (list_empty(&x->open) && s->applied >= x->held_back && !call_queue_is_empty(&x->queue)) {
        call_move(s, call_queue_next(&x->queue), &listing, &x->open);
    }
    c = call_first(&x->open);
    if (c != NULL && c->kind == STORE_AUTH_VISIT) {
        (void)c->part(c, &(struct store_part){0});
    } else if (c != NULL) {
        answer(s, c);
    }
    return !list_empty(&x->open) || !call_queue_is_empty(&x->queue);
}

static void abort_list(struct store *s, int status)
{
    decree_assert(status < 0);
    if (!list_empty(&s->auth_list->open)) {
        call_answer(s, call_first(&s->auth_list->open), status, NULL);
    }
}

static void deinit(struct store *s)
{
    decree_assert(list_empty(&s->auth_list->open));
    call_queue_deinit(&s->auth_list->queue);
}

const struct replica_part auth_list_part = {
    REPLICA_STATE(auth_list), .init = init, .turn = turn, .abort = abort_list, .deinit = deinit};
