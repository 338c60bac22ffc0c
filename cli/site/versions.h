/* Reads the versions of the site (version_keys.h). Functions have the outcomes of rpc_call. */
#ifndef DECREE_CLI_VERSIONS_H
#define DECREE_CLI_VERSIONS_H

#include "rpc.h"
#include "version_lookup.h"

/* Reads the records without their outcomes. *ret is the caller's in each case. */
int versions_read(struct rpc *rpc, struct versions *ret, struct err *reterr);
/* Adds the range of versions_read_packed. record may be NULL. */
void versions_want_files(struct read_list *reads, const struct version_record *record);
/* Appends the version's packed files, as far as the store has them. */
int versions_read_packed(
    struct rpc *rpc, const struct version_record *record, struct strbuf *ret, struct err *reterr);
/* Reads and parses the files of a version. record NULL: leaves the site empty. The pieces of
 * `known` are not fetched; it may be NULL. */
int versions_load(struct rpc *rpc, const struct version_record *record, const struct site *known,
    struct site *ret, struct err *reterr);

/* Reads the keys of the entries, as far as they exist. No value is older than ret->revision. */
int values_read(struct rpc *rpc, const struct tree *keys, struct tree *ret, struct err *reterr);
/* Sends the first request of values_read, as rpc_call_ahead. */
void values_read_ahead(struct rpc *rpc, const struct tree *keys);
/* As values_read, but a key without permission is no error: it is added to ret_denied. */
int values_read_permitted(struct rpc *rpc, const struct tree *keys, struct tree *ret,
    struct tree *ret_denied, struct err *reterr);
/* Infers `keys` again, since `decree secret add` may have marked more than site.conf does. */
int site_heed_stored_marks(struct site *s, struct rpc *rpc, struct err *reterr);

#endif
