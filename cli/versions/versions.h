/* Each apply stores the whole site as a numbered version (version_keys.h), so that a user can
 * compare versions, export them, and roll back. This header reads them. site_diff.h compares two of
 * them, and site_undo.h takes the changes of one version out of another. Functions have the
 * outcomes of rpc_call.
 */
#ifndef DECREE_CLI_VERSIONS_H
#define DECREE_CLI_VERSIONS_H

#include "value_reads.h"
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

/* The range with the parts of a version, the caller's. */
json_t *versions_parts_request(const struct version_record *record);
/* As versions_load, but only the files. parts: the reply to that range; NULL: reads them. */
int versions_load_files(struct rpc *rpc, const struct version_record *record, const json_t *parts,
    const struct site *known, struct tree *ret, struct err *reterr);

#endif
