/* In a signed site, a person's SSH key signs a statement for each version. The statement lists the
 * digests of what each group gets (fleet/statement.h), and hosts install nothing else. The store is
 * not trusted, so this header reads the statements in its groups (site_keys.h), and finds out which
 * of them the command may believe. signing_key.h makes a signature. */
#ifndef DECREE_CLI_SIGNED_STORE_H
#define DECREE_CLI_SIGNED_STORE_H

#include "pin.h"
#include "site.h"
#include "version_record.h"

/* All owned. Begin with {0}. */
struct signed_store {
    struct statements history, written;
    struct str_list groups; /* with any such key; the caller adds further groups */
    struct tree keys;       /* each SITE_SIGNED with its value, and each entry of the history */
    int64_t time_ms;        /* when they were read */
    struct arena memory;
};

void signed_store_deinit(struct signed_store *s);
#define _cleanup_signed_store_ _cleanup_(signed_store_deinit)

/* listed: keys below SITE_GROUPS. Adds the keys whose values signed_store_take needs, unsorted. */
void signed_store_choose_keys(const struct tree *listed, struct tree *ret);
void signed_store_take(
    struct signed_store *s, const struct tree *listed, const struct tree *found, int64_t time_ms);
/* Whether each group has this statement and the whole history. */
bool signed_store_is_whole(const struct signed_store *s, struct bytes statement);
/* The entries of the history that some group lacks, the caller's. */
struct tree signed_store_list_missing(const struct signed_store *s);
/* Adds the writes that bring a statement to each group; with joins_history also to its history. */
void signed_store_list_writes(const struct signed_store *s, const struct statement *statement,
    bool joins_history, struct tree *ret);

/* What a command knows without the store. */
struct trust {
    const char *cluster;
    struct pairs signers;
};

/* cluster: of --to, or NULL. The store's name for itself never counts. */
struct trust trust_of_site(const struct site *s, const char *cluster);
bool trust_accepts(struct trust t, const struct statement *s);

/* The signers that the hosts should have now: by the newest trusted entry and its successors, or
 * else by the newest entry. PIN_NONE if signing is off. */
struct pin signed_store_signers(const struct signed_store *s, struct trust t);
/* The signers of the newest entry of the history. After a restore or lost keys, no chain of
 * signatures may lead to them. They rest on the store's word, so never verify with them. */
struct pairs signed_store_claimed_signers(const struct signed_store *s, struct trust t);
/* The name of a key that the history has listed before this serial; or NULL. */
const char *signed_store_former_name(const struct signed_store *s, const char *key, int64_t serial);
/* The newest trusted version since signing was last switched off, or NULL. */
const struct version_record *signed_store_base(
    struct signed_store *s, struct trust t, const struct versions *all, struct statement *ret);
/* For the next statement: the time, or more if a trusted statement has used it. */
int64_t signed_store_serial(const struct signed_store *s, struct trust t, int64_t time_ms);

#endif
