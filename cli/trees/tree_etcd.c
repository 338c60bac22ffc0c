/* A snapshot of etcd is its bbolt database, followed by a SHA-256. The bucket "key" holds the
 * history in the order of revisions:
 *
 *     key     8 bytes revision | '_' | 8 bytes step | 't' for a delete
 *     value   a KeyValue of kv.proto
 *
 * Keys of the v2 API are in no snapshot. They come from a saved reply to a recursive GET.
 *
 * A running etcd gets a client of its own, which knows nothing of the login to Decree. */
#include "tree_etcd.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/sha.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "bbolt.h"
#include "codec.h"
#include "login.h"
#include "tree_store.h"

enum { REVISION_BYTES = 17, BLOCK_BYTES = 512 /* divides the size of each database */ };
enum { WIRE_VARINT = 0, WIRE_BYTES = 2, FIELD_KEY = 1, FIELD_VALUE = 5, FIELD_LEASE = 6 };

/* ---- a snapshot ---- */

struct replay {
    struct tree *tree;
    struct selection selection;
};

static int64_t main_revision(struct bytes revision)
{
    uint64_t big_endian;

    memcpy(&big_endian, revision.data, sizeof(big_endian));
    return (int64_t)(be64toh(big_endian) & INT64_MAX);
}

static bool replay_change(void *data, struct bytes revision, struct bytes message)
{
    const struct replay *r = data;
    struct tree_entry e = {
        .is_deleted = revision.len == REVISION_BYTES + 1 && revision.data[REVISION_BYTES] == 't'};
    struct dec d = dec_make(message);
    struct bytes key = {0};

    while (!d.bad && dec_left(&d) != 0) {
        uint64_t tag = dec_varint(&d), wire = tag & 7, field = tag >> 3;
        uint64_t number = wire == WIRE_VARINT ? dec_varint(&d) : 0;
        struct bytes bytes = wire == WIRE_BYTES ? dec_bytes(&d) : BYTES_LITERAL("");

        if (wire != WIRE_VARINT && wire != WIRE_BYTES) {
            return false;
        }
        if (field == FIELD_KEY) {
            key = bytes;
        } else if (field == FIELD_VALUE) {
            e.value = bytes;
        } else if (field == FIELD_LEASE) {
            e.is_leased = number != 0;
        }
    }
    if (d.bad || key.len == 0 || (revision.len != REVISION_BYTES && !e.is_deleted)) {
        return false;
    }
    r->tree->revision = MAX(r->tree->revision, main_revision(revision));
    if (selection_has(r->selection, key, &e.key)) {
        tree_add(r->tree, e);
    }
    return true;
}

/* The database in a data directory has no checksum. */
static bool checksum_is_wrong(struct bytes file)
{
    uint8_t sum[SHA256_DIGEST_LENGTH];

    return file.len % BLOCK_BYTES == sizeof(sum) &&
        (SHA256(file.data, file.len - sizeof(sum), sum) == NULL ||
            memcmp(sum, file.data + file.len - sizeof(sum), sizeof(sum)) != 0);
}

static int read_snapshot(
    struct tree *ret, struct bytes file, struct selection s, struct err *reterr)
{
    int r = bbolt_each(file, "key", replay_change, &(struct replay){ret, s});

    if (r == -EINVAL || r == -ENOENT) {
        return err_set(
            reterr, -EINVAL, "this is not a snapshot of etcd 3; etcdctl snapshot save makes one");
    }
    if (r < 0 || checksum_is_wrong(file)) {
        return err_set(
            reterr, -EINVAL, "the snapshot is corrupt or incomplete; copy or save it again");
    }
    (void)tree_sort(ret);
    return 0;
}

/* ---- a list of the v2 API ---- */

/* The JSON parser limits the depth. The TTL of a directory counts for all keys below it. */
static bool add_node(struct tree *t, struct selection s, const json_t *node, bool has_ttl)
{
    const json_t *key = json_object_get(node, "key"), *value = json_object_get(node, "value");
    const json_t *children = json_object_get(node, "nodes");
    struct tree_entry e = {.is_leased = has_ttl || json_object_get(node, "expiration") != NULL};
    bool is_valid = v3_bool(node, "dir");
    int64_t index = json_integer_value(json_object_get(node, "modifiedIndex"));

    t->revision = MAX(t->revision, index);
    if (json_string_length(key) > 0 && json_is_string(value)) {
        e.value = bytes_make(json_string_value(value), json_string_length(value));
        if (selection_has(s, bytes_make(json_string_value(key), json_string_length(key)), &e.key)) {
            tree_add(t, e);
        }
        return true;
    }
    for (size_t i = 0; is_valid && i < json_array_size(children); i++) {
        is_valid = add_node(t, s, json_array_get(children, i), e.is_leased);
    }
    return is_valid;
}

static int read_v2_list(struct tree *ret, struct bytes file, struct selection s, struct err *reterr)
{
    json_auto_t *reply = json_loadb((const char *)file.data, file.len, JSON_ALLOW_NUL, NULL);

    if (!add_node(ret, s, json_object_get(reply, "node"), false)) {
        return err_set(reterr, -EINVAL,
            "this is not a complete list of v2 keys; curl -f 'URL/v2/keys/?recursive=true' prints "
            "it");
    }
    (void)tree_sort(ret);
    return 0;
}

/* ---- a file of either kind ---- */

int tree_etcd_parse(struct tree *ret, struct bytes file, struct selection s, struct err *reterr)
{
    return file.len > 0 && file.data[0] == '{' ? read_v2_list(ret, file, s, reterr)
                                               : read_snapshot(ret, file, s, reterr);
}

static int read_file(struct tree *ret, const char *path, struct selection s, struct err *reterr)
{
    _cleanup_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat st;
    void *bytes;
    int r;

    if (fd < 0 || fstat(fd, &st) < 0) {
        return err_set(reterr, -EINVAL,
            "cannot open the file: %s; a URL begins with http:// or https://", strerror(errno));
    }
    if (!S_ISREG(st.st_mode) || st.st_size == 0) {
        return err_set(reterr, -EINVAL, "%s is empty, or not a regular file", path);
    }
    bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED) {
        return err_because(reterr, -errno, "cannot read %s", path);
    }
    r = tree_etcd_parse(ret, bytes_make(bytes, (size_t)st.st_size), s, reterr);
    (void)munmap(bytes, (size_t)st.st_size);
    return r;
}

/* ---- a running cluster ---- */

static int read_cluster(
    struct tree *ret, const struct args *args, struct selection s, struct err *reterr)
{
    struct v3_options options = {.endpoints = args->values[FLAG_FROM_ETCD],
        .is_direct = true,
        .debug = args_has(args, FLAG_DEBUG),
        .tls = tls_files_of(args->values[FLAG_ETCD_CACERT], args->values[FLAG_ETCD_CERT],
            args->values[FLAG_ETCD_KEY])};
    struct cli etcd = {0};
    int r = args_duration(args, FLAG_TIMEOUT, &options.timeout_ms, reterr);

    r = r != 0 ? r : rpc_new(&options, &etcd.rpc, reterr);
    if (r != 0) {
        return r;
    }
    rpc_set_foreign(etcd.rpc);
    r = args_has(args, FLAG_ETCD_USER)
        ? login_authenticate(&etcd, args->values[FLAG_ETCD_USER], reterr)
        : 0;
    r = r != 0 ? r : tree_store_read(ret, etcd.rpc, s, 0, reterr);
    if (r == V3_REFUSED && reterr->cause == DECREE_EUSER_EMPTY) {
        (void)err_set(reterr, r, "etcd asks for a login: add --etcd-user NAME");
    }
    rpc_free(etcd.rpc);
    free(etcd.token);
    return r;
}

int tree_etcd_read(
    struct tree *ret, const struct args *args, struct selection s, struct err *reterr)
{
    const char *source = args->values[FLAG_FROM_ETCD];
    int r = strstr(source, "://") != NULL ? read_cluster(ret, args, s, reterr)
                                          : read_file(ret, source, s, reterr);

    if (r != 0) {
        err_prefix(reterr, "--from-etcd");
    }
    return r;
}
