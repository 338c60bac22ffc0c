/* status prints the facts of a backup as JSON, which decree shows as a table. restore reads the
 * options of the new member and makes its data directory (store/replica/snapshot/backup.h). */
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>

#include "backup.h"
#include "json_proto.h"
#include "offline.h"
#include "options.h"
#include "restore_edits.h"

/* ---- status ---- */

static void put_urls(struct strbuf *out, const struct store_member *m)
{
    for (size_t i = 0; i < m->n_peer_urls; i++) {
        strbuf_append_str(out, i != 0 ? "," : "");
        json_quote(out, bytes_str(m->peer_urls[i]));
    }
}

static void put_status(struct strbuf *out, const struct backup_info *info)
{
    strbuf_printf(out,
        "{\"hash\":%" PRIu32 ",\"revision\":%" PRId64 ",\"compactRevision\":%" PRId64
        ",\"totalKey\":%" PRIu64 ",\"leases\":%" PRIu64 ",\"totalSize\":%" PRIu64
        ",\"cluster\":\"%016" PRIx64 "\",\"index\":%" PRIu64 ",\"term\":%" PRIu64
        ",\"sha256\":\"%s\",\"members\":[",
        info->hash, info->revision, info->compacted, info->keys, info->leases, info->bytes,
        info->cluster_id, info->index, info->term, info->digest);
    for (size_t i = 0; i < info->members.n; i++) {
        const struct store_member *m = &info->members.list[i];

        strbuf_printf(out, "%s{\"id\":\"%016" PRIx64 "\",\"name\":", i != 0 ? "," : "", m->id);
        json_quote(out, bytes_str(m->name));
        strbuf_append_str(out, ",\"peerURLs\":[");
        put_urls(out, m);
        strbuf_append_str(out, "]}");
    }
    strbuf_append_str(out, "]}");
}

static int run_status(const char *file)
{
    _cleanup_(backup_info_deinit) struct backup_info info = {0};
    _cleanup_strbuf_ struct strbuf out = {0};
    _cleanup_err_ struct err e = {0};
    int rc = backup_read(NULL, file, &info, &e);

    if (rc < 0) {
        return offline_fail("snapshot", &e, rc);
    }
    put_status(&out, &info);
    return printf("%s\n", strbuf_cstr(&out)) < 0 || fflush(stdout) != 0 ? EXIT_INTERNAL : 0;
}

/* ---- restore ---- */

static int restore(const struct options *o, const char *file, struct err *reterr)
{
    enum option_id id = option_is_set(o, OPT_INITIAL_ADVERTISE_PEER_URLS)
        ? OPT_INITIAL_ADVERTISE_PEER_URLS
        : OPT_LISTEN_PEER_URLS;
    _cleanup_free_ char *data_dir = option_data_dir(o);
    struct backup_restore r = {.path = file,
        .data_dir = data_dir,
        .name = option_string(o, OPT_NAME),
        .peer_urls = option_list(o, id)->items,
        .n_peer_urls = option_list(o, id)->n,
        .initial_cluster = o->values[OPT_INITIAL_CLUSTER],
        .token = o->values[OPT_INITIAL_CLUSTER_TOKEN],
        .bump = (int64_t)option_number(o, OPT_BUMP_REVISION),
        .edit_before = restore_drop_stale_keys,
        .edit_after = restore_mark_groups};

    return backup_restore(&r, reterr);
}

static int run_restore(const char *file, int argc, char **argv)
{
    _cleanup_(options_deinit) struct options o = {0};
    _cleanup_err_ struct err e = {0};
    int rc = options_begin(&o, FOR_RESTORE, "decree snapshot restore FILE", argc, argv);

    if (rc != OPTIONS_RUN) {
        return rc;
    }
    rc = restore(&o, file, &e);
    return rc < 0 ? offline_fail("snapshot", &e, rc) : 0;
}

int backup_main(int argc, char **argv)
{
    (void)prctl(PR_SET_DUMPABLE, 0); /* memory contains keys: no core dumps */
    if (argc == 3 && strcmp(argv[1], "status") == 0) {
        return run_status(argv[2]);
    }
    if (argc >= 3 && strcmp(argv[1], "restore") == 0) {
        if (argv[2][0] != '-') {
            return run_restore(argv[2], argc - 2, argv + 2);
        }
        if (strcmp(argv[2], "--help") == 0 || strcmp(argv[2], "-h") == 0) {
            return run_restore("", argc - 1, argv + 1);
        }
    }
    (void)fprintf(stderr,
        "usage: decreed snapshot status FILE\n"
        "       decreed snapshot restore FILE [--data-dir DIR] [--name NAME] …\n");
    return EXIT_USAGE;
}
