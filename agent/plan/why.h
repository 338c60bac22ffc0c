/* Sends the output of a failed command to `decree why` (why_keys.h). */
#ifndef DECREE_AGENT_WHY_H
#define DECREE_AGENT_WHY_H

#include "answer_key.h"
#include "plan_question.h"
#include "reporter.h"
#include "service_set.h"

struct why;

/* All arguments must outlive it. */
struct why *why_new(
    const struct service_set *set, const struct reporter *reporter, struct answer_lease *lease);
/* Returns NULL. */
struct why *why_free(struct why *w);
/* PLAN_OPEN has a new value with this revision: answers if the request names this host. */
void why_ask(struct why *w, int64_t revision, const struct why_request *request);
/* A check of s has left an output in this plan: masks it, and keeps it. */
void why_note_plan(
    struct why *w, const struct service *s, const struct plan_question *plan, struct mask *mask);
/* A plan has tried s without such an output: forgets the output of an earlier plan. */
void why_note_no_output(struct why *w, const struct service *s, int64_t plan);
/* s has failed in the apply with this plan. */
void why_note_turn(struct why *w, const struct service *s, int64_t apply, struct bytes masked);

#endif
