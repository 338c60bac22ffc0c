/* Clients of etcd remember revisions: watchers go on from them, and locks use them as fencing
 * tokens. So the store jumps far above the source, as in a restore, and answers "compacted" for
 * all revisions of etcd. The jump comes before the writes, so that the revisions of the copied keys
 * do not go back either. */
#include "revision_raise.h"

#include <inttypes.h>

#include "commands.h"
#include "table.h"

enum { MARGIN = 1000000000 }; /* for the writes to etcd after the copy or the snapshot */

static bool is_refusal(int outcome, const struct err *e, int code)
{
    return outcome == V3_REFUSED && e->cause == code;
}

/* The call may be repeated: "compacted" means that the store has reached the goal. */
static int jump(struct rpc *rpc, int64_t goal, struct err *reterr)
{
    const int r = rpc_call(rpc, V3_HARMLESS, "/kv/compaction",
        json_pack("{s:o, s:o}", "revision", v3_from_uint(INT64_MAX), "raise_to",
            v3_from_uint((uint64_t)goal)),
        NULL, reterr);

    if (is_refusal(r, reterr, DECREE_EFUTURE_REV)) {
        return err_set(
            reterr, r, "%s cannot raise it: it is no member of Decree", rpc_endpoint(rpc));
    }
    if (is_refusal(r, reterr, DECREE_EPERMISSION_DENIED)) {
        return err_set(reterr, r, "only root may raise it: log in as root");
    }
    return is_refusal(r, reterr, DECREE_ECOMPACTED) ? 0 : r;
}

int revision_raise(const struct changes *c, int64_t source_revision, const struct cli *cli,
    const struct args *args, struct err *reterr)
{
    _cleanup_err_ struct err e = {0};
    int64_t goal = MIN(source_revision, INT64_MAX - MARGIN) + MARGIN;
    bool is_dry = args_has(args, FLAG_DRY_RUN);
    bool is_level = c->n == 0 && c->revision == source_revision;
    size_t parts = 0;
    int r;

    if (c->revision > source_revision && c->revision < goal - MARGIN / 2 &&
        !args_has(args, FLAG_KEEP_REVISION)) {
        (void)fprintf(stderr,
            "decree: the revision, %" PRId64 ", is above etcd's %" PRId64
            " already, and is not raised. Restart the clients of etcd when they move here\n",
            c->revision, source_revision);
    }
    if (is_level || c->revision > source_revision || args_has(args, FLAG_KEEP_REVISION)) {
        return 0;
    }
    if (changes_check(c, args_has(args, FLAG_IN_PARTS), &parts, &e) != 0 ||
        (parts > 1 && !args_has(args, FLAG_IN_PARTS))) {
        return 0; /* changes_apply refuses the import */
    }
    r = is_dry ? 0 : jump(cli->rpc, goal, &e);
    if (r == V3_REFUSED) {
        text_printf(stderr,
            "decree: WARNING: the revision is not raised above etcd's %" PRId64 ", so running "
            "watchers of etcd would hear nothing here: %s. Then run this command again, or else "
            "restart all clients of etcd\n",
            source_revision, e.text);
        return 0;
    }
    if (r != 0) {
        return err_set(reterr, r, "cannot raise the revision, and no key is written: %s", e.text);
    }
    (void)fprintf(stderr,
        "decree: %s the revision to %" PRId64 ", above etcd's %" PRId64 ". This compacts older "
        "revisions%s\n",
        is_dry ? "would raise" : "raised", goal, source_revision,
        is_dry ? "; --keep-revision avoids that" : "");
    return 0;
}
