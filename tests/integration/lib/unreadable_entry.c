/* unreadable_entry DATA-DIR: appends an entry that no version can read to the log of a stopped
 * member, as a bug could do. */
#include <stdio.h>

#include "wal.h"

static void on_done(struct wal_append_req *req, int status)
{
    *(int *)req->data = status;
}

int main(int argc, char **argv)
{
    static const uint8_t put_without_body[] = {1};
    struct wal_options options = {.dir = argc == 2 ? argv[1] : ""};
    _cleanup_buf_ struct buf *payload =
        buf_copy(bytes_make(put_without_body, sizeof(put_without_body)));
    _cleanup_err_ struct err e = {0};
    struct wal_recovery rec;
    struct wal *w = NULL;
    struct wal_entry entry;
    int status = 1;
    struct wal_append_req req = {.entries = &entry, .n_entries = 1, .cb = on_done, .data = &status};

    if (wal_open(&options, &w, &rec, &e) < 0) {
        (void)fprintf(stderr, "%s\n", e.text);
        return 1;
    }
    entry = (struct wal_entry){
        .index = rec.entries[rec.n_entries - 1].index + 1, .term = rec.term, .payload = payload};
    if (wal_append(w, &req) == 0) {
        wal_poll(w); /* without a thread, this writes the log */
    }
    wal_recovery_deinit(&rec);
    wal_close(w);
    return status != 0;
}
