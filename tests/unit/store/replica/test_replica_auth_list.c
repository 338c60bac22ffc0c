/* Long lists of roles: they come in parts and show a single state. */
#include "unit.h"

#include <stdio.h>

#include "auth.h"
#include "replica_scene.h"

enum { ROLES = 9000 };

struct list_call {
    struct store_call call;
    size_t n, parts;
    int status; /* 1: no reply yet */
};

static char names[ROLES][24];

static bool on_part(struct store_call *call, const struct store_part *part)
{
    struct list_call *l = container_of(call, struct list_call, call);

    l->parts++;
    for (size_t i = 0; i < part->n; i++) {
        assert_true(l->n < ROLES);
        assert_string_equal(part->auth->names[i], names[ROLES - part->about + l->n++]);
    }
    return true;
}

static void on_reply(struct store_call *call, int status, const struct store_reply *reply)
{
    assert_true(status < 0 || (reply->auth.in_parts && reply->auth.n_names == 0));
    container_of(call, struct list_call, call)->status = status;
}

static void change(struct sim *s, size_t at, struct sim_call *calls, size_t n, enum auth_action a)
{
    for (size_t i = 0; i < n; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "r%06zu", i);
        calls[i] = (struct sim_call){
            .call = {.kind = STORE_AUTH, .auth = {.action = a, .role = names[i]}}};
        sim_submit(s, at, &calls[i]);
    }
}

TEST(auth_list, changes_wait_for_the_open_list_and_come_before_the_next)
{
    enum { DELETES = 40 };
    _cleanup_free_ struct sim_call *calls = xcalloc(ROLES, sizeof(*calls));
    struct list_call lists[2];
    struct sim s;
    size_t leader = scene_cluster(&s, 1);

    change(&s, leader, calls, ROLES, AUTH_ROLE_ADD);
    sim_settle(&s);
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        lists[i] = (struct list_call){
            {.kind = STORE_ROLE_LIST, .cb = on_reply, .part = on_part}, .status = 1};
        store_submit(s.members[leader].replica, &lists[i].call);
    }
    while (lists[0].parts == 0) {
        assert_true(sim_round(&s));
    }
    change(&s, leader, calls, DELETES, AUTH_ROLE_DELETE);
    sim_settle(&s);
    assert_true(lists[0].status == 0 && lists[0].n == ROLES && lists[0].parts > 10);
    assert_true(lists[1].status == 0 && lists[1].n == ROLES - DELETES);
    sim_deinit(&s);
}

static struct store *visited;

static bool on_visit(struct store_call *call, const struct store_part *part _unused_)
{
    struct list_call *l = container_of(call, struct list_call, call);
    size_t n;

    (void)auth_roles(store_auth(visited), &n);
    l->n = l->parts == 0 ? n : l->n;
    assert_int_equal(n, l->n);
    if (++l->parts == 100) {
        store_cancel(visited, call);
    }
    return l->parts < 100;
}

TEST(auth_list, a_visit_sees_a_single_state_until_it_is_cancelled)
{
    struct sim_call calls[5];
    struct list_call visits[2];
    struct sim s;
    size_t leader = scene_cluster(&s, 1);

    visited = s.members[leader].replica;
    for (size_t i = 0; i < ARRAY_SIZE(visits); i++) {
        visits[i] = (struct list_call){
            {.kind = STORE_AUTH_VISIT, .cb = on_reply, .part = on_visit}, .status = 1};
        store_submit(visited, &visits[i].call);
    }
    while (visits[0].parts == 0) {
        assert_true(sim_round(&s));
    }
    change(&s, leader, calls, ARRAY_SIZE(calls), AUTH_ROLE_ADD);
    sim_settle(&s);
    assert_true(visits[0].parts == 100 && visits[0].n == 0);
    assert_true(visits[1].parts == 100 && visits[1].n == ARRAY_SIZE(calls));
    sim_deinit(&s);
}

TEST_MAIN(UNIT(auth_list, changes_wait_for_the_open_list_and_come_before_the_next),
    UNIT(auth_list, a_visit_sees_a_single_state_until_it_is_cancelled))
