/* Takes any bytes as files of a host's state directory: the log of records, the notes of earlier
 * releases, the held call, and a witness. fuzz_agent_state.c and fuzz_unit_state.c have more. */
#include "fuzz.h"

#include <errno.h>

#include "file_copy.h"
#include "leftovers.h"
#include "log.h"
#include "old_records.h"
#include "scratch.h"
#include "witness.h"

enum { SERIAL = 4711 };

static void plant(const struct state_dir *dir, const char *name, struct bytes contents)
{
    decree_assert(file_write_at(dir->fd, name, contents) == 0);
}

static void encode_records(const struct state_dir *dir, struct strbuf *out)
{
    _cleanup_record_set_ struct record_set all =
        record_store_select(dir, "web", (const char *[]){""}, 1);

    decree_assert(all.serial == SERIAL);
    record_set_encode(&all, "web", out);
}

/* No damage may hide a later commit from the next start. */
static void try_log(struct state_dir *dir, struct bytes log)
{
    _cleanup_strbuf_ struct strbuf before = {0}, after = {0};
    const struct record_set next = {.serial = SERIAL};
    int rc;

    plant(dir, RECORD_STORE_FILE, log);
    rc = record_store_open(dir, NULL);
    decree_assert(rc == 0 || rc == -ENOTSUP);
    if (rc == 0) {
        decree_assert(record_store_commit(dir, "web", &next, false) == 0);
        encode_records(dir, &before);
        record_store_close(dir);
        decree_assert(record_store_open(dir, NULL) == 0);
        encode_records(dir, &after);
        decree_assert(bytes_eq(strbuf_bytes(&before), strbuf_bytes(&after)));
    }
    record_store_close(dir);
}

/* The input is the body of a frame with a right checksum, and also the rest of the log. */
static void try_framed_log(struct state_dir *dir, struct bytes input)
{
    _cleanup_strbuf_ struct strbuf log = {0};

    strbuf_append_str(&log, "DECREC01");
    enc_u32(&log, (uint32_t)input.len);
    enc_u32(&log, crc32c(0, input.data, input.len));
    strbuf_append_bytes(&log, input);
    strbuf_append_bytes(&log, input);
    try_log(dir, strbuf_bytes(&log));
}

/* The first line is the past of a path, and the rest is each of its other notes. */
static void try_old_notes(const struct state_dir *dir, struct bytes input)
{
    static const char *const suffixes[] = {
        ".past", ".first", ".first-meta", ".edit-meta", ".last-meta"};
    const struct bytes past = bytes_cut(&input, '\n');
    const struct path_record *r;

    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        _cleanup_free_ char *name = file_copy_name("/etc/a", suffixes[i]);

        plant(dir, name, i == 0 ? past : input);
    }
    r = old_records_find(dir, "/etc/a", 7);
    if (r != NULL) {
        decree_assert(strcmp(r->path, "/etc/a") == 0 && r->state != PATH_MANAGED);
        path_record_unref(r);
    }
}

static void try_held_call(const struct state_dir *dir, struct bytes input)
{
    _cleanup_(leftovers_clear) struct leftovers l = {0};

    plant(dir, "held", input);
    leftovers_load(&l, dir);
    decree_assert(l.call.plan != 0 || l.values == NULL);
    decree_assert(faccessat(dir->fd, "held", F_OK, 0) < 0);
}

static void try_witness(struct bytes input)
{
    json_auto_t *witness = json_of_text(input);
    json_auto_t *question = witness_question(witness);

    decree_assert(question != NULL);
    decree_assert(witness_judge_answer(witness, witness) != WITNESS_UNKNOWN);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(scratch_remove) struct scratch s = scratch_make();
    struct state_dir dir = {.path = s.path, .fd = s.fd, .replaced_fd = s.fd};
    const struct bytes input = bytes_make(data, size);

    log_set_level(LOG_LEVEL_ERROR);
    try_framed_log(&dir, input);
    try_old_notes(&dir, input);
    try_held_call(&dir, input);
    try_witness(input);
    return 0;
}
