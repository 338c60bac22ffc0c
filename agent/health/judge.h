/* Says whether a service works: after a change, in a bake, as a witness and at rest. Pure. Its
 * signs are `verify`, the announced check, and the crashes of the service's units. Begin with {0}.
 */
#ifndef DECREE_AGENT_JUDGE_H
#define DECREE_AGENT_JUDGE_H

#include "finding.h"
#include "sign.h"

/* The signs that somebody runs. Crashes are only heard of. At rest, a verify with URLs gives two
 * signs: SIGN_VERIFY fails if all pages fail, and SIGN_PAGES if any page fails. */
enum sign_id { SIGN_VERIFY, SIGN_INSTANCE, SIGN_PAGES, SIGNS };

enum {
    JUDGE_CRASH_WINDOW_MS = 10 * 60 * 1000,
    JUDGE_CRASHES = 2,
    JUDGE_CRASHES_OF_CANARY = 1,
    JUDGE_CRASHES_KEPT = 16,
};

struct crash {
    char *unit; /* owned; NULL: none */
    uint64_t at_ms;
};

struct judge {
    struct sign signs[SIGNS];
    struct finding causes[SIGNS];             /* of the last failed run */
    struct crash crashes[JUDGE_CRASHES_KEPT]; /* a ring */
    size_t n_crashes;
};

/* It chooses the words and the state of a verdict, and no rule. */
enum occasion { OCCASION_CHANGE, OCCASION_APPLY, OCCASION_REST };

struct judge_question {
    enum occasion occasion;
    uint64_t now_ms, timeout_ms;
    bool heeds[SIGNS];
    bool excuses_flaps;
    unsigned crashes; /* so many crashes of one unit are too many; 0: they are excused */
};

void judge_deinit(struct judge *j);

void judge_take_run(
    struct judge *j, enum sign_id id, struct sign_run run, const struct reason *why);
void judge_take_crash(struct judge *j, const char *unit, uint64_t now_ms);
void judge_forget_crashes(struct judge *j);
/* Forgets samples and crashes, since their cause is gone. */
void judge_forgive(struct judge *j);

/* Returns whether the service fails. *ret then says which sign has failed, and how. ret may be
 * NULL. */
bool judge_finds_failure(
    const struct judge *j, const struct judge_question *q, struct finding *ret);
/* When the oldest crash that counts now stops counting; 0: none counts. */
uint64_t judge_next_expiry_ms(const struct judge *j, uint64_t now_ms);

#endif
