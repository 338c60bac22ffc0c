/* The keys of pieces (site_keys.h), and the txns that read them. */
#ifndef DECREE_CLIENT_PIECE_KEYS_H
#define DECREE_CLIENT_PIECE_KEYS_H

#include <jansson.h>

#include "pieces.h"

/* group NULL: a piece of the files that belong to no bundle. Each key is the caller's. */
char *piece_key(const char *group, const struct piece *piece);
/* The number of the plan's lease must be appended. */
char *piece_proposed_key(const char *group, const struct piece *piece);

/* A txn that reads the next missing pieces, about PIECE_BYTES_MAX of them; the caller's. Unless
 * plan_lease is 0, it also reads the pieces that this plan proposes. */
json_t *pieces_request(const struct pieces *p, const char *group, int64_t plan_lease);
/* Takes the reply to such a txn. Returns false if it has no missing piece. */
bool pieces_take_reply(struct pieces *p, const json_t *reply);

#endif
