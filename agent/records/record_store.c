/* Each commit appends a frame (record_set.h) to the log, and the last frame with a path has its
 * record. So a change of a single file writes a single record, however many files the host has.
 * When the log has doubled, a new log with only the current records replaces it.
 *
 * A crash can tear the last frame, and a power cut can lose the frames after the last sync. Their
 * changes then count as undecided. Or the files differ from their records, which causes a reload.
 */
#include "record_store.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>

#include "file_copy.h"
#include "hmap.h"
#include "log.h"
#include "set_names.h"

enum {
    SLACK_BYTES = 64 * 1024, /* a small log is not worth the two syncs of a rewrite */
    SPARE_BYTES = 16 * 1024, /* reserved for the commits of other services, and for refusals */
};

struct known_service {
    struct hmap_node node;
    struct record_set record;
    char name[];
};

struct record_store {
    pthread_mutex_t log_lock; /* comes first. Its holder may read the tables without their lock */
    size_t log_bytes, rewrite_at;

    pthread_mutex_t table_lock; /* never held during I/O */
    struct record_set all;      /* only its paths count */
    struct hmap services;
};

#define services_for_each(k, store)                                                                \
    for (struct known_service * (k) = (void *)hmap_iter(&(store)->services, NULL); (k) != NULL;    \
        (k) = (void *)hmap_iter(&(store)->services, &(k)->node))

/* ---- the tables ---- */

static struct known_service *find_service(const struct record_store *store, struct bytes name)
{
    for (struct hmap_node *n = hmap_first(&store->services, bytes_hash(name)); n != NULL;
        n = hmap_next_same(n)) {
        struct known_service *k = container_of(n, struct known_service, node);

        if (bytes_is(name, k->name)) {
            return k;
        }
    }
    return NULL;
}

static void free_service(struct known_service *k)
{
    record_set_deinit(&k->record);
    free(k);
}

static void apply_service(struct record_store *store, struct bytes name, const struct record_set *s)
{
    struct known_service *k = find_service(store, name);

    if (k != NULL) {
        hmap_remove(&store->services, &k->node);
        free_service(k);
    }
    if (s->is_removed || name.len == 0) {
        return;
    }
    k = xcalloc(1, sizeof(*k) + name.len + 1);
    memcpy(k->name, name.data, name.len);
    k->record = record_set_without_paths(s);
    hmap_insert(&store->services, &k->node, bytes_hash(name));
}

static void drop_forgotten(struct record_set *all)
{
    size_t n = 0;

    for (size_t i = 0; i < all->n_paths; i++) {
        if (all->paths[i]->state == PATH_FORGOTTEN) {
            path_record_unref(all->paths[i]);
        } else {
            all->paths[n++] = all->paths[i];
        }
    }
    all->n_paths = n;
}

static void apply(struct record_store *store, struct bytes service, const struct record_set *s)
{
    bool forgets = false;

    (void)pthread_mutex_lock(&store->table_lock);
    apply_service(store, service, s);
    for (size_t i = 0; i < s->n_paths; i++) {
        record_set_put(&store->all, path_record_ref(s->paths[i]));
        forgets = forgets || s->paths[i]->state == PATH_FORGOTTEN;
    }
    if (forgets) {
        drop_forgotten(&store->all);
    }
    (void)pthread_mutex_unlock(&store->table_lock);
}

/* ---- reading ---- */

struct record_set record_store_service(const struct state_dir *dir, const char *service)
{
    struct record_set ret = {0};
    const struct known_service *k;

    if (dir->records == NULL) {
        return ret;
    }
    (void)pthread_mutex_lock(&dir->records->table_lock);
    k = find_service(dir->records, bytes_str(service));
    if (k != NULL) {
        ret = record_set_without_paths(&k->record);
    }
    (void)pthread_mutex_unlock(&dir->records->table_lock);
    return ret;
}

static void choose_by_pattern(const struct record_set *all, const char *pattern, bool *is_chosen)
{
    const char *name = strstr(pattern, SERVICE_SET_NAME);
    const size_t len = name != NULL ? (size_t)(name - pattern) : strlen(pattern);
    _cleanup_free_ char *prefix = xstrndup(pattern, len);

    for (size_t i = record_set_seek(all, prefix);
        i < all->n_paths && strncmp(all->paths[i]->path, prefix, len) == 0; i++) {
        is_chosen[i] = true;
    }
}

struct record_set record_store_select(
    const struct state_dir *dir, const char *service, const char *const *patterns, size_t n)
{
    struct record_set ret = record_store_service(dir, service);
    struct record_store *store = dir->records;
    _cleanup_free_ bool *is_chosen = NULL;

    if (store == NULL) {
        return ret;
    }
    (void)pthread_mutex_lock(&store->table_lock);
    is_chosen = xcalloc(store->all.n_paths + 1, sizeof(*is_chosen));
    for (size_t i = 0; i < n; i++) {
        choose_by_pattern(&store->all, patterns[i], is_chosen);
    }
    for (size_t i = 0; i < store->all.n_paths; i++) {
        const struct path_record *r = store->all.paths[i];

        if (is_chosen[i] || r->service[0] == '\0' || strcmp(r->service, service) == 0) {
            LIST_ADD(ret.paths, ret.n_paths) = path_record_ref(r);
        }
    }
    (void)pthread_mutex_unlock(&store->table_lock);
    return ret;
}

struct str_list record_store_list_services(const struct state_dir *dir)
{
    struct str_list names = {0};

    if (dir->records == NULL) {
        return names;
    }
    (void)pthread_mutex_lock(&dir->records->table_lock);
    services_for_each (k, dir->records) {
        LIST_ADD(names.items, names.n) = xstrdup(k->name);
    }
    (void)pthread_mutex_unlock(&dir->records->table_lock);
    return names;
}

/* ---- the log ---- */

static int open_log(const struct state_dir *dir)
{
    return openat(dir->fd, RECORD_STORE_FILE, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
}

/* Each path has a frame of its own, so that a flipped bit costs a single record. */
static void encode_tables(const struct record_store *store, struct strbuf *out)
{
    services_for_each (k, store) {
        record_set_encode(&k->record, k->name, out);
    }
    for (size_t i = 0; i < store->all.n_paths; i++) {
        record_set_encode(
            &(struct record_set){.paths = &store->all.paths[i], .n_paths = 1}, "", out);
    }
}

/* After a failure, the old log is still whole. */
static void rewrite_if_long(const struct state_dir *dir)
{
    struct record_store *store = dir->records;
    _cleanup_strbuf_ struct strbuf log = {0};
    struct stat st;

    if (store->log_bytes < store->rewrite_at) {
        return;
    }
    encode_tables(store, &log);
    if (log.len <= store->log_bytes / 2) {
        (void)file_replace_at(
            dir->fd, RECORD_STORE_FILE, strbuf_bytes(&log), &file_attrs_private, NULL);
    }
    /* The replacement may have failed after its rename. */
    if (fstatat(dir->fd, RECORD_STORE_FILE, &st, 0) == 0 && (size_t)st.st_size == log.len) {
        store->log_bytes = log.len;
    }
    store->rewrite_at = MAX(2 * log.len, store->log_bytes) + SLACK_BYTES;
}

static int append(struct record_store *store, int fd, struct bytes frame)
{
    int rc;

    if (fd < 0 || lseek(fd, (off_t)store->log_bytes, SEEK_SET) < 0) {
        return -errno;
    }
    rc = file_write_all(fd, frame);
    if (rc == 0) {
        store->log_bytes += frame.len;
    } else if (ftruncate(fd, (off_t)store->log_bytes) < 0) {
        return -errno;
    }
    return rc;
}

int record_store_reserve(const struct state_dir *dir, size_t n_bytes)
{
    _cleanup_close_ int fd = open_log(dir);
    const off_t end = fd >= 0 ? lseek(fd, 0, SEEK_END) : -1;

    if (end >= 0 && fallocate(fd, FALLOC_FL_KEEP_SIZE, end, (off_t)(n_bytes + SPARE_BYTES)) == 0) {
        return 0;
    }
    return errno == ENOSPC || errno == EDQUOT ? -errno : 0; /* not each file system can reserve */
}

/* ---- commits ---- */

static bool names_copy(const struct path_record *r, const char *suffix)
{
    for (size_t i = 0; i < r->n_kept; i++) {
        if (strcmp(r->kept[i].suffix, suffix) == 0) {
            return true;
        }
    }
    return r->state != PATH_FORGOTTEN && strcmp(r->original.suffix, suffix) == 0;
}

static void list_unused_copies(
    const struct path_record *before, const struct path_record *after, struct str_list *ret)
{
    if (before == NULL) { /* the record replaces this note of an earlier release (old_records.c) */
        LIST_ADD(ret->items, ret->n) = file_copy_name(after->path, ".past");
        return;
    }
    for (size_t i = 0; i <= before->n_kept; i++) {
        const struct saved_file *f = i < before->n_kept ? &before->kept[i] : &before->original;

        if (f->is_set && !names_copy(after, f->suffix)) {
            LIST_ADD(ret->items, ret->n) = file_copy_name(after->path, f->suffix);
        }
    }
}

/* Needs the log's lock, and releases it. */
static int commit_and_unlock(
    const struct state_dir *dir, const char *service, const struct record_set *s, bool is_synced)
{
    struct record_store *store = dir->records;
    _cleanup_strbuf_ struct strbuf frame = {0};
    _cleanup_str_list_ struct str_list unused = {0};
    _cleanup_close_ int fd = open_log(dir);
    int rc;

    record_set_encode(s, service, &frame);
    rc = append(store, fd, strbuf_bytes(&frame));
    if (rc == 0) {
        for (size_t i = 0; i < s->n_paths; i++) {
            list_unused_copies(
                record_set_find(&store->all, s->paths[i]->path), s->paths[i], &unused);
        }
        apply(store, bytes_str(service), s);
        rewrite_if_long(dir);
    }
    (void)pthread_mutex_unlock(&store->log_lock);
    /* Without the lock, the commits of many services share a sync. */
    if (rc == 0 && is_synced && fdatasync(fd) < 0) {
        return -errno;
    }
    for (size_t i = 0; i < unused.n; i++) {
        (void)unlinkat(dir->replaced_fd, unused.items[i], 0);
    }
    return rc;
}

int record_store_commit(
    const struct state_dir *dir, const char *service, const struct record_set *s, bool is_synced)
{
    (void)pthread_mutex_lock(&dir->records->log_lock);
    return commit_and_unlock(dir, service, s, is_synced);
}

/* Another service may be taking these paths over, so no commit must come in between. */
int record_store_remove_service(const struct state_dir *dir, const char *service)
{
    _cleanup_record_set_ struct record_set own = {0}, next = {.is_removed = true};

    (void)pthread_mutex_lock(&dir->records->log_lock);
    own = record_store_select(dir, service, NULL, 0);
    for (size_t i = 0; i < own.n_paths; i++) {
        struct path_record draft = *own.paths[i];

        if (draft.service[0] != '\0') {
            draft.service = "";
            draft.was_kept = draft.was_kept || draft.state == PATH_MANAGED;
            record_set_put(&next, path_record_new(&draft));
        }
    }
    return commit_and_unlock(dir, service, &next, false);
}

int record_store_limit_revisions(const struct state_dir *dir, const char *revision)
{
    const int64_t limit = strtoll(revision, NULL, 10);
    _cleanup_record_set_ struct record_set next = {0};

    (void)pthread_mutex_lock(&dir->records->log_lock);
    for (size_t i = 0; i < dir->records->all.n_paths; i++) {
        record_set_put(&next, path_record_limit_revisions(dir->records->all.paths[i], limit));
    }
    return commit_and_unlock(dir, "", &next, true);
}

/* ---- life ---- */

static int replay(const struct state_dir *dir, struct bytes log, struct err *reterr)
{
    struct bytes rest = log, service;
    size_t n_lost = 0;
    int rc = 0;

    while (rc == 0 || rc == -EBADMSG) {
        _cleanup_record_set_ struct record_set s = {0};
        const size_t n_before = rest.len;

        rc = record_set_decode(&rest, &service, &s);
        if (rc == 0) {
            apply(dir->records, service, &s);
        } else {
            n_lost += n_before - rest.len;
        }
    }
    if (rc == -ENOTSUP) {
        return err_set(reterr, rc,
            "a newer version of Decree wrote %s/" RECORD_STORE_FILE
            ": start that version, or follow its steps for a downgrade",
            dir->path);
    }
    if (n_lost + rest.len > 0) {
        log_warn("ignores %zu corrupt bytes of %s/" RECORD_STORE_FILE
                 ", as after a power cut; saved originals stay in replaced/",
            n_lost + rest.len, dir->path);
    }
    dir->records->log_bytes = log.len - rest.len;
    return 0;
}

int record_store_open(struct state_dir *dir, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf log = {0};
    _cleanup_close_ int fd =
        openat(dir->fd, RECORD_STORE_FILE, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    int rc = fd >= 0 ? file_read_fd(fd, SIZE_MAX / 2, &log) : -errno;

    if (rc == 0 && log.len == 0) {
        rc = dir_sync_fd(dir->fd);
    }
    if (rc < 0) {
        return err_because(reterr, rc, "cannot open %s/" RECORD_STORE_FILE, dir->path);
    }
    dir->records = xmalloc(sizeof(*dir->records));
    *dir->records = (struct record_store){.log_lock = PTHREAD_MUTEX_INITIALIZER,
        .table_lock = PTHREAD_MUTEX_INITIALIZER,
        .rewrite_at = SLACK_BYTES};
    rc = replay(dir, strbuf_bytes(&log), reterr);
    if (rc < 0 || dir->records->log_bytes == log.len) {
        return rc;
    }
    if (ftruncate(fd, (off_t)dir->records->log_bytes) < 0) {
        return err_because(reterr, -errno, "cannot repair %s/" RECORD_STORE_FILE, dir->path);
    }
    return 0;
}

void record_store_close(struct state_dir *dir)
{
    _cleanup_free_ struct record_store *store = TAKE_PTR(dir->records);

    if (store == NULL) {
        return;
    }
    for (struct hmap_node *n; (n = hmap_pop(&store->services)) != NULL;) {
        free_service(container_of(n, struct known_service, node));
    }
    hmap_deinit(&store->services);
    record_set_deinit(&store->all);
}
