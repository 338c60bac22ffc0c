/* Completes the site with all that the command derives: shapes, the hosts of groups, and for a
 * signed site the lists of values. A signature covers all of it, so this file also finds what a
 * signer must read beside the usual diff. */
#include "site_derived.h"
#include "stages.h"

/* ---- derived keys ---- */

static bool lists_hosts(const struct site *site)
{
    for (size_t i = 0; i < site->n_groups; i++) {
        if (json_object_size(site->groups[i].listed) > 0) {
            return true;
        }
    }
    return false;
}

/* Lists the hosts of each group for groupHosts. A silent host stays in the list, since its
 * record outlives its agent. */
static void list_hosts(const struct snapshot *s, struct tree *ret_roster)
{
    snapshot_for_each_host (h, s) {
        const struct host_record *record = fleet_find(&s->fleet, h->host);
        const struct roster_host host = record != NULL
            ? (struct roster_host){h->host, record->head.address, record->head.labels}
            : (struct roster_host){h->host, "", ""};

        for (size_t i = 0; i < h->stored_groups.n; i++) {
            roster_add(ret_roster, h->stored_groups.items[i], host);
        }
    }
    (void)tree_sort(ret_roster);
}

static void derive(struct changeset *c)
{
    _cleanup_tree_ struct tree roster = {0};

    if (lists_hosts(&c->site)) {
        list_hosts(c->store, &roster);
    }
    site_derive(&c->site, &roster, &c->derived);
}

/* ---- lists ---- */

/* Returns whether the group exists. A deployer cannot create a group, so a secret for an unknown
 * group must not add this group to the site. A group of the verified version counts too. Otherwise
 * a hostile store could drop a signed secret by hiding its group. */
static bool is_known_group(const struct changeset *c, const char *name)
{
    const struct site *base = c->signing.verified;

    return snapshot_group(c->store, name)->is_listed ||
        (base != NULL && site_find_group(base, name) != NULL);
}

/* Adds each group with signed secrets and no files to the site, since the digests of its secrets
 * need a bundle. */
static int add_groups_of_secrets(struct changeset *c)
{
    const struct tree *secrets = &c->site.secrets.values;
    const size_t n_files = c->site.files.n;

    for (size_t i = 0; i < secrets->n; i++) {
        const struct bytes key = secrets->entries[i].key, group = layered_key_parse(key).group;
        _cleanup_free_ char *name = NULL, *path = NULL;

        if (group.len == 0 || !signs_secret(c, key)) {
            continue;
        }
        name = xstrndup((const char *)group.data, group.len);
        path = xasprintf("%s/" SITE_GROUP_LIST, name);
        if (site_find_group(&c->site, name) == NULL && is_known_group(c, name)) {
            tree_add(&c->site.files, (struct tree_entry){.key = bytes_str(path)});
        }
    }
    return c->site.files.n > n_files ? site_parse(&c->site, &c->refusal) : 0;
}

static int seal_secrets(struct changeset *c, struct sealed *ret)
{
    const struct tree *staying = &c->secrets.staying, *supplied = &c->secrets.supplied.values;

    for (size_t i = 0; i < staying->n; i++) {
        const struct bytes key = staying->entries[i].key;
        const struct tree_entry *e = tree_find(&c->signing.sealed.secrets.values, key);

        if (!signs_secret(c, key)) {
            continue;
        }
        if (e == NULL) {
            return refuse(c,
                "no present signer has signed the secret %s, and the store's word does not count. "
                "Give it "
                "with --secrets, or delete it with --secrets and --prune. Nothing is written",
                (const char *)key.data);
        }
        tree_add(&ret->secrets.values, *e);
    }
    for (size_t i = 0; i < supplied->n; i++) {
        if (signs_secret(c, supplied->entries[i].key)) {
            sealed_add(ret, &supplied->entries[i]);
        }
    }
    (void)tree_sort(&ret->secrets.values);
    return 0;
}

static int add_lists(struct changeset *c)
{
    struct signing *s = &c->signing;
    _cleanup_sealed_ struct sealed sealed = {.salt = s->sealed.salt};
    int r = seal_secrets(c, &sealed);

    if (r != 0) {
        return r;
    }
    for (size_t i = 0; i < c->site.n_groups; i++) {
        str_list_put(&s->store.groups, c->site.groups[i].name);
    }
    site_add_lists(&c->site, &sealed, strbuf_bytes(&c->marks), &c->derived);
    r = c->policy.reads_directory ? site_check_sizes(&c->site, &c->refusal) : 0;
    if (r != 0) {
        err_prefix(&c->refusal, "each group of a signed site has a copy of its values");
    }
    return r;
}

int signing_complete_site(struct changeset *c)
{
    int r = add_groups_of_secrets(c);

    derive(c);
    if (r == 0 && c->signing.is_on) {
        r = add_lists(c);
    }
    c->has_site = r == 0;
    return r;
}

/* ---- what the signer must read ---- */

/* Returns whether the signature would cover more than the usual diff shows, because the current
 * version is not trusted. The very first signature needs no further diff, unless a pinned host
 * refuses the site. */
static bool has_unverified_parts(const struct changeset *c)
{
    const struct signing *s = &c->signing;

    if (!c->policy.reads_directory) {
        return s->is_of_former_signer;
    }
    if (!s->is_on || s->trusts_last) {
        return false;
    }
    for (size_t i = 0; i < c->store->fleet.n && c->store->head->number != 0; i++) {
        if (pin_refuses(c->store->fleet.hosts[i]->head.pin)) {
            return true;
        }
    }
    return s->verified != NULL || s->pinned.keys.n > 0;
}

/* Chooses the secret prefixes whose values are masked in the signer's diff. A hostile store could
 * forge a value, and mark it as secret so that the signer cannot see it. So the store's prefixes
 * mask nothing for a person at the terminal. They count only in output that may reach a log. */
static void choose_marks(struct changeset *c, struct strbuf *ret)
{
    const struct site *site = c->signing.verified != NULL ? c->signing.verified : &c->site;

    strbuf_append_bytes(ret, strbuf_bytes(&site->marks));
    if (!asks_person(c)) {
        strbuf_append_char(ret, '\n');
        strbuf_append_bytes(ret, strbuf_bytes(&c->marks));
    }
}

static bool has_other_file(const struct site *site, const struct site *other)
{
    const struct tree *files = &site->files;

    for (const struct tree_entry *e = files->entries; e < files->entries + files->n; e++) {
        const char *path = (const char *)e->key.data;

        if (strchr(path, '/') == NULL || site_is_values_file(path) || site_is_own_file(path)) {
            continue;
        }
        if (!same_value(e, tree_find(&other->files, e->key))) {
            return true;
        }
    }
    return false;
}

static bool changes_more_than_signers(const struct changeset *c)
{
    for (size_t i = 0; i < c->n_values; i++) {
        const enum value_action action = c->values[i].action;

        if (action != VALUE_SECRET_ADOPTED && action != VALUE_ROSTER && action != VALUE_DERIVED) {
            return true;
        }
    }
    return has_other_file(&c->site, &c->store->last) || has_other_file(&c->store->last, &c->site);
}

void signing_review(struct changeset *c)
{
    struct signing *s = &c->signing;
    const bool is_first_signature = s->is_on && s->base == NULL && c->store->head->number != 0;
    _cleanup_strbuf_ struct strbuf marks = {0};

    s->is_irreversible = is_first_signature && changes_more_than_signers(c);
    s->shows_unverified = has_unverified_parts(c);
    if (s->shows_unverified) {
        choose_marks(c, &marks);
        s->unverified = site_difference_find(s->verified, &c->site, strbuf_bytes(&marks));
    }
}
