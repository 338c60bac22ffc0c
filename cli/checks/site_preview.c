/* A file may have a secret that another service of the host reads, so all services fill the mask.
 */
#include "site_preview.h"

#include "host_files.h"

static void append_files(const struct str_list *dests, const struct host_files *before,
    const struct host_files *after, struct strbuf *out)
{
    for (size_t i = 0; i < dests->n; i++) {
        const struct bytes dest = bytes_str(dests->items[i]);
        const struct host_file old = host_files_find(before, dest),
                               new = host_files_find(after, dest);
        _cleanup_strbuf_ struct strbuf diff = {0};

        if (new.f == NULL || new.f->is_left_out || new.f->file->purpose != PURPOSE_SECTION) {
            continue;
        }
        if (tree_find(&before->failed, bytes_str(new.s->name)) != NULL) {
            continue;
        }
        host_file_diff(old, new, &diff);
        if (diff.len > 0) {
            strbuf_printf(out, "--- %s\n+++ %s\n%s", old.f != NULL ? new.f->dest : "/dev/null",
                new.f->dest, strbuf_cstr(&diff));
        }
    }
}

void site_preview_diff(const struct site_preview *x, struct strbuf *out)
{
    _cleanup_(offline_deinit) struct offline older = {.hides_time = true},
                                             newer = {.hides_time = true};
    _cleanup_(host_files_deinit) struct host_files before = {0}, after = {0};
    _cleanup_strbuf_ struct strbuf diff = {0};
    _cleanup_mask_ struct mask mask = {0};

    offline_borrow(&newer, x->after, x->marks, x->roster);
    offline_borrow(&older, x->before, strbuf_bytes(&newer.site.marks), x->roster);
    host_files_init(&before, &older, &x->host);
    host_files_init(&after, &newer, &x->host);
    append_files(x->dests, &before, &after, &diff);
    mask.marks = strbuf_bytes(&older.site.marks);
    if (diff.len > 0 && mask.marks.len > 0) {
        host_files_fill_mask(&before, &mask);
        host_files_fill_mask(&after, &mask);
    }
    mask_apply(&mask, strbuf_bytes(&diff), out);
}
