/* A reboot outlasts every process that takes part in it, so all of them share records:
 *
 *     the order    `decree reboot HOST` puts it at SITE_REBOOT, with a lease
 *     the state    the host's routine (reboot_routine.h) keeps it in the file STATE_REBOOT
 *     the answer   the agent writes it to STATE_REBOOT_ANSWER, for a step of the state
 *     the status   is the public part of the state. It is in the host's record and in the log
 *
 * Times are milliseconds since 1970. A reader gets "" for an absent text, and its texts lie in the
 * arena. A writer may also give nullptr. */
#ifndef DECREE_FLEET_REBOOT_RECORD_H
#define DECREE_FLEET_REBOOT_RECORD_H

#include "fleet_json.h"

#define REBOOT_UNIT_DONE "decree-reboot-done.service"
constexpr size_t REBOOT_RECORD_BYTES_MAX = (size_t)1024 * 1024;

enum reboot_phase {
    REBOOT_NONE,
    REBOOT_QUEUED,
    REBOOT_CHECKING,
    REBOOT_LEAVING,
    REBOOT_DOWN,
    REBOOT_BOOTING,
    REBOOT_RETURNING,
    REBOOT_RELEASING,
    REBOOT_ENDED,
    REBOOT_PHASES
};

/* The result is final in REBOOT_ENDED. */
enum reboot_result {
    REBOOT_OPEN,
    REBOOT_DONE,
    REBOOT_NOT_REQUIRED,
    REBOOT_REFUSED,
    REBOOT_CANCELED,
    REBOOT_OVERRULED, /* an operator has ended the tests after the boot */
    REBOOT_RESULTS
};

struct reboot_order {
    int64_t since_ms; /* a host takes only an order that is newer than its last order */
    const char *by, *reason;
    bool if_required;
    bool even_if_last;        /* the last well host does not wait for another */
    struct texts lone_groups; /* the host's groups that have no other host */
};

struct reboot_status {
    int64_t order_ms; /* since_ms of the order */
    const char *by, *reason;
    enum reboot_phase phase;
    enum reboot_result result;
    int64_t since_ms;   /* when the phase began */
    bool has_failed;    /* a test after the boot fails, and is repeated */
    const char *detail; /* what the host waits for, or why it has failed */
    const char *gap;    /* why visitors may have noticed the reboot */
};

struct reboot_state {
    struct reboot_status status;
    struct reboot_status last_boot; /* of an earlier order that has rebooted the host */
    int64_t step;                   /* it grows with each phase, also across orders */
    bool is_unproven;               /* the host has gone down, and has not passed since */
    bool even_if_last;
    struct texts lone_groups;
    struct texts failed_units; /* before the host went down */
    struct texts locks;        /* the names of the locks that the host may hold */
};

enum [[nodiscard]] reboot_verdict {
    REBOOT_WAITS,
    REBOOT_YIELDS, /* it waits for the repair of another host, which may need a reboot for that */
    REBOOT_PASSES,
    REBOOT_FAILS,
};

struct reboot_answer {
    int64_t step;
    enum reboot_verdict verdict;
    const char *detail, *gap;
};

/* A parser returns a cleared record for invalid input. The caller frees a formatted text. */
struct reboot_order reboot_order_parse(struct arena *a, struct bytes text);
char *reboot_order_format(const struct reboot_order *order);
struct reboot_status reboot_status_read(struct arena *a, const json_t *json);
json_t *reboot_status_json(const struct reboot_status *status);
/* Sets a field of the object, unless the status is cleared. */
void reboot_status_write(const struct reboot_status *status, json_t *object, const char *name);
struct reboot_state reboot_state_parse(struct arena *a, struct bytes text);
char *reboot_state_format(const struct reboot_state *state);
struct reboot_answer reboot_answer_parse(struct arena *a, struct bytes text);
char *reboot_answer_format(const struct reboot_answer *answer);

/* Returns whether the routine has begun, and has not ended. */
bool reboot_is_under_way(const struct reboot_status *status);
/* Returns whether the host has gone down for this reboot, and has not passed since. */
bool reboot_awaits_pass(const struct reboot_status *status);
/* Returns a word such as "draining", "failed" or "rebooted". */
const char *reboot_status_word(const struct reboot_status *status);
/* Returns the word with the detail, as in "failed: nginx: exited with status 1". The caller frees
 * the text. */
char *reboot_status_sentence(const struct reboot_status *status);

#endif
