/* A version stores no secret, yet the next apply must tell a new value in --secrets from a
 * renewal by a put. So the record of a version has a digest and a revision for each secret, and
 * these functions read and fill this list. For example, if the digest matches --secrets and the
 * key has a newer value, somebody has renewed it, and it stays.
 *
 * `recorded` is always the key's entry among the secrets of the last version. */
#ifndef DECREE_CLI_SECRET_RECORD_H
#define DECREE_CLI_SECRET_RECORD_H

#include "stages.h"

/* The facts about a key by which values.c decides whether to write it. */
struct states {
    struct key_change k; /* from the store to the new version */
    bool is_untouched;   /* the store has the key as the last version has left it */
    bool has_new_value;
    bool is_conflict; /* if somebody else has changed the key too, the apply needs --overwrite */
};

/* Adds the reads for the next two functions. `recorded` may be NULL. */
void secret_record_need(struct changeset *c, const struct tree_entry *recorded);
/* Returns whether the store has the secret as the last version has left it. `now` may be NULL. */
bool secret_record_matches(
    struct changeset *c, const struct tree_entry *recorded, const struct tree_entry *now);
/* Returns whether the supplied value differs from the value of the last version. `recorded` may
 * be NULL. */
bool secret_record_is_new(
    struct changeset *c, const struct tree_entry *recorded, struct key_change k);

/* Adds a supplied secret to the new record. */
void secret_record_add(struct changeset *c, struct states s, bool is_written);
/* Adds a secret that the apply leaves alone. */
void secret_record_keep(struct changeset *c, struct bytes key);
/* Call this for a write that replaces or restores a secret. It warns, or adds a stop, if the
 * written value is older than the current value. */
void secret_record_warn_of_older(struct changeset *c, struct states s);

#endif
