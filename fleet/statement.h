/* A statement says which site a signer wants in which cluster. It is this text, followed by its
 * signature in the format SSHSIG:
 *
 *     decree-site 1
 *     cluster production
 *     serial 1798768800000     the time in milliseconds, so it also grows across a restore
 *     for apply                or: plan, off
 *     site HEX                 the SHA-256 of all files of the version
 *     bundle web HEX           the same for a group's services, templates and values
 *     signer SHA256:… ann      a rollback has lines `from` instead; see `from` below
 *
 * The parsers copy all texts into the arena. */
#ifndef DECREE_FLEET_STATEMENT_H
#define DECREE_FLEET_STATEMENT_H

#include "named_lines.h"

/* The namespace of the signatures. A signature that the same key has made for git or SSH is not
 * valid in it. */
#define STATEMENT_NAMESPACE "decree"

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
    struct pairs bundles; /* the digest of each group's bundle */
    struct pairs signers; /* the name of each signer by its fingerprint; empty in a rollback */
    /* In a rollback, the signing keys of the versions from which it is made. */
    struct texts from;

    /* statement_read fills these members. */
    const char *key;    /* the fingerprint of its signer */
    const char *digest; /* the digest of the text without the signature */
    struct bytes stored;
};

/* Sorted by serial. Begin with {0}. */
struct statements {
    struct statement *items; /* owned */
    size_t n;
};

/* Returns the SHA-256 of the bytes as hex digits, in the arena. */
const char *statement_digest(struct arena *a, struct bytes bytes);
/* Appends the text for the signer. */
void statement_format(const struct statement *s, struct strbuf *out);
/* Parses the text of a statement without its signature. Returns false unless it is complete, and
 * exactly as statement_format writes it. */
bool statement_parse(struct arena *a, struct bytes text, struct statement *ret);
/* Returns the statement in the stored bytes. Its serial is 0 unless the signature is valid. The
 * key may be anybody's, so check it with statement_is_by. */
struct statement statement_read(struct arena *a, struct bytes stored);
/* Returns whether its key and each key in `from` are among these signers. */
bool statement_is_by(const struct statement *s, struct pairs signers);

/* Adds a stored statement to the list, unless it is invalid or is there already. */
void statements_add(struct arena *a, struct statements *all, struct bytes stored);
/* Returns the statement with the highest serial. For an empty list, its serial is 0. */
const struct statement *statements_newest(const struct statements *all);
void statements_deinit(struct statements *all);

#endif
