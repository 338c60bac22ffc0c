/* Requests of Consul's API against a store in memory, a line each: "VERB PATH?QUERY BODY". The path
 * is below /v1/. Each request must get a reply, JSON must be valid, and the store must accept each
 * txn. Sessions get the ids 01010101-…, 02020202-… and so on. */
#include "fuzz.h"

#include "consul_route.h"
#include "consul_sweep.h"
#include "consul_wait.h"
#include "fake_store.h"

enum { REQUESTS_MAX = 16, INPUT_MAX = 8192 };

static uint8_t draws;

static void count_up(void *out, size_t n)
{
    memset(out, ++draws, n);
}

static void again(struct consul_request *r)
{
    consul_attempt(r, (struct consul_caller){.store = r->consul->store});
}

static bool take(struct consul_request *r _unused_)
{
    return true;
}

static void wake_at_once(struct consul_request *r, uint64_t ms _unused_)
{
    consul_wake(r);
}

static void done(struct consul_request *r)
{
    decree_assert(r->reply.code == 0);
    if (r->reply.status != 404 && strcmp(r->reply.content_type, "application/json") == 0) {
        json_auto_t *json =
            json_loads(strbuf_cstr(&r->out.text), JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL, NULL);

        decree_assert(json != NULL);
    }
}

static void ask(uv_loop_t *loop, struct consul *c, struct bytes line)
{
    static const struct consul_owner owner = {again, take, wake_at_once, done};
    _cleanup_strbuf_ struct strbuf verb = {0}, path = {0};
    struct consul_request r = {0};
    struct bytes target;

    strbuf_append_bytes(&verb, bytes_cut(&line, ' '));
    target = bytes_cut(&line, ' ');
    strbuf_append_str(&path, CONSUL_PATH);
    strbuf_append_bytes(&path, bytes_cut(&target, '?'));
    consul_request_init(&r, c, &owner);
    r.verb = strbuf_cstr(&verb);
    r.body = line;
    consul_request_start(&r, strbuf_bytes(&path), target);
    while (r.reply.status == 0) {
        (void)uv_run(loop, UV_RUN_NOWAIT);
        (void)jobs_run(c->yielded.jobs, UINT64_MAX);
    }
    consul_request_deinit(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_make(data, MIN(size, (size_t)INPUT_MAX));
    struct consul c = {.datacenter = "dc1", .random = count_up};
    struct consul_sweep *sweep;
    struct jobs jobs;
    uv_loop_t loop;

    draws = 0;
    (void)uv_loop_init(&loop);
    jobs_init(&jobs);
    c.store = fake_store_new(&loop);
    consul_init(&c, &jobs);
    sweep = consul_sweep_new(&c);
    for (int i = 0; i < REQUESTS_MAX && input.len != 0; i++) {
        ask(&loop, &c, bytes_cut(&input, '\n'));
        consul_sweep_tick(sweep, 0);
    }
    consul_sweep_free(sweep);
    consul_deinit(&c);
    decree_assert(c.n_awake == 0 && fake_store_watchers(c.store) == 0);
    fake_store_free(c.store);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    decree_assert(uv_loop_close(&loop) == 0);
    return 0;
}
