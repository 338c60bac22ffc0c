/* Says whether units work. For a helper process: a failed unit ends it (unit_fail). */
#ifndef DECREE_HOOKS_UNIT_JUDGE_H
#define DECREE_HOOKS_UNIT_JUDGE_H

#include "unit_dependents.h"

/* A dependent may exit while the unit below it gets ready. Times are on CLOCK_MONOTONIC. */
struct unit_grace {
    uint64_t since_ms, until_ms; /* its lasting run must begin within this span */
};

/* After a change and all its commands. */
void unit_judge_tasks(const struct unit_host *h, const struct unit_tasks *tasks);
void unit_judge_interrupted(const struct unit_host *h, struct unit_grace grace);
/* Waits until a dependent that has exited stays active. */
void unit_judge_retries(const struct unit_host *h, const char *unit, struct unit_grace grace);
/* Until a change is decided: each changed daemon that ran before must run. */
void unit_judge_changed(const struct unit_host *h);
/* At any time. A stopped unit and a failed job are no failures. */
void unit_judge_files(sd_bus *bus, const struct str_list *paths);
/* The units of NOTE_UNWATCHED must have processes again. A rollback restarts them if needed. */
void unit_judge_processes(const struct unit_host *h, bool is_rollback);

#endif
