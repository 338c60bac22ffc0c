/* A client keeps its place for as long as it tries. So a large fleet does not displace each of its
 * hosts before that host's second try. */
#include "ca_refusals.h"

#include <stdio.h>
#include <string.h>

/* A socket for IPv6 shows an address of IPv4 with a prefix. */
static struct ca_refusal refusal_of(const char *peer, uint64_t now_ms)
{
    static const char mapped[] = "::ffff:";
    const char *address = peer + (strncmp(peer, mapped, strlen(mapped)) == 0 ? strlen(mapped) : 0);
    const char *colon = strrchr(address, ':');
    struct ca_refusal r = {.until_ms = now_ms + CA_REFUSAL_MS};

    (void)snprintf(
        r.address, sizeof(r.address), "%.*s", colon != NULL ? (int)(colon - address) : 0, address);
    return r;
}

void ca_refusals_add(struct ca_refusals *r, const char *peer, uint64_t now_ms)
{
    const struct ca_refusal new = refusal_of(peer, now_ms);
    struct ca_refusal *unused = NULL;

    for (struct ca_refusal *x = r->all; x < r->all + CA_REFUSALS_MAX; x++) {
        if (now_ms >= x->until_ms) {
            unused = x;
        } else if (strcmp(x->address, new.address) == 0) {
            x->is_repeated = true;
            x->until_ms = new.until_ms;
            return;
        }
    }
    if (unused != NULL && new.address[0] != '\0') {
        *unused = new;
    }
}
