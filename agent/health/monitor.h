/* Gathers evidence for the judge between the changes of a service: it says when a sign is to run,
 * and keeps the verdicts. Pure, and changes no file. Begin with {0}.
 *
 * At rest it repeats `verify`, and a failure makes the service `unhealthy`. During an apply, the
 * host also *watches* the service. It first finds a baseline for each sign. From monitor_judge on,
 * the failure of a sign with a passing baseline fails the version. */
#ifndef DECREE_AGENT_MONITOR_H
#define DECREE_AGENT_MONITOR_H

#include "baseline.h"
#include "judge.h"
#include "participant.h"

struct monitor_facts {
    uint64_t now_ms;
    const char *service; /* for the log */
    bool has_sign[SIGNS];
    uint64_t timeout_ms;
    uint64_t interval_ms; /* the longest time between two runs at rest; 0: there are none */
    bool is_changing;     /* no sign can run now */
    bool is_at_rest;      /* it has working files, and nothing else to show */
};

struct sign_watch {
    enum baseline baseline;
    bool is_asked;   /* a run is wanted, from due_ms on */
    bool is_doubted; /* its last run has failed */
    uint64_t due_ms;
    unsigned n_wanted, n_allowed; /* further samples after a bad sample */
};

struct monitor_watch {
    struct sign_watch signs[SIGNS];
    enum baseline crashes;
    unsigned crashes_max;  /* 0: it does not judge yet */
    bool is_untouched;     /* the version has run neither a reload nor its verify */
    bool awaits_dependent; /* only the monitor tests it, so the verify of a change is no answer */
    struct finding failure;
};

struct monitor_run {
    bool is_running, is_asked;
    bool is_void; /* the files have changed under it */
    enum sign_id sign;
    uint64_t began_ms;
};

/* A single run of `verify` on request, beside any watch. */
struct monitor_inquiry {
    enum { INQUIRY_NONE, INQUIRY_ASKED, INQUIRY_RUNNING, INQUIRY_ANSWERED } state;
    bool ok; /* a stopped unit does not pass */
    bool has_bad_page;
    struct finding failure; /* is set unless it is ok with all its pages */
};

struct monitor {
    struct judge judge;
    struct monitor_run run;
    uint64_t due_ms; /* of the next run at rest; 0: the service has had no files yet */
    uint64_t interval_ms;
    uint64_t review_ms; /* when a crash stops counting; or 0 */
    struct finding unhealthy;
    struct monitor_watch watch;
    struct monitor_inquiry inquiry;
};

struct monitor_result {
    bool ok, has_hung;
    bool found_stopped; /* ok, but only because it spares a stopped unit */
    struct reason why;
    bool has_bad_page; /* `why` names it, even if ok */
};

void monitor_deinit(struct monitor *m);

/* When monitor_begin_run has work; 0: never. */
uint64_t monitor_deadline_ms(const struct monitor *m, const struct monitor_facts *f);
/* Returns whether the caller shall run m->run.sign now. monitor_end_run follows. */
bool monitor_begin_run(struct monitor *m, const struct monitor_facts *f);
void monitor_end_run(
    struct monitor *m, const struct monitor_facts *f, const struct monitor_result *r);
void monitor_take_crash(struct monitor *m, const struct monitor_facts *f, const char *unit);
/* Renews `unhealthy`, as after a new definition. */
void monitor_review(struct monitor *m, const struct monitor_facts *f);

/* As judge_forgive. The next deadline renews `unhealthy`. */
void monitor_forgive(struct monitor *m);
/* Begins again with short intervals. */
void monitor_hurry(struct monitor *m, const struct monitor_facts *f);
/* Something else says that the service fails. Never delays the next run. */
void monitor_doubt(struct monitor *m, const struct monitor_facts *f);
/* The result of a run that is under way says nothing. */
void monitor_void_run(struct monitor *m);
/* The program gets other files, so it is judged afresh. Live keys alone erase no history. */
void monitor_expect_reload(struct monitor *m, bool is_live_only);
/* A run just before a change is no sample. */
void monitor_take_baseline(struct monitor *m, enum sign_id id, bool has_hung, uint64_t now_ms);
/* A change runs the signs itself, and hands in each run. */
void monitor_take_run_of_change(
    struct monitor *m, enum sign_id id, struct sign_run run, const struct reason *why);

/* Asks for a run of `verify` that begins from now on. m->inquiry gets its result. */
void monitor_inquire(struct monitor *m);
void monitor_end_inquiry(struct monitor *m);

/* ---- during an apply ---- */

/* Begins a watch. Crashes have the baseline of verify, unless that is unknown. */
void monitor_watch(
    struct monitor *m, uint64_t now_ms, enum baseline verify, enum baseline instance);
/* From now on the signs count. A second call does nothing. */
void monitor_judge(struct monitor *m, const struct monitor_facts *f, unsigned crashes_max);
/* Each sign with an unknown baseline, and each sign that counts, is to run once more. */
void monitor_ask(struct monitor *m);
void monitor_unwatch(struct monitor *m);

/* In HEALTH_FAILED, m->watch.failure has the verdict. */
enum health_state monitor_state(const struct monitor *m, const struct monitor_facts *f);
/* The service failed already when the watch began. */
bool monitor_was_broken(const struct monitor *m);
/* Returns whether its verify was found to pass when the watch began, and no other sign failed. */
bool monitor_was_well(const struct monitor *m);

#endif
