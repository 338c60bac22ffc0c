/* Texts in gRPC's headers, and error messages of the JSON gateway. */
#ifndef DECREE_STORE_API_GRPC_TEXT_H
#define DECREE_STORE_API_GRPC_TEXT_H

#include "buf.h"

/* Parses the header grpc-timeout, such as "250m". Returns microseconds, rounded up, or -EINVAL. */
int64_t grpc_timeout_us(struct bytes text);
/* Appends text for the header grpc-message: all bytes except printable ASCII, and "%", become %XX.
 */
void grpc_percent_encode(struct strbuf *out, struct bytes text);
/* Append the body of an error, with the fields of both etcd 3.4 and 3.6, whose formats differ. In a
 * stream an error is a line of its own. advice follows the text in "message"; "error" has etcd's
 * text alone, which clients may compare. */
void json_error_body(struct strbuf *out, int grpc_status, const char *text, const char *advice);
void json_stream_error(struct strbuf *out, int grpc_status, const char *text);

#endif
