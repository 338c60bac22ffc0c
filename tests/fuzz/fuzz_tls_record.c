/* Reads the records of a hostile client that has the keys. The result must not depend on the pieces
 * in which they arrive. Input: the suite, the size of the pieces, then parts of type, length and
 * content. Each part becomes an authentic record; type 255 puts its content on the wire as it is.
 */
#include "fuzz.h"

#include "tls_record.c" /* NOLINT(bugprone-suspicious-include): for seal and update_keys */

/* Both directions have the same secret, so a server can read the records of another server. */
static struct tls_records start(uint8_t choice)
{
    struct tls_records r = {0};

    must(tls_records_start(&r, suites[choice % ARRAY_SIZE(suites)].number));
    return r;
}

static void make_wire(uint8_t choice, struct bytes in, struct strbuf *wire)
{
    _cleanup_(tls_records_deinit) struct tls_records r = start(choice);

    for (int i = 0; i < TLS_KEY_UPDATES_MAX && in.len > 2; i++) {
        struct bytes content = bytes_make(in.data + 2, MIN(in.data[1] + (size_t)1, in.len - 2));

        if (in.data[0] == 255) {
            strbuf_append_bytes(wire, content);
        } else {
            seal(&r, in.data[0] & 127, content, wire);
        }
        if (in.data[0] == SSL3_RT_HANDSHAKE) {
            update_keys(r.suite, &r.out);
        }
        in = bytes_skip(in, 2 + content.len);
    }
}

/* Appends the plain bytes, the result and the answers. */
static void read_all(uint8_t choice, struct bytes wire, size_t step, struct strbuf *ret)
{
    _cleanup_(tls_records_deinit) struct tls_records r = start(choice);
    int rc = 0;

    for (size_t at = 0; at < wire.len && rc == 0; at += step) {
        rc = tls_records_feed(
            &r, bytes_make(wire.data + at, MIN(step, wire.len - at)), ret, ret, NULL);
        decree_assert(r.partial.len < RECORD_MAX);
    }
    strbuf_append(ret, &rc, sizeof(rc));
    tls_records_write(&r, BYTES_LITERAL("reply"), ret);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_strbuf_ struct strbuf wire = {0}, whole = {0}, pieces = {0};

    if (size > 2) {
        make_wire(data[0], bytes_make(data + 2, size - 2), &wire);
        read_all(data[0], strbuf_bytes(&wire), wire.len, &whole);
        read_all(data[0], strbuf_bytes(&wire), (size_t)data[1] + 1, &pieces);
        decree_assert(bytes_eq(strbuf_bytes(&whole), strbuf_bytes(&pieces)));
    }
    return 0;
}
