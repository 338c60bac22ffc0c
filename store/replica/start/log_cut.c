/* Opens the log twice: first to find the entry, then to begin the log anew without it, as after
 * damage on the disk (wal_repair.c).
 *
 * No version has ever applied an entry that cannot be read, nor any entry behind it. So if all
 * members have it, all can forget it. But perhaps only this member's copy is wrong, and the others
 * count on what this member acknowledged. Then it must get the entries back before it votes, and
 * comes under repair (raft_repair.c).
 *
 * An entry of an unknown type stays: a newer version may have applied it. */
#include "log_cut.h"

#include <errno.h>

#include "entry_codec.h"
#include "release.h"
#include "snapshot_header.h"

size_t log_cut_find_unreadable(const struct wal_recovery *rec, uint64_t after, int *ret_err)
{
    _cleanup_arena_ struct arena arena = {0};
    size_t i = 0;

    for (*ret_err = 0; i < rec->n_entries; i++) {
        struct raft_entry e = replica_entry_of(&rec->entries[i]);
        struct entry_id ignored;

        if (e.id.index <= after || (e.type == RAFT_ENTRY_NORMAL && e.payload->len == 0)) {
            continue; /* a leadership begins with an empty entry */
        }
        *ret_err = entry_check(&e, &arena, &ignored);
        if (*ret_err != 0) {
            break;
        }
        arena_reset(&arena);
    }
    decree_assert((*ret_err == 0) == (i == rec->n_entries));
    return i;
}

/* Says why the entry must stay, if it must. */
static int check(const char *dir, const struct wal_recovery *rec, const struct wal_entry *e,
    int read_err, struct err *reterr)
{
    /* The founding entry is committed from the beginning, and damaged snapshots count, too. */
    uint64_t applied = MAX(MAX(rec->applied, rec->passed_over_id.index), UINT64_C(1));

    decree_assert(read_err != 0 && (read_err != ENTRY_UNKNOWN_TYPE || e->payload->len > 0));
    if (read_err == ENTRY_UNKNOWN_TYPE) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s: entry %" PRIu64 " has type %u, which this version (%s) does not know. "
            "A newer version wrote it and may have applied it: start that "
            "version. Nothing was changed",
            dir, e->index, e->payload->data[0], release_version);
    }
    if (e->index <= applied) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s: entry %" PRIu64 " cannot be read, but it was applied here before, so it is "
            "committed, and only its copy on this disk is wrong. Nothing was changed. Replace this "
            "member (decree member replace NAME --peer-urls URL), or restore a backup",
            dir, e->index);
    }
    return 0;
}

/* Reads the newest configuration before entry n. */
static int conf_before(struct wal *w, const struct wal_recovery *rec, size_t n,
    struct raft_conf *ret, struct err *reterr)
{
    _cleanup_snap_header_ struct snap_header h = {0};
    struct snap_reader *reader = NULL;
    struct bytes header;
    int err;

    while (n > 0) {
        const struct wal_entry *e = &rec->entries[--n];

        if (e->type == RAFT_ENTRY_CONF) {
            return raft_conf_decode(buf_bytes(e->payload), ret, NULL);
        }
    }
    decree_assert(rec->has_snapshot); /* otherwise the log begins with a configuration */
    err = snap_reader_open(w, rec->snapshot, &reader, &header, reterr);
    if (err == 0) {
        err = snapshot_header_read(header, &h, reterr);
    }
    snap_reader_close(reader);
    *ret = h.conf;
    return err;
}

static bool has_other_voters(const struct raft_conf *conf, uint64_t self)
{
    decree_assert(conf->n <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < conf->n; i++) {
        if (conf->members[i].id != self && !conf->members[i].learner) {
            return true;
        }
    }
    return false;
}

/* Finds out what to cut, and changes nothing. */
static int examine(struct wal *w, const char *dir, const struct wal_recovery *rec, bool all_members,
    struct log_cut *ret, struct err *reterr)
{
    struct raft_conf conf;
    int read_err, err;
    size_t at;

    if (rec->damage != NULL) {
        return err_set(reterr, DECREE_ECORRUPT,
            "%s: %s. Start this member: it says what to do, or is repaired by the others", dir,
            rec->damage);
    }
    at = log_cut_find_unreadable(rec, 0, &read_err);
    if (at == rec->n_entries) {
        return 0;
    }
    err = check(dir, rec, &rec->entries[at], read_err, reterr);
    if (err == 0) {
        err = conf_before(w, rec, at, &conf, reterr);
    }
    if (err == 0) {
        *ret = (struct log_cut){.from = rec->entries[at].index,
            .to = rec->entries[rec->n_entries - 1].index,
            .repairs = rec->repairing ||
                (!all_members && has_other_voters(&conf, rec->identity.member_id))};
    }
    decree_assert(ret->from <= ret->to);
    return err;
}

int log_cut(struct wal_disk *disk, const char *dir, bool all_members, struct log_cut *ret,
    struct err *reterr)
{
    struct wal_options options = {.dir = dir, .disk = disk};
    struct wal_recovery rec;
    struct wal *w = NULL;
    int err = wal_open(&options, &w, &rec, reterr);

    *ret = (struct log_cut){0};
    if (err < 0) {
        return err;
    }
    err = examine(w, dir, &rec, all_members, ret, reterr);
    wal_recovery_deinit(&rec);
    wal_close(w);
    if (err < 0 || ret->from == 0) {
        return err;
    }
    options.cut_from = ret->from;
    err = wal_open(&options, &w, &rec, reterr);
    if (err < 0) {
        return err;
    }
    decree_assert(rec.damage != NULL);
    rec.repairing = ret->repairs;
    err = wal_repair(w, &rec, reterr);
    wal_recovery_deinit(&rec);
    wal_close(w);
    return err;
}
