/* The state and the last journal lines of a service's unit. A failed verify shows only the symptom,
 * while the program has told the journal the cause. Only a service with a `systemd:` job or a
 * [unit] section has known units. */
#ifndef DECREE_AGENT_UNIT_JOURNAL_H
#define DECREE_AGENT_UNIT_JOURNAL_H

#include "hook.h"
#include "mask.h"
#include "service.h"
#include "service_state.h"

/* Since 1970; 0: no limit. */
struct journal_span {
    uint64_t since_ms, until_ms;
};

/* Begin with the first two members. */
struct unit_journal {
    uv_loop_t *loop;
    /* The lines may have secrets, and are borrowed. */
    void (*done)(struct unit_journal *j, struct bytes lines);
    struct hook *running;
};

/* Whether the service has a unit, and its program may be the cause of this state. */
bool unit_journal_explains(const struct service *s, enum service_state state);
/* Whether both have the same unit. */
bool unit_journal_is_shared(const struct service *a, const struct service *b);
/* Needs a service with a unit, or the failed unit, which may be a dependent. `done` follows within
 * seconds, and never inside this call. */
void unit_journal_start(struct unit_journal *j, const struct service *s, const char *failed_unit,
    struct journal_span span);
/* The same for a single unit. */
void unit_journal_start_unit(struct unit_journal *j, const char *unit, struct journal_span span);
bool unit_journal_is_running(const struct unit_journal *j);
/* No `done` follows. */
void unit_journal_cancel(struct unit_journal *j);
/* Masks the lines, and appends them to the output of the failed command. Shortens that output if
 * both are too long for `decree why`. */
void unit_journal_append(struct mask *mask, struct bytes lines, struct strbuf *output);

#endif
