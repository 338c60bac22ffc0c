/* Only the codes that Decree sends. Clients do not interpret the phrase. */
#include "http_status.h"

#include "macros.h"

const char *http_status_text(int status)
{
    static const struct {
        int status;
        const char *text;
    } known[] = {{101, "Switching Protocols"}, {200, "OK"}, {201, "Created"}, {204, "No Content"},
        {301, "Moved Permanently"}, {307, "Temporary Redirect"}, {400, "Bad Request"},
        {401, "Unauthorized"}, {403, "Forbidden"}, {404, "Not Found"}, {405, "Method Not Allowed"},
        {408, "Request Timeout"}, {409, "Conflict"}, {410, "Gone"}, {412, "Precondition Failed"},
        {413, "Payload Too Large"}, {415, "Unsupported Media Type"}, {421, "Misdirected Request"},
        {426, "Upgrade Required"}, {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"}, {500, "Internal Server Error"},
        {501, "Not Implemented"}, {502, "Bad Gateway"}, {503, "Service Unavailable"},
        {504, "Gateway Timeout"}, {507, "Insufficient Storage"}};

    for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
        if (known[i].status == status) {
            return known[i].text;
        }
    }
    return "<unknown>";
}
