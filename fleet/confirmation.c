/* A host cannot excuse itself by an answer such as "busy". Only the facts that the coordinator has
 * recorded in struct apply_host count. */
#include "confirmation.h"

static bool has_confirmed(const struct apply_host *h, int64_t last_round)
{
    if (h->turn.state != TURN_HOLDING || last_round == 0) {
        return false;
    }
    return h->turn.passed_round == last_round;
}

/* Returns whether the host has left, and the version is not a likely cause. An autoscaler removes a
 * host that fails. So the result is false if the host left with new files that had not passed. */
static bool has_left_in_peace(const struct apply_host *h)
{
    if (h->turn.departure == DEPARTURE_NONE) {
        return false;
    }
    return h->turn.parting != PARTING_UNPROVEN;
}

static bool is_wholly_excused(const struct apply_host *h)
{
    for (size_t i = 0; i < h->services.n; i++) {
        if (!texts_have(h->set_aside, h->services.items[i])) {
            return false;
        }
    }
    return true;
}

enum confirmation confirmation_of(const struct apply_host *h, int64_t last_round)
{
    if (!apply_host_changes(h)) {
        return CONFIRMATION_NEEDLESS;
    }
    if (has_confirmed(h, last_round)) {
        return CONFIRMATION_GIVEN;
    }
    if (has_left_in_peace(h)) {
        return CONFIRMATION_LEFT;
    }
    if (is_wholly_excused(h)) {
        return CONFIRMATION_EXCUSED;
    }
    return CONFIRMATION_MISSING;
}

bool confirmation_excuses_service(const struct apply_host *h, const char *service)
{
    /* A canary gets no excuse: a failing host is a canary only if no healthy host can test its
     * service, so its result is the only test. */
    if (h->turn.call.role != CALL_FOLLOWER) {
        return false;
    }
    return texts_have(h->turn.call.services, service) && texts_have(h->excused, service);
}

bool confirmation_finds_stuck(const struct apply_host *h, const struct call_answer *answer)
{
    if (answer->state != SERVICE_EDITED && answer->state != SERVICE_WRITE_FAILED) {
        return false;
    }
    return texts_have(h->turn.call.services, answer->service) &&
        texts_have(h->stuck, answer->service);
}

bool confirmation_excuses_answer(const struct apply_host *h, const struct call_answer *answer)
{
    if (confirmation_excuses_service(h, answer->service)) {
        return true;
    }
    return h->turn.call.role == CALL_FOLLOWER && confirmation_finds_stuck(h, answer);
}
