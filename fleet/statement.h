/* A statement says which site a signer wants in which cluster. It is this text, followed by its
 * signature in the format SSHSIG:
 *
 *     decree-site 1
 *     cluster production
 *     serial 1798768800000     the time in milliseconds, so it also grows across a restore
 *     for apply                or: plan, off
 *     site HEX                 the SHA-256 of all files of the version
 *     bundle web HEX           the same for a group's services, templates and values
 *     signer SHA256:… ann      a rollback has a line `from` for each source's key instead
 *
 * The texts of a reader lie in its arena. */
#ifndef DECREE_FLEET_STATEMENT_H
#define DECREE_FLEET_STATEMENT_H

#include "named_lines.h"

#define STATEMENT_NAMESPACE "decree" /* so a key's signatures for git or SSH mean nothing here */

enum {
    STATEMENT_BYTES_MAX = 64 * 1024, /* room for the most groups and signers */
    SERIAL_AHEAD_MS_MAX = 3600 * 1000,
};

enum statement_purpose { STATEMENT_FOR_PLAN, STATEMENT_FOR_APPLY, STATEMENT_FOR_OFF };

struct statement {
    const char *cluster;
    int64_t serial; /* 0: there is no statement */
    enum statement_purpose purpose;
    const char *site;     /* the digest of all its files; "" for STATEMENT_FOR_OFF */
    struct pairs bundles; /* their digests, by the groups */
    struct pairs signers; /* their names, by the fingerprints; a revert has none */
    struct texts from;    /* of a revert: the keys behind its sources */

    /* Found by the reader. */
    const char *key;    /* the fingerprint of its signer */
    const char *digest; /* of its text without the signature */
    struct bytes stored;
};

/* Sorted by serial. Begin with {0}. */
struct statements {
    struct statement *items; /* owned */
    size_t n;
};

/* SHA-256 in hex digits. */
const char *statement_digest(struct arena *a, struct bytes bytes);
/* Appends the text for the signer. */
void statement_format(const struct statement *s, struct strbuf *out);
/* Takes any bytes. False unless they are a result of statement_format. */
bool statement_parse(struct arena *a, struct bytes text, struct statement *ret);
/* Takes any bytes. The serial is 0 unless they are a statement with a valid signature of any key.
 */
struct statement statement_read(struct arena *a, struct bytes stored);
/* Whether its key and each key in `from` are among these signers. */
bool statement_is_by(const struct statement *s, struct pairs signers);

/* Skips invalid and repeated statements. */
void statements_add(struct arena *a, struct statements *all, struct bytes stored);
/* Its serial is 0 if the list is empty. */
const struct statement *statements_newest(const struct statements *all);
void statements_deinit(struct statements *all);

#endif
