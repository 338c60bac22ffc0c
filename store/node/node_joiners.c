/* Each question starts a linearizable read of the list of members. The read's callback answers it,
 * or a tick after the time is up. */
#include "node_joiners.h"

#include "alloc.h"

/* Everybody who reaches the port can ask, hang up and ask again. Beyond this number a process gets
 * this member's own table at once, which costs no read. */
enum { WAITING_MAX = 256 };

struct joiner {
    struct list link;
    struct node_joiners *all;
    uint64_t question;
    unsigned ticks_left;
    struct store_call call;
};

void node_joiners_init(
    struct node_joiners *j, struct store *replica, struct peers *peers, unsigned patience_ticks)
{
    *j =
        (struct node_joiners){.replica = replica, .peers = peers, .patience_ticks = patience_ticks};
    list_init(&j->waiting);
}

/* agreed: a linearizable read has just succeeded, so this member's table is up to date. */
static void answer(struct joiner *x, bool agreed)
{
    struct node_joiners *j = x->all;
    _cleanup_strbuf_ struct strbuf table = {0};

    (void)replica_join_answer(j->replica, agreed, &table);
    list_del(&x->link);
    j->n_waiting--;
    peers_tell_members(j->peers, x->question, strbuf_bytes(&table));
    free(x);
}

static void on_read(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    answer(call->data, status == 0);
}

void node_joiners_add(struct node_joiners *j, uint64_t question)
{
    struct joiner *x = xcalloc(1, sizeof(*x));

    x->all = j;
    x->question = question;
    x->ticks_left = j->patience_ticks;
    x->call = (struct store_call){.kind = STORE_MEMBER_LIST,
        .member_list = {.linearizable = true},
        .by.is_member = true,
        .cb = on_read,
        .data = x};
    list_add_tail(&j->waiting, &x->link);
    if (++j->n_waiting > WAITING_MAX) {
        answer(x, false);
        return;
    }
    store_submit(j->replica, &x->call);
}

void node_joiners_tick(struct node_joiners *j)
{
    list_for_each_safe (it, &j->waiting) {
        struct joiner *x = list_entry(it, struct joiner, link);

        if (x->ticks_left-- == 0) {
            store_cancel(j->replica, &x->call);
            answer(x, false);
        }
    }
}
