/* Takes any bytes as the log of nginx or HAProxy, and as a visitor's part of a line in that log. */
#include "fuzz.h"

#include "file.h"
#include "master_log.h"

enum { ALERTS_MAX = 10, ALERT_BYTES_MAX = 4096 };

static struct str_list alerts_in(struct bytes text)
{
    _cleanup_close_ int fd = file_in_memory(text);

    decree_assert(fd >= 0);
    return master_log_alerts(&(struct master_log){.fd = fd});
}

static void try_log(struct bytes text)
{
    _cleanup_str_list_ struct str_list alerts = alerts_in(text);

    decree_assert(alerts.n <= ALERTS_MAX);
    for (size_t i = 0; i < alerts.n; i++) {
        const char *alert = alerts.items[i];

        decree_assert(alert[0] == '[' && strchr(alert, '\n') == NULL);
        decree_assert(strlen(alert) <= ALERT_BYTES_MAX);
        decree_assert(names_find(alerts.items, i, alert) < 0);
    }
}

/* A visitor can neither forge an alert nor hide the next alert. */
static void try_request(struct bytes request)
{
    _cleanup_strbuf_ struct strbuf log = {0};
    _cleanup_str_list_ struct str_list alerts = {0};

    strbuf_append_str(&log, "2026/01/01 00:00:00 [error] 7#7: ");
    strbuf_append_bytes(&log, bytes_cut(&request, '\n'));
    strbuf_append_str(&log, "\n2026/01/01 00:00:01 [emerg] 6#6: bind() failed\n");
    alerts = alerts_in(strbuf_bytes(&log));
    decree_assert(alerts.n == 1 && strcmp(alerts.items[0], "[emerg] bind() failed") == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_log(bytes_make(data, size));
    try_request(bytes_make(data, size));
    return 0;
}
