/* The agent of a host, and its link to the store. It does what host_drain.c does on a real host. */
#include <string.h>

#include "drain_sim.h"
#include "macros.h"

constexpr uint64_t DELAY_MS = 300; /* the longest way of a message, and of a question to a URL */
constexpr uint64_t LEASE_MS = 60 * 1000;
constexpr uint64_t CACHE_MS = 60 * 1000;
constexpr uint64_t VERIFY_TIMEOUT_MS = 5000;
constexpr uint64_t CHANGE_MS = 15 * 1000;
constexpr uint64_t HANG_MS = 200 * 1000;

static size_t number_of(const struct drain_sim *sim, const struct drain_host *h)
{
    return (size_t)(h - sim->hosts);
}

static uint64_t soon_ms(struct drain_sim *sim)
{
    return sim->now_ms + 1 + drain_sim_draw(sim, DELAY_MS);
}

/* ---- the store ---- */

static void land(struct drain_sim *sim, struct drain_host *h)
{
    struct sim_board *b = &h->board;

    sim->revision++;
    if (b->question != 0 && b->ticket == 0) {
        b->ticket = sim->revision;
    }
    sim->posts[number_of(sim, h)] =
        (struct stored_post){b->sent.is_well, b->sent.serves, b->ticket};
    sim->expires_ms[number_of(sim, h)] = 0;
    memcpy(b->posts, sim->posts, sizeof(b->posts));
    b->lands_ms = 0;
    b->replies_ms = soon_ms(sim);
    drain_judge_hear(sim, h, b->sent_ms);
}

/* An outage ends each watch. A new leader renews all leases. */
static void step_store(struct drain_sim *sim, struct drain_host *h)
{
    struct sim_board *b = &h->board;
    uint64_t *expires_ms = &sim->expires_ms[number_of(sim, h)];

    if (drain_sim_has_outage(sim)) {
        b->has_posts = false;
        *expires_ms = *expires_ms != 0 ? sim->now_ms + LEASE_MS : 0;
        return;
    }
    if (*expires_ms != 0 && sim->now_ms >= *expires_ms) {
        *expires_ms = 0;
        sim->posts[number_of(sim, h)] = (struct stored_post){};
        drain_judge_hear(sim, h, sim->now_ms);
    }
    if (b->lands_ms != 0 && sim->now_ms >= b->lands_ms) {
        land(sim, h);
    } else if (b->replies_ms != 0 && sim->now_ms >= b->replies_ms) {
        b->replies_ms = 0;
        b->is_written = true;
        b->has_posts = b->sent.reads;
        b->refresh_ms = soon_ms(sim);
    } else if (b->has_posts && sim->now_ms >= b->refresh_ms) {
        memcpy(b->posts, sim->posts, sizeof(b->posts));
        b->refresh_ms = soon_ms(sim);
    }
}

/* As drain_board_show. */
static bool show(struct drain_sim *sim, struct sim_board *b, struct drain_post post)
{
    const bool is_same = b->has_sent && post.is_well == b->sent.is_well &&
        post.serves == b->sent.serves && post.question == b->sent.question;

    if (b->lands_ms != 0 || b->replies_ms != 0) {
        return false;
    }
    b->has_posts = b->has_posts && post.reads;
    if (is_same && b->is_written && (!post.reads || b->has_posts)) {
        return true;
    }
    *b = (struct sim_board){.sent = post,
        .has_sent = true,
        .lands_ms = soon_ms(sim),
        .sent_ms = sim->now_ms,
        .question = post.question,
        .ticket = post.question == b->question ? b->ticket : 0};
    return false;
}

static struct texts names_of_pools(unsigned pools)
{
    static char first[] = "nginx", second[] = "app";
    static char *const names[DRAIN_POOLS] = {first, second};

    return (struct texts){&names[(pools & 1U) == 0], pools == 3 ? 2 : 1};
}

static enum drain_answer judge(
    const struct drain_sim *sim, const struct drain_host *h, bool is_failing)
{
    struct drain_peer peers[DRAIN_HOSTS_MAX];
    struct drain_question q = {
        names_of_pools(h->pools), is_failing, h->board.ticket, .peers = peers};

    for (size_t i = 0; i < sim->n; i++) {
        const struct drain_host *other = &sim->hosts[i];
        const struct stored_post *post = &h->board.posts[i];

        if (other != h && post->is_well) {
            peers[q.n_peers++] = (struct drain_peer){
                other->name, names_of_pools(other->pools), post->serves, post->ticket};
        }
    }
    return drain_rule_judge(&q).answer;
}

/* ---- the agent ---- */

bool drain_sim_is_down(const struct drain_sim *sim, const struct drain_host *h)
{
    return sim->now_ms >= h->notices_ms + VERIFY_TIMEOUT_MS && sim->now_ms < h->dead_until_ms;
}

bool drain_sim_is_active(const struct drain_sim *sim, const struct drain_host *h)
{
    return sim->now_ms >= MAX(MAX(h->begins_ms, h->paused_until_ms), h->new_until_ms);
}

static struct host_claim claim_of(const struct drain_sim *sim, const struct drain_host *h)
{
    struct host_claim claim = {.may_restart = true, .wait_ms = sim->drain_ms};

    for (size_t i = 0; i < DRAIN_ROLLOUTS_MAX; i++) {
        claim.exists = claim.exists || h->changes[i].is_wanted;
        claim.is_forced = claim.is_forced || h->changes[i].is_forced;
    }
    return claim;
}

static struct host_exit_facts facts_of(struct drain_sim *sim, struct drain_host *h)
{
    struct host_exit_facts f = {.now_ms = sim->now_ms,
        .drain_ms = sim->drain_ms,
        .is_active = drain_sim_is_active(sim, h),
        .fails = drain_sim_is_down(sim, h),
        .is_doubted = sim->now_ms >= h->notices_ms && sim->now_ms < h->dead_until_ms,
        .is_new = sim->now_ms < h->new_until_ms,
        .is_in_pool = true,
        .claim = claim_of(sim, h),
        .has_file = h->has_file,
        .is_busy = h->task_ends_ms != 0,
        .awaits_url = h->is_proven && h->is_barred,
        .is_barred = h->is_barred,
        .patience_ms = VERIFY_TIMEOUT_MS};
    const struct drain_post post = host_exit_post(&h->exit, &f);

    f.has_answer = show(sim, &h->board, post);
    if (f.has_answer && post.reads) {
        f.answer = judge(sim, h, post.is_failing);
    }
    return f;
}

/* As health_urls.h. The cache remembers the file from the question at the end of the drain on. */
static void end_task(const struct drain_sim *sim, struct drain_host *h)
{
    const bool passes = drain_sim_answers(sim, h);

    h->task_ends_ms = 0;
    if (h->task == HOST_EXIT_SAMPLE) {
        h->has_passed_sample = passes;
        h->is_proven = false;
    }
    if (h->task == HOST_EXIT_PROVE && h->has_passed_sample && !passes) {
        h->is_proven = h->is_barred = true;
        h->cached_until_ms = h->has_cache ? sim->now_ms + CACHE_MS : 0;
    }
    h->is_barred = h->is_barred && !passes;
}

static void work(struct drain_sim *sim, struct drain_host *h, enum host_exit_work what)
{
    if (what == HOST_EXIT_LEAVE) {
        drain_sim_say(sim, h, "leaves");
        drain_judge_leave(sim, h);
        h->has_file = true;
    } else if (what == HOST_EXIT_RETURN) {
        drain_sim_say(sim, h, "returns");
        h->has_file = false;
    } else if (what != HOST_EXIT_GO_ON) {
        h->task = what;
        h->task_ends_ms = soon_ms(sim);
    } else if (h->exit.phase == DRAIN_STAYING) {
        drain_sim_say(sim, h, "stays");
        drain_judge_stay(sim, h);
    }
}

static void step_exit(struct drain_sim *sim, struct drain_host *h)
{
    for (;;) {
        const struct host_exit_facts f = facts_of(sim, h);
        const enum host_exit_work what = host_exit_step(&h->exit, &f);

        if (what == HOST_EXIT_WAIT) {
            return;
        }
        work(sim, h, what);
    }
}

/* A pause ends the turns that have not begun, but a put goes on. */
static void step_change(struct drain_sim *sim, struct drain_host *h, struct sim_change *c)
{
    const bool is_put = (c - h->changes) % 2 == 0;
    const bool is_called_off = !is_put && sim->now_ms < h->paused_until_ms;
    const bool has_ended = c->ends_ms != 0 ? sim->now_ms >= c->ends_ms : is_called_off;

    if (has_ended) {
        *c = (struct sim_change){};
    } else if (c->is_wanted && c->ends_ms == 0 && host_exit_is_ready(&h->exit)) {
        drain_judge_change(sim, h, claim_of(sim, h).is_forced);
        c->ends_ms = sim->now_ms + 1 + (h->hangs ? HANG_MS : drain_sim_draw(sim, CHANGE_MS));
        h->hangs = false;
        if (h->exit.phase == DRAIN_STAYING) {
            drain_judge_hide(sim, h);
        }
    }
}

void drain_sim_step_host(struct drain_sim *sim, struct drain_host *h)
{
    step_store(sim, h);
    if (!drain_sim_has_agent(sim, h)) {
        return;
    }
    if (h->task_ends_ms != 0 && sim->now_ms >= h->task_ends_ms) {
        end_task(sim, h);
    }
    step_exit(sim, h);
    for (size_t i = 0; i < DRAIN_ROLLOUTS_MAX; i++) {
        step_change(sim, h, &h->changes[i]);
    }
    step_exit(sim, h);
}

void drain_sim_end_agent(struct drain_sim *sim, struct drain_host *h)
{
    memset(h->changes, 0, sizeof(h->changes));
    h->exit = (struct host_exit){};
    h->board = (struct sim_board){};
    h->task_ends_ms = 0;
    h->has_file = h->has_passed_sample = h->is_proven = h->is_barred = false;
    /* The next agent does not know of a cached answer, so the simulation leaves this case out. */
    h->cached_until_ms = 0;
    sim->expires_ms[number_of(sim, h)] = sim->now_ms + LEASE_MS;
}
