/* A line break is LF or CRLF. */
#include "final_breaks.h"

struct bytes final_break_drop(struct bytes source)
{
    if (source.len == 0 || source.data[source.len - 1] != '\n') {
        return source;
    }
    source.len--;
    if (source.len > 0 && source.data[source.len - 1] == '\r') {
        source.len--;
    }
    return source;
}

static bool ends_with_break(struct bytes text)
{
    return final_break_drop(text).len < text.len;
}

struct bytes final_breaks_missing(struct bytes source, struct bytes output)
{
    while (ends_with_break(source) && ends_with_break(output)) {
        source = final_break_drop(source);
        output = final_break_drop(output);
    }
    struct bytes body = source;

    while (ends_with_break(body)) {
        body = final_break_drop(body);
    }
    return bytes_skip(source, body.len);
}
