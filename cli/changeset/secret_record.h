/* The secrets in the record of a version. `recorded` is an entry of the last version's secrets. */
#ifndef DECREE_CLI_SECRET_RECORD_H
#define DECREE_CLI_SECRET_RECORD_H

#include "stages.h"

/* Of a key, as values.c compares them. */
struct states {
    struct key_change k; /* from the store to the new version */
    bool is_untouched;   /* since the last version */
    bool has_new_value;
    bool is_conflict; /* if the key is not untouched, only --overwrite goes on */
};

/* For the next two functions. `recorded` may be NULL. */
void secret_record_need(struct changeset *c, const struct tree_entry *recorded);
/* Whether the store has the secret as the last version has left it. `now` may be NULL. */
bool secret_record_matches(
    struct changeset *c, const struct tree_entry *recorded, const struct tree_entry *now);
/* Whether the supplied value differs from the value of the last version. `recorded` may be NULL. */
bool secret_record_is_new(
    struct changeset *c, const struct tree_entry *recorded, struct key_change k);

/* Adds a supplied secret to the new record. */
void secret_record_add(struct changeset *c, struct states s, bool is_written);
/* Adds a secret that the apply leaves alone. */
void secret_record_keep(struct changeset *c, struct bytes key);
/* For a write that replaces or restores a secret. */
void secret_record_warn_of_older(struct changeset *c, struct states s);

#endif
