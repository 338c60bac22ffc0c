/* Leaky buckets in tables of a fixed size. Names with the same hash share a slot, so a flood of
 * names can neither take memory nor push a count out. */
#include "guesses.h"

#include "bytes.h"
#include "splitmix.h"

struct slots {
    size_t pair, address, user;
};

static struct slots slots_of(struct guess x)
{
    uint64_t address = bytes_hash(bytes_make(x.address, sizeof(*x.address)));
    uint64_t user = bytes_hash(bytes_str(x.user));

    return (struct slots){.pair = splitmix_mix(address + user) % GUESS_SLOTS,
        .address = address % GUESS_SLOTS,
        .user = user % GUESS_SLOTS};
}

static uint32_t count(uint32_t slot, uint32_t now_s)
{
    return slot > now_s ? (slot - now_s + GUESS_FORGET_S - 1) / GUESS_FORGET_S : 0;
}

/* A count stops just above its limit, so logins are fast again soon after the guessing ends. */
static void add(uint32_t *slot, uint32_t now_s, uint32_t limit)
{
    if (count(*slot, now_s) <= limit) {
        *slot = MAX(*slot, now_s) + GUESS_FORGET_S;
    }
}

void guesses_add(struct guesses *g, struct guess wrong)
{
    struct slots s = slots_of(wrong);

    add(&g->pairs[s.pair], wrong.now_s, GUESSES_PAIR_MAX);
    add(&g->addresses[s.address], wrong.now_s, GUESSES_MAX);
    add(&g->users[s.user], wrong.now_s, GUESSES_MAX);
}

bool guesses_are_many(const struct guesses *g, struct guess next)
{
    struct slots s = slots_of(next);
    uint32_t of_address = count(g->addresses[s.address], next.now_s);

    return of_address > 0 &&
        (of_address >= GUESSES_MAX || count(g->pairs[s.pair], next.now_s) >= GUESSES_PAIR_MAX ||
            count(g->users[s.user], next.now_s) >= GUESSES_MAX);
}
