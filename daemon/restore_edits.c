/* Four kinds of keys would lie after a restore:
 *
 *     signs of life        a host would be ok before it has connected
 *     ZooKeeper's sessions a client would go on without its later ephemerals, such as a lock
 *     proofs of rollouts   old values would reach all hosts without a canary; holds stay
 *     records of backups   they are older than the backup, and of the lost members */
#include "restore_edits.h"

#include "backup_record.h"
#include "fleet_keys.h"
#include "rollout_record.h"
#include "zk_keys.h"

/* The keys stay valid, since nothing is compacted meanwhile. */
static struct range_reply read_prefix(struct mvcc *m, const char *prefix, struct arena *memory)
{
    _cleanup_free_ char *end = xstrdup(prefix);
    struct range_request request = {.key = bytes_str(prefix), .range_end = bytes_str(end)};
    struct range_reply reply = {0};

    end[strlen(end) - 1]++;
    (void)mvcc_range(m, &request, memory, &reply);
    return reply;
}

static void finish(struct mvcc_work *work)
{
    for (size_t steps = SIZE_MAX / 2; mvcc_work_step(work, &steps) > 0;) {}
    (void)mvcc_work_close(work);
}

static void delete_key(struct mvcc *m, struct bytes key, struct arena *memory)
{
    const struct delete_request request = {.key = key};
    const struct mvcc_answer answer = {.unwanted = true};
    struct delete_reply reply;

    finish(mvcc_work_delete(m, &request, memory, &answer, &reply));
}

void restore_drop_stale_keys(struct mvcc *m)
{
    static const char *const leased[] = {FLEET_ALIVE, FLEET_DENIED, ZK_SESSIONS};
    _cleanup_arena_ struct arena memory = {0};
    struct range_reply found;

    for (size_t k = 0; k < ARRAY_SIZE(leased); k++) {
        found = read_prefix(m, leased[k], &memory);
        for (size_t i = 0; i < found.n_kvs; i++) {
            if (found.kvs[i].lease != 0) {
                finish(mvcc_work_revoke(m, found.kvs[i].lease, true));
            }
        }
    }
    found = read_prefix(m, FLEET_BACKUPS, &memory);
    for (size_t i = 0; i < found.n_kvs; i++) {
        delete_key(m, found.kvs[i].key, &memory);
    }
    delete_key(m, BYTES_LITERAL(BACKUP_SERIES), &memory);
    found = read_prefix(m, FLEET_ROLLOUTS "/", &memory);
    for (size_t i = 0; i < found.n_kvs; i++) {
        const struct kv *kv = &found.kvs[i];
        struct rollout_entry entry = rollout_entry_parse(kv->value, kv->mod_revision);

        if (!rollout_turn_exists(&entry.record.hold)) {
            delete_key(m, kv->key, &memory);
        }
    }
}

static void mark_group(struct mvcc *m, struct bytes group)
{
    int n = (int)group.len;
    _cleanup_free_ char *mark = xasprintf(SITE_GROUPS "%.*s" SITE_RESTORED, n, group.data);
    _cleanup_free_ char *notice = xasprintf(SITE_GROUP_VALUES "%.*s" SITE_NOTICE, n, group.data);
    struct put_request put = {.key = bytes_str(notice)};
    struct put_reply reply;

    (void)mvcc_put(m, &(struct put_request){.key = bytes_str(mark)}, &reply);
    put.ignore_value = mvcc_value_bytes(m, put.key) > 0;
    (void)mvcc_put(m, &put, &reply);
}

void restore_mark_groups(struct mvcc *m)
{
    _cleanup_arena_ struct arena memory = {0};
    struct range_reply found = read_prefix(m, SITE_GROUPS, &memory);

    for (size_t i = 0; i < found.n_kvs; i++) {
        struct bytes rest = bytes_skip(found.kvs[i].key, strlen(SITE_GROUPS));
        struct bytes group = bytes_cut(&rest, '/');

        if (bytes_is(rest, &SITE_CURRENT[1])) {
            mark_group(m, group);
        }
    }
}
