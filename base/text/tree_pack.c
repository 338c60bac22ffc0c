/* The store keeps sites in this form, and so do the disks of hosts: a change needs a new FORMAT. */
#include "tree_pack.h"

#include "codec.h"

enum { FORMAT = 1 };

void tree_pack(const struct tree *t, struct strbuf *out)
{
    enc_u8(out, FORMAT);
    for (size_t i = 0; i < t->n; i++) {
        enc_bytes(out, t->entries[i].key);
        enc_bytes(out, t->entries[i].value);
    }
}

static bool unpack(struct tree *t, struct bytes packed, bool borrows)
{
    struct dec d = dec_make(packed);

    d.bad = dec_u8(&d) != FORMAT;
    while (!d.bad && dec_left(&d) > 0) {
        const struct bytes key = dec_bytes(&d), value = dec_bytes(&d);

        if (d.bad) {
            break;
        }
        tree_add(t, (struct tree_entry){.key = key, .value = borrows ? (struct bytes){0} : value});
        if (borrows) {
            t->entries[t->n - 1].value = value;
        }
    }
    (void)tree_sort(t);
    return !d.bad;
}

bool tree_unpack(struct tree *t, struct bytes packed)
{
    return unpack(t, packed, false);
}

bool tree_unpack_borrowing(struct tree *t, struct bytes packed)
{
    return unpack(t, packed, true);
}
