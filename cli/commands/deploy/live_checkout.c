/* The files of the commit go into a private temporary directory, and no command of the site runs.
 */
#include "live_checkout.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>

#include "checkout_extract.h"
#include "escape.h"
#include "fleet_pages.h"
#include "site_state.h"

enum { OPEN_DIRECTORIES_MAX = 16 };

static int read_hosts(struct cli *cli, json_t **ret, struct err *reterr)
{
    _cleanup_fleet_ struct fleet fleet = {0};
    const int r = fleet_read(cli, NULL, &fleet, reterr);
    json_t *rows = json_array();

    for (size_t i = 0; i < fleet.n; i++) {
        const struct host_head *h = &fleet.hosts[i]->head;

        (void)json_array_append_new(rows,
            json_pack("{s:o, s:o, s:o, s:o}", "host", text_json(h->name), "address",
                text_json(h->address), "labels", text_json(h->labels), "groups",
                texts_json(h->groups)));
    }
    *ret = json_pack("{s:o}", "hosts", rows);
    return r;
}

static int find_commit(struct cli *cli, struct live_checkout *ret, struct err *reterr)
{
    _cleanup_site_state_ struct site_state state = {.is_linearizable = true};
    const int r = site_state_read(cli->rpc, &state, reterr);
    const struct site_entry *live = state.timeline.live;

    if (r != 0) {
        return r;
    }
    if (live == NULL) {
        return err_set(reterr, -EINVAL, "no version is live yet; name two directories instead");
    }
    ret->version = live->record.number;
    ret->commit = text_escaped(bytes_str(live->record.checkout.commit));
    ret->has_changes = live->record.checkout.has_changes;
    if (ret->commit[0] == '\0') {
        return err_set(reterr, -EINVAL,
            "the live version %" PRId64 " was not applied from a checkout of git, so its files are "
            "unknown here. Apply the site from a commit, or name two directories",
            ret->version);
    }
    return 0;
}

static int extract(const char *site, struct live_checkout *c, struct err *reterr)
{
    const char *top = getenv("TMPDIR");
    _cleanup_free_ char *pattern = xasprintf("%s/decree-XXXXXX", top != NULL ? top : "/tmp");

    if (mkdtemp(pattern) == NULL) {
        return err_set(reterr, -EINVAL, "cannot create %s: %s", pattern, strerror(errno));
    }
    c->temporary = TAKE_PTR(pattern);
    if (checkout_extract(site, c->commit, c->temporary, &c->directory, reterr) != 0) {
        err_prefix(reterr, "cannot get the live version %" PRId64 " from git", c->version);
        return -EINVAL;
    }
    return 0;
}

int live_checkout_make(
    struct cli *cli, const char *site, struct live_checkout *ret, struct err *reterr)
{
    int r = find_commit(cli, ret, reterr);

    if (r != 0) {
        return r;
    }
    r = extract(site, ret, reterr);
    if (r != 0) {
        return r;
    }
    return read_hosts(cli, &ret->hosts, reterr);
}

static int remove_entry(
    const char *path, const struct stat *st _unused_, int kind _unused_, struct FTW *at _unused_)
{
    (void)remove(path);
    return 0;
}

void live_checkout_deinit(struct live_checkout *c)
{
    if (c->temporary != NULL) {
        (void)nftw(c->temporary, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS);
    }
    free(c->temporary);
    free(c->directory);
    free(c->commit);
    json_decref(c->hosts);
}
