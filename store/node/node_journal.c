/* Turns the effects of applied entries into records of the journal. A record depends on the entry
 * and the replicated state alone, so all members write the same records. */
#include <inttypes.h>

#include "auth.h"
#include "clock.h"
#include "entry_codec.h"
#include "journal.h"
#include "mvcc.h"
#include "node_impl.h"
#include "secret_keys.h"

static uint64_t wall_ms(void *data _unused_)
{
    return clock_wall_ms();
}

/* Leaves the absent fields undefined: each put would pay for clearing them. */
static void record_init(struct journal_record *r, const struct entry *e, struct bytes action)
{
    struct bytes user = e->by.user != NULL ? bytes_str(e->by.user) : e->author;

    r->time_ms = e->time_ms;
    r->revision = 0;
    r->present = 0;
    journal_record_set(r, JOURNAL_ACTION, action);
    if (user.len != 0) {
        journal_record_set(r, JOURNAL_USER, user);
    }
}

static void keep_marks(struct node *n, struct bytes marks)
{
    strbuf_clear(&n->marks.text);
    strbuf_append_bytes(&n->marks.text, marks);
}

/* on_key does not see the marks that come with a snapshot. */
static void on_begin(void *data, uint64_t index, struct mvcc *keyspace)
{
    struct node *n = data;

    if (index != n->marks.next_index) {
        const struct range_request request = {.key = BYTES_LITERAL(SECRET_MARKS)};
        struct range_reply reply = {0};
        struct arena arena = {0};

        (void)mvcc_range(keyspace, &request, &arena, &reply);
        keep_marks(n, reply.n_kvs > 0 ? reply.kvs[0].value : (struct bytes){0});
        n->marks.old_bytes = 0;
        arena_deinit(&arena);
    }
}

static void on_key(void *data, uint64_t index, const struct entry *e, const struct mvcc_change *c)
{
    struct node *n = data;
    bool is_secret = secret_is_hidden(strbuf_bytes(&n->marks.text), c->key);
    struct journal_record r;

    /* Old and new marks both count until the entry ends: a deletion of all keys removes the marks
     * before some of the secrets. */
    if (bytes_eq(c->key, BYTES_LITERAL(SECRET_MARKS))) {
        strbuf_append_char(&n->marks.text, '\n');
        n->marks.old_bytes = n->marks.text.len;
        strbuf_append_bytes(&n->marks.text, c->exists ? c->value : (struct bytes){0});
    }
    record_init(&r, e,
        c->exists                           ? BYTES_LITERAL("put")
            : e->type == ENTRY_LEASE_EXPIRE ? BYTES_LITERAL("expire")
            : e->type == ENTRY_LEASE_REVOKE ? BYTES_LITERAL("revoke")
                                            : BYTES_LITERAL("delete"));
    r.revision = c->revision;
    journal_record_set(&r, JOURNAL_KEY, c->key);
    if (c->existed) {
        journal_record_set(&r, JOURNAL_OLD_VALUE, is_secret ? BYTES_LITERAL("") : c->old_value);
    }
    if (c->exists) {
        journal_record_set(&r, JOURNAL_VALUE, is_secret ? BYTES_LITERAL("") : c->value);
    }
    if (is_secret) {
        journal_record_set(&r, JOURNAL_DETAIL, BYTES_LITERAL(SECRET_DETAIL));
    }
    journal_add(node_journal(data), journal_section_of(c->key), index, &r);
}

/* A change may carry secrets. Its record gets only the fields named here, and none for an action
 * without a row. */
enum { SHOW_NAME = 1, SHOW_ROLE = 2, SHOW_KEYS = 4, SHOW_RIGHTS = 8 };
static const struct {
    const char *name;
    unsigned shows;
} auth_actions[AUTH_ACTION_END] = {
    [AUTH_ENABLE] = {"auth enable", 0},
    [AUTH_DISABLE] = {"auth disable", 0},
    [AUTH_SET_SECRET] = {"first login", 0},
    [AUTH_USER_ADD] = {"user add", SHOW_NAME},
    [AUTH_USER_DELETE] = {"user delete", SHOW_NAME},
    [AUTH_USER_SET_HASH] = {"user passwd", SHOW_NAME},
    [AUTH_USER_GRANT] = {"user grant-role", SHOW_NAME | SHOW_ROLE},
    [AUTH_USER_REVOKE] = {"user revoke-role", SHOW_NAME | SHOW_ROLE},
    [AUTH_ROLE_ADD] = {"role add", SHOW_ROLE},
    [AUTH_ROLE_DELETE] = {"role delete", SHOW_ROLE},
    [AUTH_ROLE_GRANT] = {"role grant-permission", SHOW_ROLE | SHOW_KEYS | SHOW_RIGHTS},
    [AUTH_ROLE_REVOKE] = {"role revoke-permission", SHOW_ROLE | SHOW_KEYS},
    [AUTH_CA_SET] = {"new CA", 0},
    [AUTH_TOKEN_ADD] = {"token create", 0},
    [AUTH_TOKEN_DELETE] = {"token delete", 0},
    [AUTH_REGISTER] = {"register key", SHOW_NAME},
};

static void on_auth(void *data, uint64_t index, const struct entry *e)
{
    const struct auth_change *c = &e->auth;
    const char *name = auth_actions[c->action].name;
    unsigned shows = auth_actions[c->action].shows;
    _cleanup_strbuf_ struct strbuf detail = {0};
    struct journal_record r;

    record_init(&r, e, bytes_str(name != NULL ? name : "auth change"));
    if ((shows & SHOW_NAME) != 0) {
        strbuf_printf(&detail, "user=%s", c->name);
    }
    if ((shows & SHOW_ROLE) != 0) {
        strbuf_printf(&detail, "%srole=%s", detail.len != 0 ? " " : "", c->role);
    }
    if ((shows & SHOW_RIGHTS) != 0) {
        strbuf_printf(&detail, " rights=%s%s", (c->rights & AUTH_READ) != 0 ? "read" : "",
            (c->rights & AUTH_WRITE) != 0 ? "write" : "");
    }
    if ((shows & SHOW_KEYS) != 0) {
        journal_record_set(&r, JOURNAL_KEY, c->key);
        journal_record_set(&r, JOURNAL_RANGE_END, c->range_end);
    }
    journal_record_set(&r, JOURNAL_DETAIL, strbuf_bytes(&detail));
    journal_add(node_journal(data), JOURNAL_ADMIN, index, &r);
}

/* Such an entry has neither time nor user. The member that took the call records both
 * (store/api/login/audit.c). */
static void on_members(void *data, uint64_t index, const struct members *now)
{
    _cleanup_strbuf_ struct strbuf detail = {0};
    struct journal_record r = {0};

    for (size_t i = 0; i < now->n; i++) {
        const struct store_member *m = &now->list[i];

        strbuf_printf(&detail, "%s%016" PRIx64 " %s%s", i > 0 ? ", " : "", m->id,
            m->n_peer_urls > 0 ? m->peer_urls[0] : "",
            m->relay         ? " relay"
                : m->learner ? " learner"
                             : "");
    }
    journal_record_set(&r, JOURNAL_ACTION, BYTES_LITERAL("members"));
    journal_record_set(&r, JOURNAL_DETAIL, strbuf_bytes(&detail));
    journal_add(node_journal(data), JOURNAL_ADMIN, index, &r);
}

static void on_applied(void *data, uint64_t index)
{
    struct node *n = data;

    if (n->marks.old_bytes != 0) {
        _cleanup_strbuf_ struct strbuf both = n->marks.text;

        n->marks.text = (struct strbuf){0};
        keep_marks(n, bytes_skip(strbuf_bytes(&both), n->marks.old_bytes));
        n->marks.old_bytes = 0;
    }
    n->marks.next_index = index + 1;
    journal_applied(node_journal(data), index);
}

void node_journal_open(struct node *n, uint64_t bytes)
{
    static const struct replica_observer observer = {.wall_ms = wall_ms,
        .begin = on_begin,
        .key = on_key,
        .auth = on_auth,
        .members = on_members,
        .applied = on_applied};
    struct journal_options options = {.data_dir = n->data_dir, .bytes = bytes};

    if (n->force_due || replica_is_new(n->replica)) {
        options.fork_index = replica_position(n->replica).index + 1;
    }
    n->journal = journal_open(n->loop, &options);
    n->env.observer = &observer;
}

struct journal *node_journal(struct node *n)
{
    return n->journal;
}
