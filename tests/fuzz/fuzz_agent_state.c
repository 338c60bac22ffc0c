/* Reads damaged files from the agent's state directory: the record of a service, and the saved
 * mirror. The mutator corrects the checksums, so that the code behind them gets the damage. The
 * agent must refuse the bytes, or read a state which it saves as the same bytes again. Input: a
 * byte for the kind of file, then the file. */
#include "fuzz.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "codec.h"
#include "crc32c.h"
#include "late_record.h"
#include "mirror.h"
#include "recall.h"
#include "service_record.h"
#include "undo_log.h"

enum { MAGIC = 8, HEADER = MAGIC + 4 };

static int folder = -1;
static char folder_path[] = "/tmp/decree-fuzz-XXXXXX";

static void remove_folder(void)
{
    (void)unlinkat(folder, "r", 0);
    (void)rmdir(folder_path);
}

static void try_record(struct bytes b)
{
    struct service_record r = {0};
    int fd, rc;

    if (folder < 0) {
        decree_assert(mkdtemp(folder_path) != NULL);
        folder = open(folder_path, O_DIRECTORY | O_RDONLY | O_CLOEXEC);
        (void)atexit(remove_folder);
    }
    fd = openat(folder, "r", O_CREAT | O_TRUNC | O_WRONLY | O_CLOEXEC, 0600);
    decree_assert(fd >= 0 && write(fd, b.data, b.len) == (ssize_t)b.len);
    (void)close(fd);
    rc = service_record_load(folder, "r", &r, NULL); /* a corrupt record counts as none */
    if (rc == -ENOTSUP) {
        return;
    }
    decree_assert(rc == 0 && r.refusal != NULL);
    service_record_deinit(&r);
}

/* The list gets a right header, so that the code behind the checksum sees the bytes. */
static void try_undo_list(struct bytes b)
{
    _cleanup_(undo_log_close) struct undo_log log = {0};
    _cleanup_strbuf_ struct strbuf list = {0};

    strbuf_append_str(&list, "DECUND01");
    enc_u32(&list, crc32c(0, b.data, b.len));
    strbuf_append_bytes(&list, b);
    decree_assert(undo_log_decode(&log, strbuf_bytes(&list)) || log.n == 0);
    for (size_t i = 0; i < log.n; i++) {
        const struct undo_entry *e = &log.entries[i];
        _cleanup_(file_meta_deinit) struct file_meta m = file_meta_derive(&e->meta, &e->meta.attrs);

        decree_assert(e->dest[0] == '/' && m.xattrs.len <= e->meta.xattrs.len);
    }
}

static void on_changed(void *data _unused_, size_t group _unused_, struct bytes key)
{
    (void)bytes_hash(key);
}

static struct mirror *new_mirror(void)
{
    char *one[] = {"/a/", "/c/"}, *two[] = {"/x/"};
    struct mirror *m = mirror_new(on_changed, NULL);

    (void)mirror_add_service(m, ARRAY_SIZE(one), one);
    (void)mirror_add_service(m, ARRAY_SIZE(two), two);
    mirror_build(m);
    return m;
}

static void try_mirror(struct bytes b)
{
    _cleanup_strbuf_ struct strbuf saved = {0}, again = {0};
    struct mirror *m = new_mirror(), *n = new_mirror();
    int groups = mirror_restore(m, b);

    if (groups > 0) {
        mirror_save(m, &saved);
        decree_assert(mirror_restore(n, strbuf_bytes(&saved)) == groups);
        mirror_save(n, &again);
        decree_assert(bytes_eq(strbuf_bytes(&saved), strbuf_bytes(&again)));
        for (size_t i = 0; i < mirror_n_regions(m); i++) {
            decree_assert(mirror_received(m, i) == mirror_received(n, i));
            decree_assert(mirror_region_count(m, i) == mirror_region_count(n, i));
        }
    }
    (void)mirror_free(m);
    (void)mirror_free(n);
}

static void try_recall(struct bytes b)
{
    _cleanup_(recall_deinit) struct recall r = {0}, again = {0};
    _cleanup_strbuf_ struct strbuf saved = {0};

    recall_decode(&r, b);
    recall_encode(&r, &saved);
    recall_decode(&again, strbuf_bytes(&saved));
    decree_assert(again.n == r.n && again.refused.n == r.refused.n);
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    bool is_mirror = size > 0 && (data[0] & 1) != 0;
    size_t header =
        1 + MAGIC + (is_mirror ? 4 : 8); /* a record has its length behind the checksum */

    size = LLVMFuzzerMutate(data, size, size_max);
    if (size > header && seed % 8 != 0) {
        data[0] = is_mirror;
        memcpy(data + 1, is_mirror ? "DECMIR01" : "DECSRV01", MAGIC);
        put_u32(data + 1 + MAGIC, crc32c(0, data + header, size - header));
        if (!is_mirror) {
            put_u32(data + 1 + MAGIC + 4, (uint32_t)(size - header));
        }
    }
    return size;
}

/* The input is the first line, and a valid site follows it. */
static void try_late_record(struct bytes line)
{
    _cleanup_(late_record_deinit) struct late_record r = {0}, again = {0};
    _cleanup_strbuf_ struct strbuf saved = {0}, encoded = {0};

    strbuf_append_bytes(&saved, line);
    strbuf_append_char(&saved, '\n');
    host_site_encode(&(struct host_site){0}, &saved);
    if (late_record_decode(strbuf_bytes(&saved), &r)) {
        late_record_encode(&r, &encoded);
        decree_assert(late_record_decode(strbuf_bytes(&encoded), &again));
        decree_assert(again.revision == r.revision && again.failure.state == r.failure.state);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_recall(bytes_make(data, size));
    try_late_record(bytes_make(data, size));
    try_undo_list(bytes_make(data, size));
    if (size > 0 && (data[0] & 1) != 0) {
        try_mirror(bytes_make(data + 1, size - 1));
    } else if (size > 0) {
        try_record(bytes_make(data + 1, size - 1));
    }
    return 0;
}
