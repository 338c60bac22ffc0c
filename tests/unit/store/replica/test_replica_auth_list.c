/* A visit of users and roles shows a single state. */
#include "unit.h"

#include <stdio.h>

#include "auth.h"
#include "replica_scene.h"

enum { ROLES = 5 };

struct list_call {
    struct store_call call;
    size_t n, parts;
    int status; /* 1: no reply yet */
};

static char names[ROLES][24];

static void on_reply(struct store_call *call, int status, const struct store_reply *reply _unused_)
{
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

TEST_MAIN(UNIT(auth_list, a_visit_sees_a_single_state_until_it_is_cancelled))
