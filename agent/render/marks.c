/* The marks are read when they are needed, which is rare. A watch could deliver a mark later than
 * the first value below it. One read runs at a time, for all waiters that came before its start. */
#include "marks.h"

#include "file.h"
#include "log.h"
#include "secret_keys.h"
#include "sync.h"

#define MARKS_FILE "secret-marks"

struct marks {
    struct v3_client *client;
    const char *state_dir;
    char *text; /* owned, or NULL */
    struct v3_request *request;
    struct list served, next; /* waiters for this request, and for the next request */
};

struct marks *marks_new(struct v3_client *client, const char *state_dir)
{
    struct marks *m = xcalloc(1, sizeof(*m));

    m->client = client;
    m->state_dir = state_dir;
    m->text = file_load(state_dir, MARKS_FILE);
    list_init(&m->served);
    list_init(&m->next);
    return m;
}

struct marks *marks_free(struct marks *m)
{
    if (m != NULL) {
        v3_cancel(m->request);
        free(m->text);
        free(m);
    }
    return NULL;
}

struct bytes marks_known(const struct marks *m)
{
    return bytes_str(m != NULL && m->text != NULL ? m->text : "");
}

void marks_set(struct marks *m, const char *text)
{
    _cleanup_err_ struct err e = {0};

    if (m == NULL || bytes_is(marks_known(m), text)) {
        return;
    }
    free(m->text);
    m->text = xstrdup(text);
    if (file_save(m->state_dir, MARKS_FILE, marks_known(m), &e) < 0) {
        log_warn("cannot keep the marks of secrets for a start without the store: %s", e.text);
    }
}

static void read_next(struct marks *m);

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct marks *m = data;
    _cleanup_strbuf_ struct strbuf text = {0};

    if (reply->outcome == V3_OK) {
        (void)v3_append_bytes(
            json_array_get(json_object_get(reply->body, "kvs"), 0), "value", &text);
        marks_set(m, strbuf_cstr(&text));
    }
    while (!list_empty(&m->served)) {
        struct marks_waiter *w = list_entry(m->served.next, struct marks_waiter, link);
        void (*done)(struct marks_waiter *w) = w->done;

        marks_cancel(w);
        /* etcd knows no marks, and may deny the key. */
        w->has_failed = reply->outcome != V3_OK && reply->code != DECREE_EPERMISSION_DENIED;
        done(w);
    }
    m->request = NULL; /* not earlier: a callback may ask again */
    read_next(m);
}

static void read_next(struct marks *m)
{
    if (m->request == NULL && !list_empty(&m->next)) {
        list_splice_tail(&m->served, &m->next);
        m->request = v3_post(m->client, V3_READ, "/kv/range",
            v3_keys(BYTES_LITERAL(SECRET_MARKS), (struct bytes){0}), on_reply, m);
    }
}

void marks_refresh(struct marks *m, struct marks_waiter *w, void (*done)(struct marks_waiter *w))
{
    marks_cancel(w);
    w->done = done;
    list_add_tail(&m->next, &w->link);
    read_next(m);
}

void marks_cancel(struct marks_waiter *w)
{
    if (w->done != NULL) {
        list_del(&w->link);
        w->done = NULL;
    }
}
