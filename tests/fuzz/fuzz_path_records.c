/* Reads the input as the record of a path, as the body of a frame, and as a list of given-up files.
 * Whatever is accepted must come back from its own encoding. */
#include "fuzz.h"

#include "given_up.h"
#include "record_set.h"

static void try_path(struct bytes input)
{
    const struct path_record *r = path_record_decode(input), *again;

    if (r == NULL) {
        return;
    }
    again = path_record_new(r);
    decree_assert(strcmp(again->path, r->path) == 0 && again->n_kept == r->n_kept);
    path_record_unref(again);
    path_record_unref(r);
}

static void try_frame(struct bytes body)
{
    _cleanup_record_set_ struct record_set s = {0}, again = {0};
    _cleanup_strbuf_ struct strbuf frame = {0};
    struct bytes rest, service;

    strbuf_append_str(&frame, "DECREC01");
    enc_u32(&frame, (uint32_t)body.len);
    enc_u32(&frame, crc32c(0, body.data, body.len));
    strbuf_append_bytes(&frame, body);
    rest = strbuf_bytes(&frame);
    if (record_set_decode(&rest, &service, &s) < 0) {
        return;
    }
    strbuf_clear(&frame);
    record_set_encode(&s, "web", &frame);
    rest = strbuf_bytes(&frame);
    decree_assert(record_set_decode(&rest, &service, &again) == 0 && rest.len == 0);
    decree_assert(again.serial == s.serial && again.n_paths == s.n_paths);
}

static void try_given_up(struct bytes text)
{
    _cleanup_(given_up_deinit) struct given_up list = {0}, again = {0};
    _cleanup_strbuf_ struct strbuf written = {0};

    given_up_parse(&list, "web", text);
    for (size_t i = 0; i < list.n; i++) {
        given_up_format(&list.lines[i], &written);
    }
    given_up_parse(&again, "web", strbuf_bytes(&written));
    decree_assert(again.n == list.n);
    (void)given_up_find(&list, GIVEN_UP_FILE, "/etc/a");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_path(bytes_make(data, size));
    try_frame(bytes_make(data, size));
    try_given_up(bytes_make(data, size));
    return 0;
}
