/* The answers of a malicious server to a transaction (stream 1) and a watch (stream 3), as HTTP/2
 * frames. The input is also read as a bare message, which must survive writing and reading again.
 */
#include "fuzz.h"

#include "grpc_call.h"
#include "grpc_message.h"

enum { BYTES_MAX = 64 * 1024, CHUNK_BYTES = 23 };

static bool on_message(void *data, json_t *answer)
{
    struct grpc_call **call = data;

    if (json_object_get(json_object_get(answer, "result"), "canceled") != NULL) {
        grpc_call_free(TAKE_PTR(*call));
    }
    return *call != NULL;
}

static void on_done(void *data, const struct v3_http_result *result _unused_, json_t *answer)
{
    struct grpc_call **call = data;

    decree_assert(*call != NULL && (answer == NULL || json_is_object(answer)));
    *call = NULL;
}

static void read_frames(struct bytes in)
{
    json_auto_t *body = json_object();
    struct grpc_call *calls[2];
    struct grpc_session s;
    const uint8_t *out;
    ssize_t n = 1;

    grpc_session_init(&s);
    for (size_t i = 0; i < ARRAY_SIZE(calls); i++) {
        const struct grpc_spec spec = {{.body_max = BYTES_MAX, .data = &calls[i]},
            grpc_method_find(i == 0 ? "/kv/txn" : "/watch"), body, i == 0 ? NULL : on_message,
            on_done, NULL};

        calls[i] = grpc_call_new(&s, &spec);
        grpc_call_submit(calls[i], "http://store:1");
    }
    for (size_t at = 0; at < in.len && n > 0; at += CHUNK_BYTES) {
        while (nghttp2_session_mem_send(s.h2, &out) > 0) {}
        n = nghttp2_session_mem_recv(s.h2, in.data + at, MIN(in.len - at, (size_t)CHUNK_BYTES));
        grpc_session_dispatch(&s);
    }
    list_for_each (it, &s.calls) {
        grpc_call_end(list_entry(it, struct grpc_call, link), V3_HTTP_CLOSED);
    }
    grpc_session_dispatch(&s);
    decree_assert(calls[0] == NULL && calls[1] == NULL);
    nghttp2_session_del(s.h2);
}

static void read_message(const char *path, struct bytes in)
{
    const ProtobufCMessageDescriptor *type = grpc_method_find(path)->response;
    json_auto_t *first = NULL, *second = NULL;
    _cleanup_strbuf_ struct strbuf out = {0};

    if (grpc_message_read(type, &in, BYTES_MAX, &first) == 0) {
        grpc_message_write(type, first, &out);
        in = strbuf_bytes(&out);
        (void)grpc_message_read(type, &in, SIZE_MAX, &second);
        decree_assert(json_equal(first, second));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_frames(bytes_make(data, size));
    read_message("/kv/txn", bytes_make(data, size));
    read_message("/watch", bytes_make(data, size));
    return 0;
}
