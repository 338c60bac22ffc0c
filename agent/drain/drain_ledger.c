/* The ledger has the claims, and the exits that have begun to leave. All else is derived from these
 * two lists, which have a few entries each. */
#include "drain_ledger.h"

#include <string.h>

#include "macros.h"

static const uint64_t unknown_ms = UINT64_MAX;

static struct drain_exit *find_exit(const struct drain_ledger *l, const char *name)
{
    for (size_t i = 0; i < l->n_exits; i++) {
        if (strcmp(l->exits[i].name, name) == 0) {
            return &l->exits[i];
        }
    }
    return NULL;
}

/* ---- claims ---- */

static bool belongs_to(const struct drain_claim *claim, struct drain_claimant who)
{
    return claim->is_of_turn == who.is_of_turn &&
        (who.service == NULL || strcmp(claim->service, who.service) == 0);
}

const struct drain_claim *drain_ledger_find(const struct drain_ledger *l, struct drain_claimant who)
{
    for (size_t i = 0; i < l->n_claims; i++) {
        if (belongs_to(&l->claims[i], who)) {
            return &l->claims[i];
        }
    }
    return NULL;
}

void drain_ledger_claim(struct drain_ledger *l, struct drain_claim claim_consume)
{
    LIST_ADD(l->claims, l->n_claims) = claim_consume;
}

static void claim_deinit(struct drain_claim *claim)
{
    free(claim->service);
    str_list_deinit(&claim->exits);
}

void drain_ledger_end(struct drain_ledger *l, struct drain_claimant who)
{
    size_t n_kept = 0;

    for (size_t i = 0; i < l->n_claims; i++) {
        if (belongs_to(&l->claims[i], who)) {
            claim_deinit(&l->claims[i]);
        } else {
            l->claims[n_kept++] = l->claims[i];
        }
    }
    l->n_claims = n_kept;
}

struct host_claim drain_ledger_host_claim(const struct drain_ledger *l, const char **ret_service)
{
    struct host_claim all = {};

    *ret_service = nullptr;
    for (size_t i = 0; i < l->n_claims; i++) {
        const struct host_claim *one = &l->claims[i].host;

        if (!one->exists) {
            continue;
        }
        if (!all.exists || all.is_maintenance) {
            *ret_service = l->claims[i].service;
        }
        all = (struct host_claim){.exists = true,
            .is_maintenance = one->is_maintenance && (all.is_maintenance || !all.exists),
            .is_forced = all.is_forced || one->is_forced,
            .may_restart = all.may_restart || one->may_restart,
            .wait_ms = MAX(all.wait_ms, one->wait_ms)};
    }
    return all;
}

bool drain_ledger_takes_host(const struct drain_ledger *l, struct drain_claimant who)
{
    for (size_t i = 0; i < l->n_claims; i++) {
        if (belongs_to(&l->claims[i], who) && l->claims[i].host.exists) {
            return true;
        }
    }
    return false;
}

/* ---- exits ---- */

static bool is_claimed(const struct drain_ledger *l, const char *name)
{
    for (size_t i = 0; i < l->n_claims; i++) {
        if (str_list_has(&l->claims[i].exits, name)) {
            return true;
        }
    }
    return false;
}

char *drain_ledger_next_to_return(struct drain_ledger *l)
{
    for (size_t i = 0; i < l->n_exits; i++) {
        const struct drain_exit x = l->exits[i];

        if (!is_claimed(l, x.name)) {
            memmove(&l->exits[i], &l->exits[i + 1], (--l->n_exits - i) * sizeof(x));
            free(x.why_stays);
            return x.name;
        }
    }
    return NULL;
}

char *drain_ledger_next_to_leave(struct drain_ledger *l)
{
    for (size_t k = 0; k < l->n_claims; k++) {
        const struct drain_claim *claim = &l->claims[k];

        for (size_t i = 0; i < claim->exits.n; i++) {
            const char *name = claim->exits.items[i];

            if (find_exit(l, name) == NULL) {
                LIST_ADD(l->exits, l->n_exits) =
                    (struct drain_exit){xstrdup(name), .state = EXIT_LEAVING};
                return xstrdup(name);
            }
        }
    }
    return NULL;
}

void drain_ledger_settle(struct drain_ledger *l, const char *name, struct drain_exit result)
{
    struct drain_exit *x = find_exit(l, name);

    decree_assert(x != NULL && x->state == EXIT_LEAVING);
    x->state = result.state;
    x->left_ms = result.left_ms;
    x->why_stays = result.why_stays != NULL ? xstrdup(result.why_stays) : NULL;
}

/* ---- waits ---- */

static uint64_t end_of_wait_ms(const struct drain_ledger *l, const struct drain_claim *claim)
{
    uint64_t end_ms = 0;

    for (size_t i = 0; i < claim->exits.n; i++) {
        const struct drain_exit *x = find_exit(l, claim->exits.items[i]);

        if (x == NULL || x->state == EXIT_LEAVING) {
            return unknown_ms;
        }
        if (x->state == EXIT_OUT) {
            end_ms = MAX(end_ms, x->left_ms + claim->wait_ms);
        }
    }
    return end_ms;
}

bool drain_ledger_waits(const struct drain_ledger *l, struct drain_claimant who, uint64_t now_ms)
{
    for (size_t i = 0; i < l->n_claims; i++) {
        if (belongs_to(&l->claims[i], who) && now_ms < end_of_wait_ms(l, &l->claims[i])) {
            return true;
        }
    }
    return false;
}

uint64_t drain_ledger_left_ms(const struct drain_ledger *l, uint64_t now_ms)
{
    uint64_t left_ms = 0;

    for (size_t i = 0; i < l->n_claims; i++) {
        const uint64_t end_ms = end_of_wait_ms(l, &l->claims[i]);

        left_ms = MAX(left_ms, MIN(end_ms - MIN(end_ms, now_ms), l->claims[i].wait_ms));
    }
    return left_ms;
}

uint64_t drain_ledger_deadline_ms(const struct drain_ledger *l, uint64_t now_ms)
{
    uint64_t next_ms = unknown_ms;

    for (size_t i = 0; i < l->n_claims; i++) {
        const uint64_t end_ms = end_of_wait_ms(l, &l->claims[i]);

        next_ms = end_ms > now_ms ? MIN(next_ms, end_ms) : next_ms;
    }
    return next_ms != unknown_ms ? next_ms : 0;
}

const char *drain_ledger_why_skipped(const struct drain_ledger *l, const struct drain_claim *claim)
{
    for (size_t i = 0; i < claim->exits.n; i++) {
        const struct drain_exit *x = find_exit(l, claim->exits.items[i]);

        if (x != NULL && x->state == EXIT_STAYS) {
            return x->why_stays;
        }
    }
    return NULL;
}

void drain_ledger_deinit(struct drain_ledger *l)
{
    for (size_t i = 0; i < l->n_claims; i++) {
        claim_deinit(&l->claims[i]);
    }
    for (size_t i = 0; i < l->n_exits; i++) {
        free(l->exits[i].name);
        free(l->exits[i].why_stays);
    }
    free(l->claims);
    free(l->exits);
}
