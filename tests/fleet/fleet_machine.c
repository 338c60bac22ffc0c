/* The templates, the disk and the service of a host. The disk does what change.h promises, also
 * after a crash. Harm is counted here, when a healthy service gets a file with a mistake. */
#include "fleet.h"

enum { LOAD_MS_MAX = 600, LATE_MS_MIN = 3000, LATE_MS_MAX = 40 * 1000 };

/* ---- templates ---- */

/* Each second template reads a further key. */
static bool reads_key(const struct host *h, int64_t template, unsigned k)
{
    return (h->unread >> k & 1) == 0 && (k != 0 || template % 2 == 0);
}

bool files_use_key(const struct host *h, const struct files *f, unsigned k)
{
    return reads_key(h, f->template, k) && (h->overridden >> k & 1) == 0;
}

struct files host_render(const struct host *h, const struct inputs *inputs)
{
    struct files f = {.template = (uint8_t)inputs->definition};

    for (size_t i = 0; i < inputs->n; i++) {
        unsigned k = inputs->list[i].key.data[0] - (unsigned)'a';

        if (files_use_key(h, &f, k)) {
            f.values[k] = inputs->list[i].value.data[0];
        }
    }
    return f;
}

bool files_equal(const struct files *a, const struct files *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

struct render {
    const struct host *h;
    struct files files;
};

static bool on_reads(void *data, struct bytes key)
{
    const struct render *r = data;

    return reads_key(r->h, r->files.template, key.data[0] - (unsigned)'a');
}

static bool on_is_same(void *data, const struct inputs *other)
{
    const struct render *r = data;
    struct files f = host_render(r->h, other);

    return files_equal(&f, &r->files);
}

struct inputs *host_describe(const struct world *w, const struct host *h,
    const struct inputs *wanted, struct rollout_change *ret)
{
    struct render done = {h, host_render(h, wanted)};
    const struct rollout_render render = {
        on_reads, on_is_same, &done, h->unread, .is_personal = w->has_own_keys};

    return rollout_change_describe(h->cycle.values.kept, wanted, &render, ret);
}

enum mistake mistake_of(const struct world *w, const struct files *f)
{
    enum mistake worst = w->mistakes[f->template];

    for (unsigned k = 0; k < KEYS; k++) {
        worst = MAX(worst, w->mistakes[f->values[k]]);
    }
    return worst;
}

/* ---- the service ---- */

bool machine_serves(const struct world *w, struct machine *m)
{
    if (m->loads_at_ms <= MIN(w->now_ms, m->dies_at_ms)) {
        enum mistake mistake = mistake_of(w, &m->loading);

        m->running = m->loading;
        m->dies_at_ms = mistake == MISTAKE_DEADLY ? m->loads_at_ms
            : mistake == MISTAKE_LATE ? m->loads_at_ms + LATE_MS_MIN + m->loads_at_ms % LATE_MS_MAX
                                      : NEVER;
        m->loads_at_ms = NEVER;
    }
    m->is_up = m->is_up && m->dies_at_ms > w->now_ms;
    return m->is_up && mistake_of(w, &m->running) != MISTAKE_WRONG;
}

void machine_start_service(struct world *w, struct machine *m)
{
    m->is_up = mistake_of(w, &m->live) <= MISTAKE_WRONG;
    m->loading = m->live;
    m->loads_at_ms = w->now_ms;
    m->dies_at_ms = NEVER;
}

static bool reload(struct world *w, struct machine *m)
{
    (void)machine_serves(w, m);
    if (!m->is_up || mistake_of(w, &m->live) >= MISTAKE_RELOAD) {
        return false;
    }
    m->loading = m->live;
    m->loads_at_ms = w->now_ms + chance_below(&w->chance, LOAD_MS_MAX);
    return true;
}

/* A world with an announced instance has a verify that only looks for the process. */
static bool verify(struct world *w, struct machine *m)
{
    return machine_serves(w, m) || (w->service.has_instance && w->seed % 2 == 0 && m->is_up);
}

/* ---- harm ---- */

static void count_harm(struct world *w, const struct host *h, uint8_t value)
{
    struct group *g = &w->groups[h->group];
    int n;

    if (w->mistakes[value] <= MISTAKE_LATE) {
        return;
    }
    trace(w, "h%u is harmed by %u", h->number, value);
    g->harmed[value] |= UINT64_C(1) << h->number;
    n = __builtin_popcountll(g->harmed[value]);
    totals.harmed++;
    totals.second_victims += n > 1;
    if (n > 1 + (g->vanished[value] != 0)) {
        violate(w, "harm: mistake %u has harmed %d hosts of group %u", value, n, h->group);
    }
}

/* The rules give a host without files the newest values if its cohort has accepted none, and the
 * accepted values during a hold. There it may be the first host to use a wrong key. It may also be
 * the canary. But it must never get a refused key from others. */
static bool is_protected(const struct world *w, const struct host *h)
{
    const struct rollout_record *r = &h->turns.view.record;
    const struct input *refused[ROLLOUT_KEYS_MAX];

    if (h->machine.live.template != 0) {
        return true;
    }
    if (rollout_turn_is_own(&r->trial, &h->turns.rules)) {
        return false;
    }
    if (h->cycle.round.past == NULL || !rollout_turn_exists(&r->hold) || !w->has_own_keys) {
        return r->accepted.revision != 0 || rollout_record_is_open(r);
    }
    rollout_change_find(&r->hold.change, h->cycle.round.next, refused);
    for (size_t i = 0; i < r->hold.change.n_keys; i++) {
        if (refused[i] != NULL && refused[i]->mod_revision == r->hold.change.keys[i].mod_revision) {
            return true;
        }
    }
    return w->mistakes[h->wanted.template] != MISTAKE_NONE;
}

static void note_swap(struct world *w, struct host *h)
{
    const struct files *before = &h->machine.live;

    if (!machine_serves(w, &h->machine) || mistake_of(w, before) != MISTAKE_NONE ||
        !is_protected(w, h)) {
        return;
    }
    count_harm(w, h, h->wanted.template);
    for (unsigned k = 0; k < KEYS; k++) {
        count_harm(w, h, h->wanted.values[k]);
    }
}

/* ---- the disk ---- */

static void exchange(struct machine *m)
{
    struct files live = m->live;

    m->live = m->hidden;
    m->hidden = live;
    m->is_swapped = !m->is_swapped;
}

static struct staged stage(struct host *h)
{
    struct machine *m = &h->machine;
    struct staged s = {.was_taken = m->was_taken, .has_refusal = m->refused.template != 0};

    if (m->is_swapped) { /* a crash has cut the last change */
        exchange(m);
    }
    m->hidden = h->wanted;
    s.needs_reload = m->is_owed;
    s.is_first = m->live.template == 0;
    s.revision = m->kept != NULL ? m->kept->version.revision : 0;
    s.is_refused = !h->work.retries_refused && files_equal(&m->refused, &h->wanted);
    s.as = files_equal(&m->live, &h->wanted) ? STAGED_SAME
        : h->work.needs_turn                 ? STAGED_COMPARED
        : s.is_refused                       ? STAGED_REFUSED
                                             : STAGED_READY;
    return s;
}

static void decide(struct machine *m, bool is_owed)
{
    m->is_swapped = false;
    m->is_owed = is_owed;
    m->refused = (struct files){0};
}

struct cycle_event machine_work(struct world *w, struct host *h)
{
    struct machine *m = &h->machine;
    struct cycle_event e = {.kind = EVENT_DONE, .ok = true, .reason.cause = "a mistake"};

    switch (h->work.work) {
    case WORK_STAGE:
        e.staged = stage(h);
        break;
    case WORK_CHECK:
    case WORK_CONTROL:
        e.ok = !m->has_defect &&
            mistake_of(w, h->work.work == WORK_CHECK ? &h->wanted : &m->live) != MISTAKE_CHECK;
        break;
    case WORK_CHECK_INSTANCE:
        e.ok = machine_serves(w, m);
        break;
    case WORK_VERIFY:
        e.ok = verify(w, m);
        break;
    case WORK_SWAP:
        note_swap(w, h);
        exchange(m);
        m->is_owed = true;
        break;
    case WORK_RELOAD:
        e.ok = reload(w, m);
        break;
    case WORK_RESTORE:
        exchange(m);
        break;
    case WORK_REAPPLY:
        exchange(m);
        decide(m, true);
        break;
    case WORK_ACCEPT:
    case WORK_KEEP:
        decide(m, h->work.work == WORK_KEEP);
        m->was_taken = m->was_taken || h->work.work == WORK_ACCEPT;
        totals.taken += h->work.work == WORK_ACCEPT;
        break;
    case WORK_REFUSE:
        decide(m, h->work.stays_down);
        m->refused = h->work.refusal != NULL ? h->wanted : m->refused;
        break;
    default:
        decree_fatal("the machine has no such work");
    }
    e.ok = e.ok && (!h->is_canceled || h->work.work == WORK_SWAP); /* no job is canceled */
    return e;
}
