/* All hosts queue for the lock of a job (job_record.h has the keys). Each holder in turn reads the
 * latest run, and begins a run if the job is still due: by its slot with --every, and else by its
 * schedule. So the hosts behind the runner are its substitutes, if it cannot start the command or
 * if the job has a retry left. */
#include <errno.h>

#include "job_unit.h"
#include "once_job.h"
#include "table.h"

enum { PATIENCE_MS_MAX = 10 * 60 * 1000 /* for a lost store; at most half a slot */ };

/* ---- the slot ---- */

/* Members that do not tell their time have no say. */
static int64_t ask_correction(const struct job *j, const json_t *urls)
{
    int64_t asked_ms = job_now_ms(j);
    json_auto_t *rows = rpc_statuses(j->lock.rpc, urls, 0);
    _cleanup_free_ int64_t *offsets_ms = NULL;
    size_t n = 0;

    v3_for_each (row, rows) {
        int64_t time_ms = v3_int(json_object_get(row, "status"), "time_ms");

        if (time_ms > 0 && time_ms < INT64_MAX / 2) {
            LIST_ADD(offsets_ms, n) =
                time_ms - asked_ms - (int64_t)json_real_value(json_object_get(row, "took_ms"));
        }
    }
    return slot_clock_correction(offsets_ms, n, j->every_ms);
}

static int find_slot(struct job *j, struct err *reterr)
{
    json_auto_t *reply = NULL, *urls = json_array();
    int r = session_call(j->lock.session, "/cluster/member/list", json_object(), &reply, reterr);
    int64_t correction_ms;

    if (r != 0) {
        return r;
    }
    v3_for_each (member, json_object_get(reply, "members")) {
        json_t *url = json_array_get(json_object_get(member, "clientURLs"), 0);

        if (json_is_string(url)) {
            json_array_append(urls, url);
        }
    }
    correction_ms = ask_correction(j, urls);
    if (correction_ms != 0) {
        (void)fprintf(stderr,
            "decree: this host's clock is %s %s the members, so their time counts; check NTP\n",
            text_age(llabs(correction_ms)).text, correction_ms > 0 ? "behind" : "ahead of");
    }
    j->boot_time_ms += correction_ms;
    j->slot = slot_at(j->boot_time_ms + (int64_t)j->called_ms, j->every_ms);
    if (!j->has_slots) { /* only limits the wait */
        j->slot.start_ms = j->boot_time_ms + (int64_t)j->called_ms;
        j->slot.end_ms = j->slot.start_ms + j->calendar.wait_ms;
    }
    return 0;
}

/* ---- the runs ---- */

static void take_runs(struct job *j, const json_t *range)
{
    const json_t *kv = json_array_get(json_object_get(range, "kvs"), 0);
    json_auto_t *runs = lock_value(kv);

    json_decref(j->runs);
    j->runs = json_is_array(runs) ? TAKE_PTR(runs) : json_array();
    j->mod_revision = v3_int(kv, "mod_revision");
}

static int read_runs(struct job *j, struct err *reterr)
{
    json_auto_t *reply = NULL;
    int r = session_call(
        j->lock.session, "/kv/range", json_pack("{s:O}", "key", j->key), &reply, reterr);

    if (r == 0) {
        take_runs(j, reply);
    }
    return r;
}

/* Reads the runs too. */
static int read_job(struct job *j, struct err *reterr)
{
    _cleanup_free_ char *memory = NULL;
    json_auto_t *reply = NULL;
    const json_t *kv;
    int r;

    if (j->has_slots) {
        return read_runs(j, reterr);
    }
    /* In the other order, a substitute could see the next due time without the running run. */
    r = session_call(
        j->lock.session, "/kv/range", json_pack("{s:O}", "key", j->schedule_key), &reply, reterr);
    if (r != 0) {
        return r;
    }
    r = read_runs(j, reterr);
    if (r != 0) {
        return r;
    }
    kv = json_array_get(json_object_get(reply, "kvs"), 0);
    j->schedule_revision = v3_int(kv, "mod_revision");
    return once_calendar_read(&j->calendar, v3_bytes(kv, "value", &memory),
        json_array_get(j->runs, 0), job_now_ms(j), reterr);
}

static void add_put(json_t *txn, json_t *key, int64_t mod_revision, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    json_array_append_new(json_object_get(txn, "compare"),
        v3_compare_mod(json_pack("{s:O}", "key", key), "EQUAL", mod_revision));
    json_array_append_new(json_object_get(txn, "success"),
        json_pack(
            "{s:{s:O, s:o}}", "request_put", "key", key, "value", v3_from_bytes(bytes_str(text))));
}

/* Writes only while the lock is held, and reads the runs back. The compare of the revision makes a
 * repeated or delayed request harmless. */
static int write_runs(struct job *j, bool with_schedule, struct err *reterr)
{
    json_auto_t *wanted = json_incref(j->runs);
    json_t *txn = json_pack("{s:[o], s:[]}", "compare", lock_compare_held(&j->lock), "success");
    int r;

    add_put(txn, j->key, j->mod_revision, json_dumps(wanted, JSON_COMPACT));
    if (with_schedule) {
        add_put(
            txn, j->schedule_key, j->schedule_revision, job_schedule_format(&j->calendar.schedule));
    }
    r = session_call(j->lock.session, "/kv/txn", txn, NULL, reterr);
    if (r != 0) {
        return r;
    }
    r = read_runs(j, reterr);
    if (r == 0 && !json_equal(j->runs, wanted)) {
        return err_set(reterr, SESSION_LOST, "the lock of the job %s is lost", j->name);
    }
    return r;
}

/* Whether the command of this run has never begun, so that no work would be done twice. */
static bool is_unstarted(const struct job *j, const json_t *run)
{
    if (json_object_get(run, "start_error") != NULL) {
        return true;
    }
    return j->unstarted_token != 0 && v3_int(run, "token") == j->unstarted_token;
}

/* The newest run if this host shall take it over; else NULL. Nobody knows how much a run has done
 * before it was cut off, so it runs again only as one of its retries. */
static const json_t *run_to_repeat(const struct job *j)
{
    const json_t *run = json_array_get(j->runs, 0);

    if (run == NULL || json_object_get(run, "exit_code") != NULL) {
        return NULL;
    }
    return is_unstarted(j, run) || field_count(run, "retries") < j->n_retries ? run : NULL;
}

static struct slot_run latest_run(const struct job *j)
{
    return (struct slot_run){
        v3_int(json_array_get(j->runs, 0), "slot_ms"), run_to_repeat(j) == NULL};
}

/* ---- the turn ---- */

static bool is_forced(const struct job *j)
{
    const struct job_section *s = &j->section;

    if (s->request != 0 && job_find_request(j->runs, s->request) == NULL) {
        return true;
    }
    if (s->moved_ms != 0 && v3_int(json_array_get(j->runs, 0), "started_ms") < s->moved_ms) {
        return true;
    }
    return j->runs_again;
}

/* run: an unfinished run, which makes the job due too; or NULL. */
static bool is_due_with(const struct job *j, const json_t *run)
{
    const struct job_schedule *schedule = &j->calendar.schedule;

    /* The job may have left this host while the call waited for the store or the lock. */
    if (j->section.had_timer && !job_unit_has_timer(j->name)) {
        return false;
    }
    if (is_forced(j)) {
        return true;
    }
    if (j->has_slots) {
        return slot_is_due(j->slot, (struct slot_run){latest_run(j).slot_ms, run == NULL});
    }
    /* A paused host comes late, and must not be the first host for the next due time. */
    if (j->section.is_paused) {
        return schedule->mode == JOB_MODE_ACTIVE &&
            job_schedule_is_due(schedule, run, j->slot.start_ms);
    }
    return job_schedule_is_due(schedule, run, job_now_ms(j));
}

static bool is_due(const struct job *j)
{
    return is_due_with(j, run_to_repeat(j));
}

/* Before it has the lock, a host cannot tell a running run from one that will need a substitute. */
static bool must_queue(const struct job *j)
{
    const json_t *run = json_array_get(j->runs, 0);

    return is_due_with(j, json_object_get(run, "exit_code") == NULL ? run : NULL);
}

/* The retries that the next run has used up when it begins. */
static int64_t count_used_retries(const struct job *j)
{
    const json_t *run = run_to_repeat(j);

    if (run == NULL || is_due_with(j, NULL)) {
        return 0;
    }
    return field_count(run, "retries") + (is_unstarted(j, run) ? 0 : 1);
}

/* Whether no run has begun for the time of this call. */
static bool is_unserved(const struct job *j)
{
    return j->has_slots ? latest_run(j).slot_ms < j->slot.start_ms
                        : job_schedule_is_due(&j->calendar.schedule, NULL, j->slot.start_ms);
}

static int record_start(struct job *j, const json_t *self, struct err *reterr)
{
    /* A repeated run must not make a later slot due again. */
    int64_t slot_ms =
        slot_is_due(j->slot, latest_run(j)) ? j->slot.start_ms : latest_run(j).slot_ms;
    const int64_t n_retried = count_used_retries(j);

    json_array_insert_new(j->runs, 0,
        json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "host", v3_text(self, "host"), "token",
            (json_int_t)j->lock.token, "every_ms", (json_int_t)j->every_ms, "slot_ms",
            (json_int_t)slot_ms, "started_ms", (json_int_t)job_now_ms(j), "max_missed",
            (json_int_t)j->max_missed, "success_ms", (json_int_t)job_success_ms(j->runs)));
    job_set_losses(json_array_get(j->runs, 0), j->runs);
    field_set_count(json_array_get(j->runs, 0), "retries", n_retried);
    field_set_text(json_array_get(j->runs, 0), "agent", j->section.agent);
    field_set_count(json_array_get(j->runs, 0), "request", j->section.request);
    while (json_array_remove(j->runs, JOB_RUNS_MAX) == 0) {}
    if (!j->has_slots &&
        once_calendar_start(&j->calendar, json_array_get(j->runs, 0), reterr) < 0) {
        return -EINVAL;
    }
    j->unstarted_token = j->lock.token;
    return write_runs(j, !j->has_slots, reterr);
}

/* Returns 0 with the lock, or CMD_SAID_NO if another run has served the slot. */
static int await_turn(struct job *j, struct err *reterr)
{
    int waited = 0, r = read_job(j, reterr);

    if (r == 0 && !must_queue(j)) {
        return CMD_SAID_NO;
    }
    if (r == 0) {
        waited = lock_await(&j->lock, (uint64_t)(j->slot.end_ms - j->boot_time_ms), reterr);
        r = waited != 0 && waited != SESSION_TIME_UP ? waited : read_job(j, reterr);
    }
    if (r != 0) {
        return r;
    }
    if (waited == SESSION_TIME_UP && (is_forced(j) || is_unserved(j))) {
        return err_set(reterr, waited,
            "%s has missed a slot, since an earlier run still goes on; see decree jobs %s", j->name,
            j->name);
    }
    return waited == 0 && is_due(j) ? 0 : CMD_SAID_NO;
}

/* Until when the call tries to reach the store, by clock_boot_ms. */
static uint64_t patience_end_ms(const struct job *j)
{
    if (j->slot.end_ms != 0) { /* it has been in the queue */
        return (uint64_t)(j->slot.end_ms - j->boot_time_ms);
    }
    if (j->lacks_login) {
        return 0;
    }
    if (j->has_slots) {
        return j->called_ms + (uint64_t)MIN(j->every_ms / 2, (int64_t)PATIENCE_MS_MAX);
    }
    return j->called_ms + (uint64_t)j->calendar.wait_ms;
}

static bool may_join_again(int outcome, const struct err *e)
{
    if (outcome == V3_REFUSED && e->cause == DECREE_ELEASE_NOT_FOUND) {
        return true;
    }
    return outcome == SESSION_LOST || session_may_retry(outcome, e);
}

/* Pauses, if the unit of a section shall repeat a request that has failed so. */
static bool awaits_store(const struct job *j, int outcome, const struct err *e)
{
    if (!job_is_section(j) || !session_may_retry(outcome, e)) {
        return false;
    }
    return clock_boot_ms() < patience_end_ms(j) && rpc_idle(j->lock.rpc, SESSION_RETRY_MS) == 0;
}

/* An earlier update may have arrived without its answer, so each try reads the revision anew. */
static int try_update(struct job *j, json_t *run, struct err *reterr)
{
    const int r = read_runs(j, reterr);

    if (r != 0) {
        return r;
    }
    if (v3_int(json_array_get(j->runs, 0), "token") != j->lock.token) {
        return err_set(reterr, SESSION_LOST, "the lock of the job %s is lost", j->name);
    }
    (void)json_array_set(j->runs, 0, run);
    return write_runs(j, false, reterr);
}

int once_update_run(struct job *j, json_t *run, struct err *reterr)
{
    int r;

    do {
        r = try_update(j, run, reterr);
    } while (awaits_store(j, r, reterr));
    return r;
}

/* A restarted store renews all leases, so a key that stays would block the queue for minutes. */
void once_leave_queue(struct job *j)
{
    _cleanup_err_ struct err e = {0};

    if (job_is_section(j) && j->lock.session != NULL) {
        while (awaits_store(j, session_revoke(j->lock.session, &e), &e)) {}
    }
    lock_deinit(&j->lock);
}

/* Joins the queue of the job's lock, waits for the lock, and records the start of the run. */
static int try_turn(struct job *j, json_t *self, const char *value, struct err *reterr)
{
    int r = lock_join(&j->lock, 0, value, reterr);

    if (r != 0) {
        return r;
    }
    r = find_slot(j, reterr);
    if (r != 0) {
        return r;
    }
    r = await_turn(j, reterr);
    if (r != 0) {
        return r;
    }
    return record_start(j, self, reterr);
}

/* Begins anew while the store is lost. */
int once_take_turn(struct job *j, struct err *reterr)
{
    json_auto_t *self = lock_contender(1);
    _cleanup_free_ char *value = json_dumps(self, JSON_COMPACT);
    const struct lock fresh = j->lock;

    for (bool is_first = true;; is_first = false) {
        const int r = try_turn(j, self, value, reterr);

        if (!may_join_again(r, reterr) || clock_boot_ms() >= patience_end_ms(j)) {
            return r;
        }
        if (is_first && !fresh.is_quiet) {
            text_printf(stderr, "decree: tries on for %s: %s\n",
                text_age((int64_t)(patience_end_ms(j) - clock_boot_ms())).text, reterr->text);
        }
        once_leave_queue(j);
        j->lock = fresh;
        if (rpc_idle(fresh.rpc, SESSION_RETRY_MS) != 0) {
            return RPC_INTERRUPTED;
        }
    }
}
