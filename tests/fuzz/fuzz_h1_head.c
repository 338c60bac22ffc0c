/* Reads the head of a request. http_parser plays a proxy: if both accept the head, both must find
 * the same end of the head and of the body. */
#include "fuzz.h"

#include <http_parser.h>

#include "alloc.h"
#include "h1_head.h"

static int on_head(http_parser *p)
{
    http_parser_pause(p, 1);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const http_parser_settings settings = {.on_headers_complete = on_head};
    _cleanup_free_ uint8_t *text = xmemdup(data, size);
    struct h1_head head;
    ssize_t n = h1_head_read(text, size, &head);
    http_parser p;
    size_t used;

    if (n <= 0) {
        return 0;
    }
    http_parser_init(&p, HTTP_REQUEST);
    used = http_parser_execute(&p, &settings, (const char *)data, size);
    decree_assert(HTTP_PARSER_ERRNO(&p) != HPE_OK); /* it would wait for more */
    if (HTTP_PARSER_ERRNO(&p) == HPE_PAUSED) {
        decree_assert(used + 1 == (size_t)n); /* it pauses before the last line feed */
        decree_assert(head.body.chunked == ((p.flags & F_CHUNKED) != 0));
        decree_assert(head.body.left == (p.content_length != UINT64_MAX ? p.content_length : 0));
    }
    decree_assert(h1_head_read(text, (size_t)n - 1, &head) == 0);
    return 0;
}
