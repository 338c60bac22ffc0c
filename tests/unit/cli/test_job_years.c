/* Five years of a job on the rules of `decree once --on`. Each host has a persistent timer on its
 * own clock. Hosts and the store fail for up to 40 days, and runners die. */
#include "unit.h"

#include <time.h>

#include "job_record.h"
#include "slot.h"
#include "splitmix.h"

#define TICK_MS INT64_C(600000)
#define START_MS INT64_C(1798588800000) /* 2026-12-30 */

enum { DAY_TICKS = 144, DAYS = 5 * 365, DUE_MAX = DAYS + 100, HOSTS = 6 };
enum rhythm { NIGHTLY, WEEKDAYS, MONTHLY, RHYTHMS };

static const int skew_ticks[HOSTS] = {0, 0, 1, -1, 30, -3 * DAY_TICKS};

struct host {
    int64_t up_from_ms;
    size_t timer; /* its next due time */
    bool is_calling;
};

struct world {
    uint64_t random;
    int64_t now_ms, store_up_from_ms;
    int64_t due_ms[DUE_MAX];
    struct host hosts[HOSTS];
    struct job_schedule schedule;
    json_t *run;
    size_t n_begun; /* due times, by the clocks of the runners */
    bool is_owed[DUE_MAX];
    int n_results[DUE_MAX];
};

static uint64_t pick(struct world *w, uint64_t n)
{
    return splitmix_next(&w->random) % n;
}

static bool has_run_on(const struct tm *day, enum rhythm rhythm)
{
    if (rhythm == WEEKDAYS) {
        return day->tm_wday >= 1 && day->tm_wday <= 5;
    }
    return rhythm == NIGHTLY || day->tm_mday == 1;
}

static void list_due_times(struct world *w, const char *zone, enum rhythm rhythm)
{
    assert_int_equal(setenv("TZ", zone, 1), 0);
    for (int day = 1, n = 0; day <= DUE_MAX; day++) {
        struct tm t = {.tm_year = 127, .tm_mday = day, .tm_hour = 1, .tm_min = 30, .tm_isdst = -1};
        const int64_t time_ms = (int64_t)mktime(&t) * 1000;

        if (has_run_on(&t, rhythm)) {
            w->due_ms[n++] = time_ms;
        }
    }
}

static size_t count_due(const struct world *w, int64_t time_ms)
{
    size_t n = 0;

    while (w->due_ms[n] <= time_ms) {
        n++;
    }
    return n;
}

static bool stays_up(struct world *w, int64_t *up_from_ms, unsigned mean_days)
{
    if (w->now_ms >= *up_from_ms && pick(w, mean_days * DAY_TICKS) == 0) {
        const unsigned days = pick(w, 10) == 0 ? 40 : 2;

        *up_from_ms = w->now_ms + TICK_MS * (int64_t)pick(w, days * DAY_TICKS);
    }
    return w->now_ms >= *up_from_ms;
}

static void call(struct world *w, int host)
{
    int64_t offset_ms = -skew_ticks[host] * TICK_MS;
    const int64_t clock_ms =
        w->now_ms - offset_ms + slot_clock_correction(&offset_ms, 1, DAY_TICKS * TICK_MS);
    const bool has_substitute = host + 1 < HOSTS && w->hosts[host + 1].is_calling;
    const size_t n_due = count_due(w, clock_ms);

    w->hosts[host].is_calling = false;
    if (!job_schedule_is_due(&w->schedule, w->run, clock_ms)) {
        return;
    }
    job_schedule_advance(&w->schedule, clock_ms, w->due_ms[n_due]);
    w->n_begun = MAX(w->n_begun, n_due);
    assert_true(w->n_begun > 0);
    json_decref(w->run);
    w->run = json_pack("{s:s, s:I}", "on", "01:30", "started_ms", (json_int_t)clock_ms);
    if (!has_substitute || pick(w, 4) != 0) {
        json_object_set_new(w->run, "exit_code", json_integer(0));
        w->n_results[w->n_begun - 1]++;
    }
}

static void tick(struct world *w)
{
    const bool has_store = stays_up(w, &w->store_up_from_ms, 30);

    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];
        const int64_t clock_ms = w->now_ms + skew_ticks[i] * TICK_MS;

        if (!stays_up(w, &h->up_from_ms, 4)) {
            h->is_calling = false;
        } else if (clock_ms >= w->due_ms[h->timer]) {
            h->timer = count_due(w, clock_ms);
            h->is_calling = true;
            w->is_owed[h->timer - 1] |= has_store && abs(skew_ticks[i]) <= 1;
        }
    }
    for (int i = 0; i < HOSTS && has_store; i++) {
        if (w->hosts[i].is_calling) {
            call(w, i);
        }
    }
}

static void live_five_years(const char *zone, enum rhythm rhythm, uint64_t seed)
{
    struct world w = {.random = seed, .now_ms = START_MS};
    size_t n_owed = 0;

    list_due_times(&w, zone, rhythm);
    w.schedule = job_schedule_begin("01:30", w.now_ms, w.due_ms[0]);
    for (int i = 0; i < DAYS * DAY_TICKS; i++, w.now_ms += TICK_MS) {
        tick(&w);
        if (pick(&w, 20) == 0) {
            const struct job_status s = job_status_now(&w.schedule, w.run, 0, w.now_ms);

            assert_int_equal(s.state == JOB_MISSED, w.due_ms[w.n_begun] < w.now_ms);
        }
    }
    for (size_t i = 0; i < DUE_MAX; i++) {
        assert_in_range(w.n_results[i], w.is_owed[i], 1);
        n_owed += w.is_owed[i];
    }
    assert_true(n_owed > w.n_begun / 2 && n_owed > 50);
    json_decref(w.run);
}

TEST(job_years, each_due_time_with_a_host_and_the_store_has_one_run)
{
    static const char *const zones[] = {
        "CET-1CEST,M3.5.0,M10.5.0/3", "EST5EDT,M3.2.0,M11.1.0", "ACST-9:30ACDT,M10.1.0,M4.1.0/3"};

    for (size_t i = 0; i < ARRAY_SIZE(zones) * RHYTHMS; i++) {
        live_five_years(zones[i / RHYTHMS], (enum rhythm)(i % RHYTHMS), i);
    }
}

TEST_MAIN(UNIT(job_years, each_due_time_with_a_host_and_the_store_has_one_run))
