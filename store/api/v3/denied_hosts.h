/* Lists the hosts that this member denies again and again below FLEET_DENIED (fleet_keys.h). */
#ifndef DECREE_STORE_API_DENIED_HOSTS_H
#define DECREE_STORE_API_DENIED_HOSTS_H

#include "exchange.h"
#include "store.h"

struct denied_hosts;

struct denied_hosts *denied_hosts_new(struct store *store, struct deadlines *deadlines);
/* NULL is accepted; returns NULL. */
struct denied_hosts *denied_hosts_free(struct denied_hosts *d);
/* This call of a client fails with this code. d may be NULL. */
void denied_hosts_note(
    struct denied_hosts *d, const struct exchange *ex, const struct store_call *call, int code);

#endif
