/* A process that wants to join gets the table of members. Each question starts a linearizable read
 * of the list of members. The read's callback answers it, or a tick after the time is up. */
#include "node_impl.h"

#include "alloc.h"

/* Everybody who reaches the port can ask, hang up and ask again. Beyond this number a process gets
 * this member's own table at once, which costs no read. */
enum { WAITING_MAX = 256 };

struct joiner {
    struct list link;
    struct node *node;
    uint64_t question;
    unsigned ticks_left;
    struct store_call call;
};

/* agreed: a linearizable read has just succeeded, so this member's table is up to date. */
static void answer(struct joiner *x, bool agreed)
{
    struct node *n = x->node;
    _cleanup_strbuf_ struct strbuf table = {0};

    (void)replica_join_answer(n->replica, agreed, &table);
    list_del(&x->link);
    n->n_joiners--;
    peers_tell_members(n->peers, x->question, strbuf_bytes(&table));
    free(x);
}

static void on_read(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    answer(call->data, status == 0);
}

void node_joiners_add(void *node, uint64_t question)
{
    struct node *n = node;
    struct joiner *x = xcalloc(1, sizeof(*x));

    x->node = n;
    x->question = question;
    x->ticks_left = n->joiner_ticks;
    x->call = (struct store_call){.kind = STORE_MEMBER_LIST,
        .member_list = {.linearizable = true},
        .by.is_member = true,
        .cb = on_read,
        .data = x};
    list_add_tail(&n->joiners, &x->link);
    if (++n->n_joiners > WAITING_MAX) {
        answer(x, false);
        return;
    }
    store_submit(n->replica, &x->call);
}

void node_joiners_tick(struct node *n)
{
    list_for_each_safe (it, &n->joiners) {
        struct joiner *x = list_entry(it, struct joiner, link);

        if (x->ticks_left-- == 0) {
            store_cancel(n->replica, &x->call);
            answer(x, false);
        }
    }
}
