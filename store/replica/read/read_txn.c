/* Txns without writes. A txn sees a single state. So while a large txn is at work, over several
 * turns, the keyspace is closed: no entry is applied, and no other read is answered.
 *
 *     served --few keys--> answered
 *         `--many--> at work, a step in each turn --> answered */
#include "read_txn.h"

#include "calls.h"
#include "txn_cost.h"

struct read_txn {
    struct list call;       /* the txn's call; empty if its owner has cancelled it */
    struct mvcc_work *work; /* NULL: no txn is at work */
    struct arena arena;     /* of its reply */
    struct store_reply reply;
};

static const struct call_state at_work;

static void init(struct store *s)
{
    decree_assert(s->raft == NULL);
    list_init(&s->read_txn->call);
}

static void on_part(void *data, const struct store_part *part)
{
    struct store *s = data;
    struct store_call *c = call_first(&s->read_txn->call);

    decree_assert(s->read_txn->work != NULL);
    if (c != NULL) {
        (void)c->part(c, part);
    }
}

static void end(struct store *s)
{
    decree_assert(s->closed && s->read_txn->work != NULL);
    s->read_txn->work = mvcc_work_close(s->read_txn->work);
    s->closed = false;
}

static bool turn(struct store *s)
{
    struct read_txn *x = s->read_txn;
    size_t given = replica_work_steps(), steps = given;
    struct store_call *c;
    int rc;

    if (x->work == NULL) {
        return false;
    }
    decree_assert(s->closed);
    replica_mark(s); /* all other work waits for the keyspace */
    rc = call_first(&x->call) != NULL ? mvcc_work_step(x->work, &steps) : 0;
    rc = txn_cost_status(s) < 0 ? txn_cost_status(s) : rc;
    replica_count_read(s, 4 * (given - steps), 0); /* a step may be 512 bytes */
    c = call_first(&x->call); /* the owner may have cancelled the call at a part */
    if (c != NULL && rc > 0) {
        MARK("txn_read_takes_many_turns");
        call_extend(s, c);
        return true;
    }
    end(s);
    if (c != NULL) {
        call_answer(s, c, rc, rc < 0 ? NULL : &x->reply);
    }
    arena_deinit(&x->arena);
    return false;
}

void read_txn_serve(struct store *s, struct store_call *c)
{
    struct read_txn *x = s->read_txn;
    struct mvcc_answer answer = {.part = c->part != NULL ? on_part : NULL,
        .may_read = txn_cost_may_read,
        .data = s,
        .own = replica_own_keys()};

    decree_assert(c->kind == STORE_TXN && !s->closed);
    call_move(s, c, &at_work, &x->call);
    x->reply = (struct store_reply){.header = store_header(s)};
    x->arena = (struct arena){.limit = READ_ARENA_BYTES_MAX};
    txn_cost_begin(s, c->visits_, false);
    x->work = mvcc_work_txn(s->mvcc, &c->txn, &x->arena, &answer, &x->reply.txn);
    s->closed = true;
    (void)turn(s);
}

static void give_up(struct store *s, int status)
{
    struct read_txn *x = s->read_txn;

    decree_assert(status < 0 && (x->work != NULL || list_empty(&x->call)));
    if (x->work == NULL) {
        return;
    }
    if (call_first(&x->call) != NULL) {
        call_refuse(s, call_first(&x->call), status); /* its owner may have some parts already */
    }
    end(s);
    arena_deinit(&x->arena);
}

const struct replica_part read_txn_part = {
    REPLICA_STATE(read_txn), .init = init, .turn = turn, .abort = give_up};
