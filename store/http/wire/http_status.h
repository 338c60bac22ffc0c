/* The reason phrases of HTTP's status codes (RFC 9110, section 15). */
#ifndef DECREE_STORE_HTTP_WIRE_HTTP_STATUS_H
#define DECREE_STORE_HTTP_WIRE_HTTP_STATUS_H

/* For example "Not Found". The text is static. */
const char *http_status_text(int status);

#endif
