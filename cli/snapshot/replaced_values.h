/* VERSIONS_REPLACED: the replaced values of a version, as the store has them. The command
 * seals each value together with its key, and only a member can open it (site.proto); on
 * etcd, only root (etcd_seal.h). */
#ifndef DECREE_CLI_REPLACED_VALUES_H
#define DECREE_CLI_REPLACED_VALUES_H

#include "put_batch.h"
#include "version_record.h"

#define REPLACED_KEY_PATH "/site/seal-key" /* its request is empty */
#define REPLACED_UNSEAL_PATH "/site/unseal"

/* Appends the value of VERSIONS_REPLACED. Outcomes as rpc_call. */
int replaced_values_seal(
    struct rpc *rpc, const struct tree *values, struct strbuf *ret, struct err *reterr);

/* For a value too large for the txn of its version: writes it in parts, and replaces it by
 * their name. Outcomes as rpc_call. */
int replaced_values_upload(
    struct put_batch batch, int64_t number, struct strbuf *sealed, struct err *reterr);

/* The range, the caller's. */
json_t *replaced_values_request(const struct version_record *record);
/* Adds the keys in its reply, without values. Returns the requests to open them, the caller's.
 * Here and in the next function, the reply may be NULL. */
json_t *replaced_values_take_sealed(
    const struct version_record *record, const json_t *reply, struct tree *ret);
void replaced_values_take_opened(const json_t *reply, struct tree *ret);

#endif
