/* Each file is read once, in node_open, and replaced atomically (file_save). */
#include "node_notes.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "log.h"

#define FORCED_FILE "forced-new-cluster"

enum { INCARNATION_TEXT = 17 }; /* hex digits and a newline */

/* ---- incarnation ---- */

static int write_incarnation(const char *data_dir, uint64_t incarnation, struct err *reterr)
{
    char text[INCARNATION_TEXT + 1];

    (void)snprintf(text, sizeof(text), "%016" PRIx64 "\n", incarnation);
    return file_save(data_dir, NODE_INCARNATION_FILE, bytes_str(text), reterr);
}

static uint64_t parse_incarnation(const char *text)
{
    char *end;
    uint64_t incarnation = strtoull(text, &end, 16);

    return *end == '\n' ? incarnation : 0;
}

int node_incarnation_load(const char *data_dir, bool is_new, uint64_t known, uint64_t fresh,
    uint64_t *ret, struct err *reterr)
{
    _cleanup_free_ char *path = xasprintf("%s/" NODE_INCARNATION_FILE, data_dir);
    _cleanup_strbuf_ struct strbuf text = {0};
    int err;

    decree_assert(fresh != 0);
    if (is_new || (access(path, F_OK) < 0 && errno == ENOENT)) {
        *ret = is_new || known == 0 ? fresh : known;
        return write_incarnation(data_dir, *ret, reterr);
    }
    err = file_read(path, INCARNATION_TEXT, &text, reterr);
    if (err < 0) {
        return err;
    }
    *ret = parse_incarnation(strbuf_cstr(&text));
    if (known != 0 && known != *ret) {
        log_warn("replaces a corrupt file by the number in the log path=%s", path);
        *ret = known;
        return write_incarnation(data_dir, known, reterr);
    }
    if (*ret == 0) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s is corrupt, and the log does not contain the number yet: remove the file and "
            "start again",
            path);
    }
    return 0;
}

/* ---- the member was removed ---- */

void node_mark_removed(const char *data_dir, uint64_t id, uint64_t cluster_id)
{
    _cleanup_free_ char *text =
        xasprintf("member %016" PRIx64 " of cluster %016" PRIx64, id, cluster_id);
    _cleanup_err_ struct err err = {0};

    if (file_save(data_dir, NODE_REMOVED_FILE, bytes_str(text), &err) < 0) {
        log_warn("cannot record that this member was removed dir=%s error=%s", data_dir, err.text);
    }
}

int node_check_removed(const char *data_dir, const char *name, struct err *reterr)
{
    _cleanup_free_ char *text = file_load(data_dir, NODE_REMOVED_FILE);

    if (text == NULL) {
        return 0;
    }
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "%s belongs to %s, which has been removed from the cluster. To add it again, remove %s, "
        "then run: decree member add %s --peer-urls URL (with --secure: decree token create). "
        "For a relay, add --relay",
        data_dir, text, data_dir, name);
}

/* ---- --force-new-cluster is done ---- */

bool node_force_is_due(const char *data_dir, bool asked)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", data_dir, FORCED_FILE);
    bool done = access(path, F_OK) == 0;

    if (asked && done) {
        log_warn("--force-new-cluster was done at an earlier start and is not repeated: remove the "
                 "option dir=%s",
            data_dir);
    } else if (done) {
        (void)unlink(path);
    }
    return asked && !done;
}

void node_force_note(const char *data_dir)
{
    _cleanup_err_ struct err err = {0};

    if (file_save(data_dir, FORCED_FILE, BYTES_LITERAL(""), &err) < 0) {
        log_error(
            "--force-new-cluster is done, but the data directory cannot record it: remove the "
            "option before the next start, which would remove all other members again error=%s",
            err.text);
    }
}
