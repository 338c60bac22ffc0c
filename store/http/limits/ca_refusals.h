/* The addresses of the clients that keep rejecting this member's certificate, since they do not
 * know its CA. Such a client has proven nothing, so the list stays in memory, and causes no write.
 */
#ifndef DECREE_STORE_HTTP_CA_REFUSALS_H
#define DECREE_STORE_HTTP_CA_REFUSALS_H

#include <stdint.h>

enum {
    CA_REFUSALS_MAX = 256,     /* further clients are listed when the first have their remedy */
    CA_REFUSAL_MS = 60 * 1000, /* an agent tries again within seconds */
};

struct ca_refusal {
    char address[64];
    uint64_t until_ms;
    bool is_repeated;
};

/* Begin with {0}. */
struct ca_refusals {
    struct ca_refusal all[CA_REFUSALS_MAX];
};

/* peer: ADDRESS:PORT, without brackets. */
void ca_refusals_add(struct ca_refusals *r, const char *peer, uint64_t now_ms);

static inline bool ca_refusal_lasts(const struct ca_refusal *r, uint64_t now_ms)
{
    return r->is_repeated && now_ms < r->until_ms;
}

#endif
