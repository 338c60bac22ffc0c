/* The header page of a segment file:
 *
 *       0  magic "DECREEWL"
 *       8  u32 version    12  u32 checksum of the page with this field as zero
 *      16  u64 seq        24  u64 salt       32  u64 cluster id    40  u64 member id
 *      48  zeros, except that the first 48 bytes are repeated at 1024 and at 3072, with a checksum
 *          of the 48 bytes alone
 *
 * Magic, version and checksum keep their places in all versions to come. The copies lie in other
 * sectors, so a bad bit or sector damages at most the page's checksum and one copy. */
#include "wal_segment.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "codec.h"
#include "crc32c.h"

enum { AT_VERSION = 8, AT_CRC = 12, AT_SEQ = 16, AT_SALT = 24, AT_CLUSTER = 32, AT_MEMBER = 40 };
enum { LABEL_BYTES = 48, AT_COPY_1 = 1024, AT_COPY_2 = 3072, READ_TRIES = 3 };
enum { FILL_CHUNK = 256 * 1024, FILL_SYNC_EVERY = 4 << 20, SEQ_DIGITS = 16 };

static const uint8_t magic[8] = {'D', 'E', 'C', 'R', 'E', 'E', 'W', 'L'};
/* Never written, so they take no memory. The disk takes aligned bytes without a copy. */
static _Alignas(WAL_PAGE_BYTES) uint8_t zeros[FILL_CHUNK];

static const char *const suffixes[] = {"", ".seg", ".prep", ".spare", ".damaged"};
_Static_assert(ARRAY_SIZE(suffixes) == WAL_NAME_DAMAGED + 1, "every kind of name has a suffix");

struct wal_segment *wal_segment_new(uint64_t seq, uint64_t bytes)
{
    struct wal_segment *s = xcalloc(1, sizeof(*s));

    decree_assert(bytes <= INT64_MAX); /* the size of a file */
    s->seq = seq;
    s->bytes = bytes;
    list_init(&s->link);
    return s;
}

struct wal_segment *wal_segment_free(struct wal_segment *s)
{
    decree_assert(s == NULL || s->link.next->prev == &s->link);
    if (s != NULL) {
        list_del(&s->link);
        (void)wal_file_close(s->file);
        free(s);
    }
    return NULL;
}

void wal_segments_free(struct list *head)
{
    list_for_each_safe (l, head) {
        (void)wal_segment_free(list_entry(l, struct wal_segment, link));
    }
    decree_assert(list_empty(head));
}

/* ---- names ---- */

void wal_segment_name(char name[WAL_SEGMENT_NAME_MAX], enum wal_name_kind kind, uint64_t seq)
{
    decree_assert(kind != WAL_NAME_OTHER);
    (void)snprintf(name, WAL_SEGMENT_NAME_MAX, "%016" PRIx64 "%s", seq, suffixes[kind]);
}

enum wal_name_kind wal_segment_parse(const char *name, uint64_t *ret_seq)
{
    decree_assert(ret_seq != NULL);
    if (strspn(name, "0123456789abcdef") != SEQ_DIGITS) {
        return WAL_NAME_OTHER;
    }
    for (size_t i = WAL_NAME_SEGMENT; i < ARRAY_SIZE(suffixes); i++) {
        if (strcmp(name + SEQ_DIGITS, suffixes[i]) == 0) {
            *ret_seq = strtoull(name, NULL, 16);
            return (enum wal_name_kind)i;
        }
    }
    return WAL_NAME_OTHER;
}

int wal_segment_rename(
    struct wal_disk *d, uint64_t seq, enum wal_name_kind from, enum wal_name_kind to)
{
    char old_name[WAL_SEGMENT_NAME_MAX], new_name[WAL_SEGMENT_NAME_MAX];

    decree_assert(from != to);
    wal_segment_name(old_name, from, seq);
    wal_segment_name(new_name, to, seq);
    return d->ops->rename(d, WAL_DIR_LOG, old_name, new_name);
}

int wal_segment_unlink(struct wal_disk *d, uint64_t seq, enum wal_name_kind kind)
{
    char name[WAL_SEGMENT_NAME_MAX];

    decree_assert(kind == WAL_NAME_SEGMENT || kind == WAL_NAME_SPARE);
    wal_segment_name(name, kind, seq);
    return d->ops->unlink(d, WAL_DIR_LOG, name);
}

/* ---- preparing ---- */

/* Checksum over n bytes, which begin with the label, with the checksum field as zero. */
static uint32_t label_crc(const uint8_t *p, size_t n)
{
    uint32_t crc = crc32c(0, p, AT_CRC);

    decree_assert(n == LABEL_BYTES || n == WAL_PAGE_BYTES);
    crc = crc32c(crc, zeros, 4);
    return crc32c(crc, p + AT_SEQ, n - AT_SEQ);
}

static void encode_label(uint8_t *p, const struct wal_segment *s)
{
    decree_assert(get_u64(p) == 0); /* the copies do not overlap */
    memcpy(p, magic, sizeof(magic));
    put_u32(p + AT_VERSION, WAL_FORMAT_VERSION);
    put_u64(p + AT_SEQ, s->seq);
    put_u64(p + AT_SALT, s->salt);
    put_u64(p + AT_CLUSTER, s->owner.cluster_id);
    put_u64(p + AT_MEMBER, s->owner.member_id);
    put_u32(p + AT_CRC, label_crc(p, LABEL_BYTES));
}

static int write_head(struct wal_file *f, const struct wal_segment *s, struct bytes records)
{
    uint8_t page[WAL_PAGE_BYTES] = {0};
    int rc;

    decree_assert(records.len == 0 || WAL_RECORDS_START + records.len <= s->bytes);
    encode_label(page + AT_COPY_1, s);
    encode_label(page + AT_COPY_2, s);
    encode_label(page, s);
    put_u32(page + AT_CRC, label_crc(page, WAL_PAGE_BYTES));
    rc = wal_file_pwrite(f, 0, bytes_make(page, sizeof(page)));
    return rc == 0 ? wal_file_pwrite(f, WAL_RECORDS_START, records) : rc;
}

/* Writes zeros through every block. Syncs every few MiB: the log's own fdatasync goes to the same
 * disk and must not queue behind all of it. */
static int fill_zeros(struct wal_file *f, uint64_t bytes, const atomic_bool *stop)
{
    decree_assert(bytes >= WAL_PAGE_BYTES);
    for (uint64_t at = 0; at < bytes;) {
        size_t n = (size_t)MIN((uint64_t)FILL_CHUNK, bytes - at);
        int rc = wal_file_pwrite(f, at, bytes_make(zeros, n));

        at += n;
        if (rc == 0 && at % FILL_SYNC_EVERY == 0) {
            rc = wal_file_sync(f);
        }
        if (rc == 0 && stop != NULL && atomic_load(stop)) {
            rc = -ECANCELED;
        }
        if (rc < 0) {
            return rc;
        }
    }
    return 0;
}

/* Writes the head of s into its file, which has the name `from`, and adds the file to the log. */
static int publish(struct wal_disk *d, const char *from, const struct wal_segment *s,
    struct bytes records, const char **ret_step)
{
    char to[WAL_SEGMENT_NAME_MAX];
    int rc;

    decree_assert(s->file != NULL);
    *ret_step = "write";
    rc = write_head(s->file, s, records);
    if (rc == 0) {
        *ret_step = "fdatasync";
        rc = wal_file_sync(s->file);
    }
    if (rc == 0) {
        *ret_step = "rename";
        wal_segment_name(to, WAL_NAME_SEGMENT, s->seq);
        rc = d->ops->rename(d, WAL_DIR_LOG, from, to);
    }
    return rc == 0 ? d->ops->sync_dir(d, WAL_DIR_LOG) : rc;
}

/* Replaces a .prep file left by an earlier attempt. */
static int open_prep(struct wal_disk *d, const char *name, struct wal_file **ret)
{
    int rc = d->ops->open(d, WAL_DIR_LOG, name, true, ret);

    if (rc == -EEXIST) {
        rc = d->ops->unlink(d, WAL_DIR_LOG, name);
        rc = rc == 0 ? d->ops->open(d, WAL_DIR_LOG, name, true, ret) : rc;
    }
    decree_assert(rc < 0 || *ret != NULL);
    return rc;
}

int wal_segment_create(struct wal_disk *d, struct wal_segment *s, struct bytes records,
    const atomic_bool *stop, const char **ret_step)
{
    char name[WAL_SEGMENT_NAME_MAX];
    int rc;

    decree_assert(s->file == NULL && s->bytes >= WAL_RECORDS_START + records.len);
    wal_segment_name(name, WAL_NAME_PREP, s->seq);
    *ret_step = "create";
    rc = open_prep(d, name, &s->file);
    if (rc < 0) {
        return rc;
    }
    *ret_step = "reserve";
    rc = d->ops->allocate(s->file, s->bytes);
    if (rc == 0) {
        *ret_step = "write";
        rc = fill_zeros(s->file, s->bytes, stop);
    }
    if (rc == 0) {
        rc = publish(d, name, s, records, ret_step);
    }
    if (rc < 0) {
        s->file = wal_file_close(s->file);
        (void)d->ops->unlink(d, WAL_DIR_LOG, name);
    }
    return rc;
}

int wal_segment_reuse(
    struct wal_disk *d, uint64_t spare, struct wal_segment *s, const char **ret_step)
{
    char name[WAL_SEGMENT_NAME_MAX];
    int rc;

    decree_assert(s->file == NULL);
    wal_segment_name(name, WAL_NAME_SPARE, spare);
    *ret_step = "open";
    rc = d->ops->open(d, WAL_DIR_LOG, name, false, &s->file);
    if (rc == 0) {
        rc = d->ops->size(s->file, &s->bytes);
    }
    return rc == 0 ? publish(d, name, s, (struct bytes){0}, ret_step) : rc;
}

/* ---- reading ---- */

/* Returns the first intact copy of the label, or NULL. */
static const uint8_t *intact_label(const uint8_t page[WAL_PAGE_BYTES], bool *ret_damaged)
{
    static const struct {
        size_t at, n;
    } copies[] = {{0, WAL_PAGE_BYTES}, {AT_COPY_1, LABEL_BYTES}, {AT_COPY_2, LABEL_BYTES}};

    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        const uint8_t *p = page + copies[i].at;

        decree_assert(copies[i].at + copies[i].n <= WAL_PAGE_BYTES);
        if (memcmp(p, magic, sizeof(magic)) == 0 &&
            get_u32(p + AT_CRC) == label_crc(p, copies[i].n)) {
            *ret_damaged = i > 0;
            return p;
        }
    }
    return NULL;
}

bool wal_segment_salt(struct bytes head, uint64_t *ret)
{
    bool damaged;
    const uint8_t *p = head.len >= WAL_PAGE_BYTES ? intact_label(head.data, &damaged) : NULL;

    decree_assert(head.data != NULL || head.len == 0);
    if (p != NULL) {
        *ret = get_u64(p + AT_SALT);
    }
    return p != NULL;
}

static int read_label(
    const uint8_t page[WAL_PAGE_BYTES], struct wal_segment *s, const char *name, struct err *reterr)
{
    const uint8_t *p = intact_label(page, &s->header_damaged);

    decree_assert(s->file != NULL && s->salt == 0);
    if (p == NULL) {
        return err_set(reterr, DECREE_ECORRUPT, "wal/%s: no intact header at offset 0", name);
    }
    if (get_u32(p + AT_VERSION) != WAL_FORMAT_VERSION) {
        return err_set(reterr, -ENOTSUP,
            "wal/%s has format version %" PRIu32 ", and this program reads version %d: a newer "
            "version of Decree wrote this data directory; start that version",
            name, get_u32(p + AT_VERSION), WAL_FORMAT_VERSION);
    }
    if (get_u64(p + AT_SEQ) != s->seq) {
        return err_set(reterr, DECREE_ECORRUPT,
            "wal/%s: the header at offset 0 is that of segment %016" PRIx64, name,
            get_u64(p + AT_SEQ));
    }
    s->salt = get_u64(p + AT_SALT);
    s->owner = (struct wal_identity){get_u64(p + AT_CLUSTER), get_u64(p + AT_MEMBER)};
    return 0;
}

/* Repeats a failed read, which often succeeds then. */
static int read_page(struct wal_file *f, uint8_t page[WAL_PAGE_BYTES])
{
    size_t n = 0;
    int rc = -EIO;

    memset(page, 0, WAL_PAGE_BYTES);
    for (int i = 0; i < READ_TRIES && rc < 0; i++) {
        rc = wal_file_pread(f, 0, page, WAL_PAGE_BYTES, &n);
    }
    decree_assert(n <= WAL_PAGE_BYTES);
    return rc;
}

int wal_segment_open(struct wal_disk *d, uint64_t seq, struct wal_segment **ret, struct err *reterr)
{
    struct wal_segment *s = wal_segment_new(seq, 0);
    char name[WAL_SEGMENT_NAME_MAX];
    uint8_t page[WAL_PAGE_BYTES];
    int rc;

    wal_segment_name(name, WAL_NAME_SEGMENT, seq);
    rc = d->ops->open(d, WAL_DIR_LOG, name, false, &s->file);
    if (rc == 0) {
        rc = d->ops->size(s->file, &s->bytes);
    }
    if (rc == 0) {
        rc = read_page(s->file, page);
    }
    if (rc < 0) {
        rc = err_set(reterr, rc == -EIO ? DECREE_ECORRUPT : rc,
            "wal/%s: cannot read at offset 0: %s", name, err_text(rc));
    } else {
        rc = read_label(page, s, name, reterr);
    }
    decree_assert(rc < 0 || s->file != NULL);
    *ret = rc < 0 ? wal_segment_free(s) : s;
    return rc;
}

int wal_segment_mend(struct wal_disk *d, struct wal_segment *s)
{
    char name[WAL_SEGMENT_NAME_MAX];
    _cleanup_wal_file_ struct wal_file *f = NULL;
    int rc;

    decree_assert(s->header_damaged);
    wal_segment_name(name, WAL_NAME_SEGMENT, s->seq);
    rc = d->ops->open(d, WAL_DIR_LOG, name, false, &f);
    if (rc == 0) {
        rc = write_head(f, s, (struct bytes){0});
    }
    if (rc == 0) {
        rc = wal_file_sync(f);
    }
    s->header_damaged = s->header_damaged && rc < 0;
    return rc;
}
