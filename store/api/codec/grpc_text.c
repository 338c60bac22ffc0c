/* Parsing and formatting without state. */
#include "grpc_text.h"

#include <errno.h>

#include "grpc.h"
#include "http_status.h"
#include "json_proto.h"

enum { TIMEOUT_DIGITS_MAX = 8 /* according to gRPC's specification */ };

int64_t grpc_timeout_us(struct bytes text)
{
    static const struct {
        uint8_t letter;
        int64_t us, count; /* `count` units last `us` */
    } units[] = {{'H', INT64_C(3600000000), 1}, {'M', 60000000, 1}, {'S', 1000000, 1},
        {'m', 1000, 1}, {'u', 1, 1}, {'n', 1, 1000}};
    int64_t n = 0;

    if (text.len < 2 || text.len > TIMEOUT_DIGITS_MAX + 1) {
        return -EINVAL;
    }
    for (size_t i = 0; i + 1 < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return -EINVAL;
        }
        n = n * 10 + (text.data[i] - '0');
    }
    for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
        if (text.data[text.len - 1] == units[i].letter) {
            return (n * units[i].us + units[i].count - 1) / units[i].count;
        }
    }
    return -EINVAL;
}

void grpc_percent_encode(struct strbuf *out, struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];

        if (c < 0x20 || c > 0x7e || c == '%') {
            strbuf_printf(out, "%%%02X", c);
        } else {
            strbuf_append_char(out, (char)c);
        }
    }
}

void json_error_body(struct strbuf *out, int grpc_status, const char *text, const char *advice)
{
    _cleanup_free_ char *message = xasprintf("%s%s", text, advice);

    strbuf_append_str(out, "{\"error\":");
    json_quote(out, bytes_str(text));
    strbuf_append_str(out, ",\"message\":");
    json_quote(out, bytes_str(message));
    strbuf_printf(out, ",\"code\":%d}", grpc_status);
}

void json_stream_error(struct strbuf *out, int grpc_status, const char *text)
{
    int http = grpc_statuses[grpc_status].http;

    strbuf_printf(
        out, "{\"error\":{\"grpc_code\":%d,\"http_code\":%d,\"message\":", grpc_status, http);
    json_quote(out, bytes_str(text));
    strbuf_printf(
        out, ",\"http_status\":\"%s\",\"code\":%d}}\n", http_status_text(http), grpc_status);
}
