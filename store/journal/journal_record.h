/* A record of the journal, and its bytes:
 *
 *     u32 size of the record | u64 index | u32 step | u64 time_ms | u64 revision |
 *     u8 set of fields | for each field in the set: u32 complete size, the first bytes
 *
 * The limits of the fields are part of the format. */
#ifndef DECREE_STORE_JOURNAL_JOURNAL_RECORD_H
#define DECREE_STORE_JOURNAL_JOURNAL_RECORD_H

#include "codec.h"

/* A place in the replicated log. It is equal on all members and in each replay. */
struct journal_place {
    uint64_t index; /* of an entry; 0: the record comes from no entry */
    uint32_t step;  /* counts the records of the entry from 1; 0: before the first */
};

static inline bool journal_place_is_after(struct journal_place a, struct journal_place b)
{
    return a.index != b.index ? a.index > b.index : a.step > b.step;
}

enum journal_field {
    JOURNAL_ACTION, /* "put", "user add", a refused method; a record without it is a gap */
    JOURNAL_USER,
    JOURNAL_KEY,
    JOURNAL_OLD_VALUE,
    JOURNAL_VALUE,
    JOURNAL_RANGE_END,
    JOURNAL_ADDRESS, /* of the client */
    JOURNAL_DETAIL,  /* names of users and roles, or the reason for a refusal or a gap */
    JOURNAL_FIELDS
};

/* Longer fields are cut, so that a few large values do not fill the journal. */
enum { JOURNAL_KEY_BYTES_MAX = 4096, JOURNAL_FIELD_BYTES_MAX = 1024 };
enum { JOURNAL_RECORD_BYTES_MIN = 33, JOURNAL_RECORD_BYTES_MAX = 12 * 1024 };

struct journal_record {
    uint64_t time_ms; /* since 1970; 0: unknown */
    int64_t revision; /* of a changed key */
    unsigned present; /* a bit for each field. The arrays are undefined for other fields */
    struct bytes fields[JOURNAL_FIELDS]; /* borrowed */
    uint32_t sizes[JOURNAL_FIELDS];      /* before the cut */
};

static inline size_t journal_field_cut(enum journal_field f, size_t size)
{
    return MIN(size, (size_t)(f == JOURNAL_KEY ? JOURNAL_KEY_BYTES_MAX : JOURNAL_FIELD_BYTES_MAX));
}

static inline void journal_record_set(
    struct journal_record *r, enum journal_field f, struct bytes b)
{
    r->present |= 1u << f;
    r->fields[f] = bytes_make(b.data, journal_field_cut(f, b.len));
    r->sizes[f] = (uint32_t)b.len;
}

static inline bool journal_record_has(const struct journal_record *r, enum journal_field f)
{
    return (r->present >> f & 1) != 0;
}

/* Appends a record, or a gap: a record which says why other records are missing. */
void journal_record_encode(
    const struct journal_record *r, struct journal_place place, struct strbuf *out);
void journal_gap_encode(const char *why, struct journal_place place, struct strbuf *out);
/* Reads the next record from untrusted bytes. False at their end, or if they are corrupt. */
bool journal_record_decode(struct dec *d, struct journal_record *ret);

/* Size and place of an encoded record, which must be intact. */
static inline size_t journal_record_size(const uint8_t *record)
{
    return get_u32(record);
}

static inline struct journal_place journal_record_place(const uint8_t *record)
{
    return (struct journal_place){get_u64(record + 4), get_u32(record + 12)};
}

#endif
