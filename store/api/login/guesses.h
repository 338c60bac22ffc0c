/* Counts wrong passwords, and tells which logins look like guessing. Such logins are slowed down,
 * not refused: a refusal would let a stranger lock a user out. */
#ifndef DECREE_STORE_API_GUESSES_H
#define DECREE_STORE_API_GUESSES_H

#include <stdint.h>

#include "budget.h"

enum {
    GUESSES_PAIR_MAX = 100, /* for one user from one address */
    GUESSES_MAX = 1000,     /* from an address for all users, and for a user from all addresses */
    GUESS_FORGET_S = 10,    /* each count sinks by 1 in this time */
    GUESS_PAUSE_MS = 250,   /* between two slow logins of a member */
    GUESS_SLOTS = 4096,
};

/* Begins with zeros. A slot holds the time at which its count will have sunk to 0. */
struct guesses {
    uint32_t pairs[GUESS_SLOTS], addresses[GUESS_SLOTS], users[GUESS_SLOTS];
};

struct guess {
    const struct budget_owner *address;
    const char *user; /* need not exist */
    uint32_t now_s;   /* of a monotonic clock */
};

void guesses_add(struct guesses *g, struct guess wrong);
/* The count of the user matters only if the address has sent wrong passwords itself. */
bool guesses_are_many(const struct guesses *g, struct guess next);

#endif
