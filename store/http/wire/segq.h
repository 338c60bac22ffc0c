/* A queue of bytes to send. It copies small pieces into common buffers. Large pieces stay in their
 * buffers, which it shares with other queues until the socket has taken them. A large value
 * that JSON needs in another form is coded piece by piece, when it moves on to the socket. */
#ifndef DECREE_STORE_HTTP_SEGQ_H
#define DECREE_STORE_HTTP_SEGQ_H

#include <uv.h>

#include "buf.h"

/* Appends the text for the first bytes of `rest`, some ten kilobytes without a line feed. Returns
 * the number of bytes that it has coded, at least 1. */
typedef size_t (*segq_coder)(struct strbuf *out, struct bytes rest);

/* A piece of `buf`, or the rest of `value`: `at` is then the number of its next piece. */
struct seg {
    struct buf *buf;          /* a reference of the queue, or NULL */
    struct segq_value *value; /* the same */
    size_t at, len;
    size_t held;     /* the part of their memory that this queue answers for */
    bool is_spliced; /* segq_line need not search it */
};

struct segq {
    struct seg *segs; /* ring of `cap` elements, a power of two or 0 */
    size_t head, n, cap;
    size_t bytes;     /* total size */
    size_t held;      /* memory of the buffers, each of which lives until its last byte is gone */
    struct buf *open; /* buffer of the last segment if more fits behind it, else NULL */
};

void segq_deinit(struct segq *q);
/* Drops all bytes. */
void segq_clear(struct segq *q);

void segq_append(struct segq *q, const void *p, size_t n);
static inline void segq_append_str(struct segq *q, const char *s)
{
    segq_append(q, s, strlen(s));
}
/* Appends buf_consume->data[at..len), without a copy. */
void segq_append_buf(struct segq *q, struct buf *buf_consume, size_t at);
/* Appends buf->data[at..end), and takes a reference of its own if it does not copy. */
void segq_share(struct segq *q, struct buf *buf, size_t at, size_t end);
/* The same for a whole buffer without a line feed that segq_line should find. */
void segq_share_in_line(struct segq *q, struct buf *buf);
enum { SEGQ_LEN_UNKNOWN = 0 /* the queue runs the coder once to find the length */ };
/* Appends all bytes of `value`, and takes a reference. With a coder it appends their text instead,
 * whose length is len. The queue answers for len bytes, since the value may outlive its key. */
void segq_append_value(struct segq *q, struct buf *value, segq_coder coder, size_t len);
/* segq_append_value in the middle of a text: first moves the text so far to the queue. */
void segq_append_in_text(
    struct segq *q, struct strbuf *text, struct buf *value, segq_coder coder, size_t len);
/* Appends all bytes of `from`, which keeps them. The queues that get a buffer or a value
 * share its size, and the text of a value is made once for all of them. */
void segq_share_all(struct segq *to, const struct segq *from);
/* Returns the length of the first line with its line feed, and *ret_text without it. Without a line
 * feed, both are the length of all bytes. */
size_t segq_line(const struct segq *q, size_t *ret_text);
/* The same as `held` for a short queue, but exact also after other queues have dropped a buffer. */
size_t segq_memory(const struct segq *q);
/* Moves the first n bytes of `from` to the end of `to`, and codes them. There must be so many.
 */
void segq_move(struct segq *to, struct segq *from, size_t n);
/* The same, but values stay as they are. The n bytes must not end within a value, and must have no
 * line feed that segq_line should find. */
void segq_splice(struct segq *to, struct segq *from, size_t n);

/* ---- for queues without values ---- */

/* Returns the first bytes in one piece, at most `size`. Copies them to `scratch` if they lie in
 * several buffers. Valid until the queue changes. */
struct bytes segq_front(const struct segq *q, uint8_t *scratch, size_t size);
/* Sets up to `max` views of the first bytes and returns their number. They are valid until the
 * queue changes. */
unsigned segq_views(const struct segq *q, uv_buf_t *views, unsigned max);
/* Drops the first n bytes. */
void segq_consume(struct segq *q, size_t n);

#endif
