/* The operator of the cluster: adds, promotes, removes and updates members, and starts joining
 * members.
 *
 * The operator sends each change to a running member, and reads the member tables to learn the
 * result. A machine listed with an empty disk gets started; a machine of a removed member gets an
 * empty disk. Changes may overlap. check.c judges their results from the log.
 *
 * Machine number n ("slot") is found by its first peer address, which never changes. The item
 * `update` adds or removes a second address. */
#include "trust.h"
#include "world.h"

#include <errno.h>
#include <stdio.h>

#include "forwarded_calls.h"
#include "frame_codec.h"
#include "links.h"
#include "membership.h"
#include "raft_internal.h"

enum { PORT = 2380, READ_LATE_PERMILLE = 300 };

/* ---- members and machines ---- */

/* Does the member run on this machine? */
static bool is_at(const struct store_member *m, uint32_t slot)
{
    char url[24];

    (void)snprintf(url, sizeof(url), "http://h%u:%d", slot, PORT);
    for (size_t i = 0; i < m->n_peer_urls; i++) {
        if (strcmp(m->peer_urls[i], url) == 0) {
            return true;
        }
    }
    return false;
}

static const struct store_member *listed(const struct members *table, uint32_t slot)
{
    for (size_t i = 0; i < table->n; i++) {
        if (is_at(&table->list[i], slot)) {
            return &table->list[i];
        }
    }
    return NULL;
}

bool operator_is_gone(const struct world *w, uint64_t id)
{
    for (size_t i = 0; i < w->n_gone; i++) {
        if (w->gone[i] == id) {
            return true;
        }
    }
    return false;
}

size_t operator_slot(const struct world *w, uint64_t id)
{
    for (size_t i = 0; i < w->n; i++) {
        if (w->members[i].id == id) {
            return i;
        }
    }
    for (size_t k = 0; k < w->n; k++) {
        const struct member *via = &w->members[k];
        const struct store_member *m =
            member_is_up(via) ? members_find(replica_links(via->replica), id) : NULL;

        for (uint32_t i = 0; m != NULL && i < w->n; i++) {
            if (is_at(m, i)) {
                return i;
            }
        }
    }
    return w->n;
}

/* ---- joining ---- */

static bool can_ask(const struct member *m, const struct member *of)
{
    const struct world *w = m->w;

    return of != m && member_is_up(of) && w->links[m->i][of->i].cuts == 0 &&
        w->links[of->i][m->i].cuts == 0;
}

/* Writes a member table as the value of --initial-cluster: "m0=http://h0:2380,m1=…". */
static void write_cluster(const struct world *w, const struct members *table, struct strbuf *out)
{
    for (uint32_t i = 0; i < w->n; i++) {
        const struct store_member *m = listed(table, i);

        for (size_t k = 0; m != NULL && k < m->n_peer_urls; k++) {
            strbuf_printf(out, "%sm%u=%s", out->len == 0 ? "" : ",", i, m->peer_urls[k]);
        }
    }
}

bool operator_prepare(struct member *m)
{
    struct world *w = m->w;
    size_t first;

    if (!m->joins) {
        return true;
    }
    first = chance_below(&m->chance, w->n);
    for (size_t k = 0; k < w->n; k++) {
        struct member *via = &w->members[(first + k) % w->n];
        _cleanup_strbuf_ struct strbuf text = {0};

        if (via == m || !member_is_up(via) || listed(replica_links(via->replica), m->i) == NULL) {
            continue;
        }
        write_cluster(w, replica_links(via->replica), &text);
        members_deinit(&m->cluster);
        if (members_parse(strbuf_cstr(&text), "t", &m->cluster, NULL) < 0) {
            world_fail(w, "join: the initial cluster \"%s\" cannot be parsed", strbuf_cstr(&text));
        }
        return true;
    }
    return m->cluster.n != 0; /* no member lists m now: the list of its last start */
}

/* Does the leader known to this member still lead, with a majority behind it? */
static bool has_leader(const struct member *of)
{
    const struct store *s = of->replica;

    for (size_t i = 0; i < of->w->n; i++) {
        const struct member *m = &of->w->members[i];
        struct raft_status now;

        if (member_is_up(m) && m->id == s->status.leader && replica_leads(m->replica)) {
            raft_status(m->replica->raft, &now);
            return now.term == s->status.term && now.lease_proven;
        }
    }
    return false;
}

/* Would a linearizable read at this member succeed, and has it applied the newest configuration? */
static bool has_all_agreed(const struct member *of)
{
    return has_leader(of) && !of->replica->members_assumed &&
        of->replica->applied >= of->w->conf_index;
}

/* Asks a member for its table, as a joining member does. By chance the linearizable read behind the
 * answer takes too long, and the answer is only the member's own view. */
static bool ask(struct member *m, const struct member *of, struct members_answer *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    bool agreed = has_all_agreed(of) && !links_is_learner(of->replica) &&
        !chance_permille(&m->chance, READ_LATE_PERMILLE);

    if (!replica_join_answer(of->replica, agreed, &text)) {
        return false;
    }
    if (members_answer_decode(strbuf_bytes(&text), ret) < 0) {
        world_fail(of->w, "join: the answer of %s cannot be decoded", of->name);
    }
    return true;
}

int operator_on_join(void *data, const struct members *founders,
    const struct store_member *self _unused_, struct members_answer *ret, struct err *reterr)
{
    struct member *m = data;

    *ret = (struct members_answer){0};
    for (size_t i = 0; i < founders->n && ret->standing != MEMBERS_AGREED; i++) {
        struct member *of = &m->w->members[founders->list[i].name[1] - '0'];
        struct members_answer answer;

        if (!can_ask(m, of) || !ask(m, of, &answer)) {
            continue;
        }
        if (members_answer_is_better(&answer, ret)) {
            members_deinit(&ret->members);
            *ret = answer;
        } else {
            members_deinit(&answer.members);
        }
    }
    return ret->members.n != 0 ? 0 : err_set(reterr, -EHOSTUNREACH, "no member can be asked");
}

static void end_for_good(struct member *m)
{
    member_stop(m);
    m->removed = true;
}

static bool is_in_conf(const struct world *w, uint64_t id)
{
    return raft_conf_find(&w->conf, id) != NULL;
}

void operator_removed(struct member *m)
{
    struct world *w = m->w;

    if (!member_is_up(m)) {
        return;
    }
    if (!operator_is_gone(w, m->id)) {
        world_fail(w, "membership: %s stops because it was removed, but it is a member", m->name);
    }
    world_trace(w, "%s stops: it was removed", m->name);
    end_for_good(m);
    w->counts.stopped_removed++;
}

/* May the machine get a new member? Yes if it has none, or a removed one. */
static bool is_free(const struct member *m)
{
    return m->id == 0 || operator_is_gone(m->w, m->id);
}

/* The member listed for this machine: as committed, else as in any member's table. */
static const struct store_member *find_place(const struct world *w, uint32_t slot)
{
    const struct store_member *wanted = NULL;

    for (size_t k = 0; k < w->n; k++) {
        const struct member *via = &w->members[k];
        const struct members *t = member_is_up(via) ? replica_links(via->replica) : NULL;

        for (size_t i = 0; t != NULL && i < t->n; i++) {
            const struct store_member *m = &t->list[i];

            if (!is_at(m, slot) || operator_is_gone(w, m->id)) {
                continue;
            }
            if (is_in_conf(w, m->id)) {
                return m;
            }
            wanted = wanted != NULL || operator_is_gone(w, via->id) ? wanted : m;
        }
    }
    return wanted;
}

void operator_start_listed(struct world *w)
{
    for (uint32_t i = 0; i < w->n; i++) {
        struct member *m = &w->members[i];
        const struct store_member *place = find_place(w, i);

        if (place == NULL || place->id == m->id ||
            (!is_free(m) && (is_in_conf(w, m->id) || !is_in_conf(w, place->id)))) {
            continue;
        }
        member_stop(m);
        if (m->state == MEMBER_DOWN) {
            member_renew(m);
            member_start(m);
            w->set.core_mask |= UINT64_C(1) << i;
        }
    }
}

/* ---- changes ---- */

bool operator_is_idle(const struct world *w)
{
    for (size_t i = 0; i < SIM_CHANGES_MAX; i++) {
        if (w->changes[i] != NULL) {
            return false;
        }
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
    struct change *c = call->data;
    struct world *w = c->w;

    if (w != NULL) {
        world_trace(w, "  %s at m%u: %s", item_name(c->kind), c->via,
            status == 0 ? "ok" : err_text(status));
        w->changes[c->place] = NULL;
        if (status == 0) {
            w->counts.items[c->kind]++;
        } else {
            w->counts.changes_refused++;
        }
        world_mix(w, (uint64_t)(int64_t)status);
    }
    free(c);
}

/* A request may still be on its way, or at a leader, although the asking member has died. */
bool operator_may_change(const struct world *w)
{
    bool any = !operator_is_idle(w);

    for (size_t i = 0; i < w->n; i++) {
        const struct store *s = w->members[i].replica;

        any = any || (s != NULL && !(membership_is_idle(s) && !forwarded_calls_have_change(s)));
    }
    for (size_t i = 0; i < w->events.n; i++) {
        const struct event *e = &w->events.heap[i];
        _cleanup_arena_ struct arena arena = {0};
        struct forwarded_call f;

        any = any ||
            (e->kind == EVENT_FRAME && call_decode(buf_bytes(e->body), &arena, &f) == 0 &&
                f.call.kind >= STORE_MEMBER_ADD);
    }
    return any;
}

void operator_on_gone(struct world *w, const struct member *m)
{
    for (size_t i = 0; i < SIM_CHANGES_MAX; i++) {
        struct change *c = w->changes[i];

        if (c != NULL && c->via == m->i) {
            c->w = NULL;
            w->changes[i] = NULL;
        }
    }
}

static void set_urls(struct change *c, uint32_t slot, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        (void)snprintf(c->text[i], sizeof(c->text[i]), "http://h%u:%d", slot, PORT + (int)i);
        c->urls[i] = c->text[i];
    }
    c->call.member.peer_urls = c->urls;
    c->call.member.n_peer_urls = n;
}

static uint64_t whom(struct world *w, const struct member *via, uint64_t slot)
{
    const struct store_member *m;

    if (slot == SIM_THE_LEADER) {
        return via->replica->status.leader;
    }
    m = listed(replica_members(via->replica), (uint32_t)(slot % w->n));
    return m != NULL ? m->id : w->members[slot % w->n].id;
}

/* Two CAs, a token for agents, and two hosts, in the encoded forms of trust.c. */
static void set_trust(struct auth_change *change, size_t which)
{
    static const uint8_t cas[][16] = {
        {1, 1, [9] = 2, 'K', [12] = 1, [14] = 1}, {1, 2, [9] = 2, 'L', [12] = 1, [14] = 1}};
    static const uint8_t token[47] = {1, [33] = JOIN_AGENT, [42] = 1, [44] = 2, 'k'};
    static const char *const hosts[] = {"host:a", "host:b"};
    struct trust_token decoded;

    change->name = change->hash = "0000000000000000";
    change->secret = bytes_make(token, sizeof(token));
    decree_assert(trust_token_decode(change->secret, &decoded));
    if (change->action == AUTH_CA_SET) {
        change->name = "";
        change->secret = bytes_make(cas[which], sizeof(cas[which]));
        decree_assert(trust_ca_decode(change->secret).generation == which + 1);
    } else if (change->action == AUTH_REGISTER) {
        change->name = hosts[which];
        change->secret.len = DIGEST_BYTES;
    }
}

/* The number `what` stands for an action, and for two users and two roles. The members must agree
 * on the result, whether the change is possible or not. */
static void set_users(struct change *c, uint64_t what)
{
    static const char *const names[] = {"root", "u"};

    c->call.kind = STORE_AUTH;
    c->call.auth = (struct auth_change){.action = (enum auth_action)(what % AUTH_ACTION_END),
        .name = names[what / AUTH_ACTION_END % 2],
        .role = names[what / AUTH_ACTION_END / 2 % 2],
        .hash = "h",
        .secret = BYTES_LITERAL("s"),
        .rights = 1 + (unsigned)(what % 3),
        .key = BYTES_LITERAL("k")};
    if (c->call.auth.action >= AUTH_CA_SET) {
        set_trust(&c->call.auth, what / AUTH_ACTION_END % 2);
    }
}

/* Fills in the request. False when the item names no member. */
static bool compose(struct world *w, struct change *c, const struct item *x)
{
    struct member *via = &w->members[c->via];

    c->kind = x->kind;
    if (x->kind == ITEM_users) {
        set_users(c, x->args[0]);
        return true;
    }
    c->call.member.id = x->kind == ITEM_add ? 0 : whom(w, via, x->args[0]);
    switch (x->kind) {
    case ITEM_add:
        c->call.kind = STORE_MEMBER_ADD;
        c->call.member.learner = x->args[1] != 0;
        c->call.member.relay = x->args[1] == 2;
        set_urls(c, (uint32_t)(x->args[0] % w->n), 1);
        return true;
    case ITEM_promote:
        c->call.kind = STORE_MEMBER_PROMOTE;
        break;
    case ITEM_remove:
        c->call.kind = STORE_MEMBER_REMOVE;
        break;
    case ITEM_update:
        c->call.kind = STORE_MEMBER_UPDATE;
        set_urls(c, (uint32_t)(x->args[0] % w->n), x->args[2] != 0 ? 2 : 1);
        break;
    default:
        c->call.kind = STORE_MOVE_LEADER;
        break;
    }
    return c->call.member.id != 0;
}

static bool find_via(struct world *w, const struct item *x, uint32_t *ret)
{
    uint64_t first = x->args[x->kind == ITEM_add ? 2 : 1];

    for (size_t k = 0; k < w->n; k++) {
        uint32_t i = (uint32_t)((first + k) % w->n);
        struct member *m = &w->members[i];

        if (member_is_up(m) && (x->kind != ITEM_move_leader || replica_leads(m->replica))) {
            *ret = i;
            return true;
        }
    }
    return false;
}

/* Sends the change to a running member. on_reply counts it. */
static void change(struct world *w, const struct item *x)
{
    struct change *c;
    struct input in = {.kind = INPUT_SUBMIT};
    size_t place = 0;
    uint32_t via;

    while (place < SIM_CHANGES_MAX && w->changes[place] != NULL) {
        place++;
    }
    if (place == SIM_CHANGES_MAX || !find_via(w, x, &via)) {
        return;
    }
    c = xcalloc(1, sizeof(*c));
    *c = (struct change){.w = w, .via = via, .place = place};
    if (!compose(w, c, x)) {
        free(c);
        return;
    }
    c->call.cb = on_reply;
    c->call.data = c;
    w->changes[place] = c;
    in.call = &c->call;
    (void)member_input(&w->members[via], &in);
}

bool operator_do(struct world *w, const struct item *x)
{
    struct member *m = &w->members[x->args[0] % w->n];

    if (w->set.spares == 0 && x->kind != ITEM_users) {
        return false;
    }
    if (x->kind != ITEM_fresh) {
        change(w, x);
        return false;
    }
    if (m->state != MEMBER_DOWN || m->id == 0 || !is_free(m)) {
        return false;
    }
    member_renew(m);
    return true;
}
