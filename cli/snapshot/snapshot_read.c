/* The requests of a round travel together, and each reply is parsed once. */
#include "snapshot_read.h"

#include <inttypes.h>

#include "clock.h"
#include "cluster_keys.h"
#include "cluster_name.h"
#include "fleet_pages.h"
#include "groups.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "rpc_batch.h"
#include "selection.h"
#include "snapshot_roles.h"
#include "store_kind.h"
#include "versions.h"

/* The ranges of the site's txn. */
enum range {
    RANGE_OPEN_PLAN,
    RANGE_LOCK,
    RANGE_TICKETS,
    RANGE_GROUPS,
    RANGE_PARTS,
    RANGE_PIECES,
    RANGE_UNWRITTEN,
    RANGE_HOSTS,
    RANGE_LOG,
    RANGE_OUTCOMES,
    RANGE_SEEN,
    RANGE_MARKS,
    RANGE_FREEZE,
    N_RANGES
};

static const struct {
    struct selection keys;
    bool keys_only;
} ranges[N_RANGES] = {
    [RANGE_OPEN_PLAN] = {{PLAN_OPEN, false}, true},
    [RANGE_LOCK] = {{PLAN_LOCK, false}, true},
    [RANGE_TICKETS] = {{PLAN_TICKETS, true}, true},
    [RANGE_GROUPS] = {{SITE_GROUPS, true}, true},
    [RANGE_PARTS] = {{VERSIONS_PARTS, true}, true},
    [RANGE_PIECES] = {{SITE_VERSIONS_PIECES, true}, true},
    [RANGE_HOSTS] = {{SITE_HOSTS, true}, false},
    [RANGE_LOG] = {{VERSIONS_LOG, true}, false},
    [RANGE_OUTCOMES] = {{VERSIONS_OUTCOMES, true}, false},
    [RANGE_SEEN] = {{VERSIONS_SEEN, true}, false},
    [RANGE_MARKS] = {{SECRET_MARKS, false}, false},
    [RANGE_FREEZE] = {{SITE_FREEZE, false}, false},
};

void first_round_deinit(struct first_round *f)
{
    err_clear(&f->unfit);
    err_clear(&f->denial);
    json_decref(f->hosts);
    *f = (struct first_round){0};
}

/* ---- the first round ---- */

static json_t *request_of(enum range range)
{
    json_t *request;

    if (range == RANGE_UNWRITTEN) {
        return unwritten_request();
    }
    request = selection_keys(ranges[range].keys);
    field_set_flag(request, "keys_only", ranges[range].keys_only);
    field_set_count(request, "limit", range == RANGE_HOSTS ? KEY_PAGE_KEYS : 0);
    return request;
}

static json_t *site_request(void)
{
    json_t *reads = json_array();

    for (enum range range = 0; range < N_RANGES; range++) {
        (void)json_array_append_new(reads, json_pack("{s:o}", "request_range", request_of(range)));
    }
    return json_pack("{s:o}", "success", reads);
}

static const json_t *response_of(const json_t *reply, enum range range)
{
    return json_object_get(
        json_array_get(json_object_get(reply, "responses"), range), "response_range");
}

static const json_t *pairs_of(const json_t *reply, enum range range)
{
    return json_object_get(response_of(reply, range), "kvs");
}

/* keys ends with the first page of the memberships. */
static int read_further_hosts(struct rpc *rpc, struct tree *keys, struct err *reterr)
{
    _cleanup_free_ char *start = xasprintf("%s\x01", keys->entries[keys->n - 1].key.data);
    _cleanup_key_pages_ struct key_pages pages = {
        rpc, start, SITE_KEYS "hosts0", .has_small_values = true};
    int r = 0;

    while (r == 0 && !pages.is_done) {
        json_auto_t *pairs = NULL;

        r = key_pages_next(&pages, &pairs, reterr);
        values_take_pairs(keys, pairs);
    }
    return r;
}

static int take_site(struct snapshot *s, struct rpc *rpc, const json_t *reply, struct err *reterr)
{
    _cleanup_tree_ struct tree keys = {0};
    int r = 0;

    for (enum range range = RANGE_OPEN_PLAN; range <= RANGE_TICKETS; range++) {
        s->is_busy = s->is_busy || json_array_size(pairs_of(reply, range)) > 0;
    }
    for (enum range range = RANGE_GROUPS; range <= RANGE_PIECES; range++) {
        values_take_pairs(&s->listed, pairs_of(reply, range));
    }
    unwritten_take(&s->unwritten, pairs_of(reply, RANGE_UNWRITTEN));
    values_take_pairs(&keys, pairs_of(reply, RANGE_HOSTS));
    if (keys.n > 0 && v3_bool(response_of(reply, RANGE_HOSTS), "more")) {
        r = read_further_hosts(rpc, &keys, reterr);
    }
    for (enum range range = RANGE_LOG; range < N_RANGES; range++) {
        values_take_pairs(&keys, pairs_of(reply, range));
    }
    (void)tree_sort(&s->listed);
    (void)tree_sort(&keys);
    snapshot_take_site_keys(s, &keys);
    return r;
}

static void judge_store(struct first_round *f, struct store_kind kind, const struct rpc_item *name)
{
    if (kind.is_etcd && store_kind_check_etcd_site(kind, &f->unfit) != 0) {
        return;
    }
    if (!kind.has_auth) {
        (void)err_set(&f->unfit, V3_REFUSED,
            "services run commands as root, so a site needs a store with authentication: start it "
            "with --secure, or see decree auth enable. To try Decree on one machine, write a "
            "local service in DIR/conf.d instead, and start decreed --conf-dir DIR");
    } else if (name->error.code != 0) {
        (void)err_copy(&f->unfit, &name->error);
    }
}

static void judge_user(
    struct first_round *f, const struct rpc_item *site, const struct rpc_item *roles)
{
    if (site->error.code != 0) {
        (void)err_copy(&f->denial, &site->error);
    } else if (roles->error.code != 0 && roles->error.cause != DECREE_EPERMISSION_DENIED) {
        (void)err_copy(&f->denial, &roles->error);
    }
    if (site->error.code == V3_REFUSED) {
        err_prefix(
            &f->denial, "cannot read the site (it needs the role root or " SITE_DEPLOY_ROLE ")");
    }
}

int snapshot_read_site(
    struct snapshot *s, struct rpc *rpc, struct first_round *f, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch b = {0};
    const struct store_questions questions = store_kind_ask(&b);
    const size_t name = rpc_batch_add(&b, "/kv/range", cluster_name_request());
    const size_t roles = questions.roles;
    const size_t site = rpc_batch_add(&b, "/kv/txn", site_request());
    const size_t hosts = rpc_batch_add(&b, "/kv/txn", brief_hosts_request());
    const int r = rpc_batch_run(&b, rpc, reterr);
    struct store_kind kind;

    if (r != 0) {
        return r;
    }
    snapshot_deinit(s);
    snapshot_init(s);
    first_round_deinit(f);
    f->is_done = true;
    if (store_kind_take(rpc, &b, questions, &kind, &f->unfit) == 0) {
        judge_store(f, kind, &b.items[name]);
    }
    s->is_on_etcd = kind.is_etcd;
    judge_user(f, &b.items[site], &b.items[roles]);
    f->hosts = json_incref(b.items[hosts].reply);
    f->lists_roles = b.items[roles].error.code == 0;
    v3_for_each (role, json_object_get(b.items[roles].reply, "roles")) {
        if (site_is_group_name(groups_of_role(role))) {
            texts_add(&s->memory, &f->roles, groups_of_role(role));
        }
    }
    s->cluster = text_keep(&s->memory, cluster_name_of(b.items[name].reply).text);
    return take_site(s, rpc, b.items[site].reply, reterr);
}

/* ---- the second round ---- */

/* Who may not list the roles sees the groups with hosts or services. */
static struct texts list_candidates(struct snapshot *s, const struct first_round *f)
{
    struct texts names = {0};

    if (f->lists_roles) {
        return f->roles;
    }
    snapshot_for_each_group (g, s) {
        if (site_is_group_name(g->name)) {
            texts_add(&s->memory, &names, g->name);
        }
    }
    return names;
}

static int load_last(struct snapshot *s, struct rpc *rpc, const json_t *parts,
    const struct site *known, struct err *reterr)
{
    struct kept_version *head = &s->kept[0];
    int r = versions_load_files(rpc, s->head, parts, known, &head->files, reterr);

    if (r != 0) {
        err_prefix(reterr, "version %" PRId64, s->head->number);
        return r;
    }
    head->knows[VERSION_FILES] = true;
    return snapshot_load_site(s, s->head, &s->last, reterr);
}

static int take_group_values(
    struct snapshot *s, const struct rpc_batch *b, size_t n_items, struct err *reterr)
{
    for (size_t i = 0; i < n_items; i++) {
        if (b->items[i].error.code != 0) {
            return err_copy(reterr, &b->items[i].error);
        }
        values_take_reply(&s->group_values, b->items[i].reply);
    }
    (void)tree_sort(&s->group_values);
    return 0;
}

int snapshot_read_groups(struct snapshot *s, struct rpc *rpc, const struct first_round *f,
    const struct site *known, struct err *reterr)
{
    _cleanup_rpc_batch_ struct rpc_batch b = {0};
    _cleanup_tree_ struct tree keys = {0};
    size_t roles, parts = 0;
    int r;

    decree_assert(f->is_done && f->denial.code == 0);
    snapshot_choose_group_keys(s, &keys);
    for (size_t at = 0; at < keys.n;) {
        (void)rpc_batch_add(&b, "/kv/txn", values_next_request(&keys, &at, values_range));
    }
    roles = rpc_batch_add(&b, SNAPSHOT_ROLES_PATH, snapshot_roles_request(list_candidates(s, f)));
    if (s->versions.n > 0) {
        parts = rpc_batch_add(&b, "/kv/range", versions_parts_request(s->head));
    }
    r = rpc_batch_run(&b, rpc, reterr);
    if (r != 0) {
        return r;
    }
    r = take_group_values(s, &b, roles, reterr);
    if (r == 0 && s->versions.n > 0) {
        r = load_last(s, rpc, b.items[parts].reply, known, reterr);
    }
    if (r != 0) {
        return r;
    }
    r = fleet_read_brief_from(rpc, f->hosts, &s->fleet, reterr);
    if (r != 0) {
        return r;
    }
    s->time_ms = (int64_t)clock_wall_ms();
    snapshot_take_groups(s, f->lists_roles ? &f->roles : NULL);
    snapshot_take_roles(s, b.items[roles].reply);
    return 0;
}
