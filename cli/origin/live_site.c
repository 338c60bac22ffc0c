/* Origins are stored nowhere. The store has the files of each version, and they tell all. */
#include "live_site.h"

#include "commands.h"
#include "fleet_pages.h"
#include "secret_marks.h"

int live_site_read(struct live_site *live, struct rpc *rpc, struct err *reterr)
{
    int r = versions_read(rpc, &live->versions, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr, "the files of the site need the role root or " SITE_DEPLOY_ROLE);
    }
    if (r == 0 && live->versions.n == 0) {
        return err_set(
            reterr, CMD_SAID_NO, "this cluster has no site yet; for a key, see decree log KEY");
    }
    if (r != 0) {
        return r;
    }
    r = versions_load(rpc, live->versions.all, NULL, &live->site, reterr);
    if (r != 0) {
        return r;
    }
    r = secret_marks_read(rpc, &live->marks, reterr);
    if (r != 0) {
        return r;
    }
    return fleet_read_brief(rpc, &live->fleet, reterr);
}

void live_site_deinit(struct live_site *live)
{
    versions_deinit(&live->versions);
    site_deinit(&live->site);
    strbuf_deinit(&live->marks);
    fleet_deinit(&live->fleet);
}

int live_site_find_host(const struct live_site *live, const char *name,
    const struct host_record **ret, struct err *reterr)
{
    *ret = fleet_find(&live->fleet, name);
    return *ret != NULL
        ? 0
        : err_set(reterr, CMD_SAID_NO, "there is no host \"%s\"; see decree hosts", name);
}
