/* The encoder runs on the loop for each write. So it reserves memory once, and its numbers have
 * fixed sizes. */
#include "journal_record.h"

_Static_assert(JOURNAL_FIELDS <= 8, "the set of fields is a byte");
_Static_assert(JOURNAL_RECORD_BYTES_MIN + 4 * JOURNAL_FIELDS + JOURNAL_KEY_BYTES_MAX +
            (JOURNAL_FIELDS - 1) * JOURNAL_FIELD_BYTES_MAX <=
        JOURNAL_RECORD_BYTES_MAX,
    "all fields fit");

void journal_record_encode(
    const struct journal_record *r, struct journal_place place, struct strbuf *out)
{
    uint8_t *p = strbuf_reserve(out, JOURNAL_RECORD_BYTES_MAX);
    size_t size = JOURNAL_RECORD_BYTES_MIN;

    put_u64(p + 4, place.index);
    put_u32(p + 12, place.step);
    put_u64(p + 16, r->time_ms);
    put_u64(p + 24, (uint64_t)r->revision);
    p[32] = (uint8_t)r->present;
    for (unsigned left = r->present; left != 0; left &= left - 1) {
        int f = __builtin_ctz(left);

        put_u32(p + size, r->sizes[f]);
        if (r->fields[f].len != 0) {
            memcpy(p + size + 4, r->fields[f].data, r->fields[f].len);
        }
        size += 4 + r->fields[f].len;
    }
    put_u32(p, (uint32_t)size);
    out->len += size;
}

void journal_gap_encode(const char *why, struct journal_place place, struct strbuf *out)
{
    struct journal_record r = {0};

    journal_record_set(&r, JOURNAL_DETAIL, bytes_str(why));
    journal_record_encode(&r, place, out);
}

bool journal_record_decode(struct dec *d, struct journal_record *ret)
{
    size_t left = dec_left(d), size = dec_u32(d);

    (void)dec_raw(d, 12); /* the place */
    ret->time_ms = dec_u64(d);
    ret->revision = (int64_t)dec_u64(d);
    ret->present = dec_u8(d);
    for (enum journal_field f = 0; f < JOURNAL_FIELDS; f++) {
        ret->sizes[f] = journal_record_has(ret, f) ? dec_u32(d) : 0;
        ret->fields[f] = dec_raw(d, journal_field_cut(f, ret->sizes[f]));
    }
    return !d->bad && left - dec_left(d) == size;
}
