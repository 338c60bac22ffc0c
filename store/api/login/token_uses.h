/* The time at which this member has last seen each login token. */
#ifndef DECREE_STORE_API_TOKEN_USES_H
#define DECREE_STORE_API_TOKEN_USES_H

#include "hmap.h"
#include "list.h"

struct token_uses {
    struct hmap by_signature;
    struct list by_age; /* owns the uses; the oldest comes first */
};

void token_uses_init(struct token_uses *t);
void token_uses_deinit(struct token_uses *t);
/* Both need a token that token_read has accepted. The last use is 0 if none is known. */
void token_uses_note(struct token_uses *t, struct bytes token, uint64_t now_s);
uint64_t token_uses_last_s(const struct token_uses *t, struct bytes token);

#endif
