/* On etcd, any user with the permission to read _decree/ could read a proposed value there, also at
 * an old revision. So the proposed secrets go below PLAN_ETCD_SECRETS instead, in a copy for each
 * group that reads them, or for the single host that they belong to. The role of this group or host
 * gets a permission for its own copies alone. */
#include "apply_state.h"
#include "grant.h"
#include "joining.h"
#include "plan_keys.h"
#include "secret_keys.h"

static bool is_secret(const struct apply *a, const struct tree_entry *e)
{
    return !e->is_deleted && bytes_starts_with(e->key, BYTES_LITERAL("/")) &&
        secret_is_marked(strbuf_bytes(&a->change.marks), e->key);
}

static void add_copy(
    struct apply *a, const char *kind, const char *name, const struct tree_entry *e)
{
    struct apply_proposal *p = &a->proposal;
    _cleanup_free_ char *role = xasprintf("%s%s", kind, name);
    _cleanup_strbuf_ struct strbuf key = {0};

    strbuf_printf(&key, PLAN_ETCD_SECRETS "%s", role);
    strbuf_append_bytes(&key, e->key);
    tree_add(&p->values, (struct tree_entry){.key = strbuf_bytes(&key), .value = e->value});
    if (!texts_have(p->secret_roles, role)) {
        texts_add(&a->memory, &p->secret_roles, role);
    }
}

static bool group_gets(const struct apply *a, const struct site_group *g, struct bytes key)
{
    const struct layered_key k = layered_key_parse(key);

    if (!snapshot_group(&a->store, g->name)->has_hosts || apply_awaits_grant(a, g->name)) {
        return false;
    }
    return k.group.len > 0 ? bytes_is(k.group, g->name) : site_group_reader(g, key) != NULL;
}

static void add_copies(struct apply *a, const struct tree_entry *e)
{
    const struct bytes host = layered_key_parse(e->key).host;
    const struct membership *member = host.len > 0 ? snapshot_host(&a->store, host) : NULL;
    const struct site *site = &a->change.site;

    if (member != NULL && member->groups.n > 0) {
        add_copy(a, JOIN_HOST_PREFIX, member->host, e);
    }
    for (size_t i = 0; i < site->n_groups && host.len == 0; i++) {
        if (group_gets(a, &site->groups[i], e->key)) {
            add_copy(a, SITE_GROUP_ROLE, site->groups[i].name, e);
        }
    }
}

static int allow_copies(struct apply *a)
{
    const struct texts roles = a->proposal.secret_roles;
    _cleanup_grant_ struct grant g = {.rpc = a->cli->rpc};

    for (size_t i = 0; i < roles.n; i++) {
        _cleanup_free_ char *below = xasprintf("%s/", roles.items[i]);

        grant_role(&g, roles.items[i]);
        grant_allow(&g, "READ", GRANT_PREFIX, PLAN_ETCD_SECRETS, below);
    }
    return grant_outcome(&g, &a->error);
}

int apply_propose_values(struct apply *a)
{
    const struct tree *writes = &a->change.writes;

    tree_deinit(&a->proposal.values);
    a->proposal.values = (struct tree){0};
    a->proposal.secret_roles = (struct texts){0};
    for (const struct tree_entry *e = writes->entries; e < writes->entries + writes->n; e++) {
        if (a->store.is_on_etcd && is_secret(a, e)) {
            add_copies(a, e);
        } else {
            tree_add(&a->proposal.values, *e);
        }
    }
    return allow_copies(a);
}
