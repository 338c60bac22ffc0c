/* A new version takes over parts of an earlier version: secrets, and services that have left the
 * directory. The store may have forged the earlier version, and the new signature would then make
 * the forgery valid. So these parts come only from the *base*, a version whose signature the
 * command has checked:
 *
 * - In an apply, the base is the newest version that the directory's signers have signed.
 * - In a rollback, it is the target. There is no directory with signers, so the new statement
 *   names the target's signing key in `from`, and the hosts check this key against their pins.
 * - A rollback with --only, or to version 0, checks each version that it reads. Present signers
 *   must have signed all of them.
 *
 * A former signer and a hostile store could forge a target together. So if a former signer has
 * signed the target, a person must read its whole difference from the newest version of a present
 * signer. `from` then names the key of this newer version. */

#include "quantity.h"
#include "site_pack.h"
#include "stages.h"

static void take_statements(struct changeset *c)
{
    struct signed_store *store = &c->signing.store;

    snapshot_for_each_group (g, c->store) {
        if (g->is_listed) {
            str_list_put(&store->groups, g->name);
        }
    }
    signed_store_take(store, &c->store->listed, &c->store->group_values, c->store->time_ms);
}

static bool is_site_of(struct changeset *c, const struct statement *s, const struct site *site)
{
    return s->purpose == STATEMENT_FOR_APPLY &&
        strcmp(s->site, site_statement_digest(&c->memory, site)) == 0;
}

static void name_signer(
    struct changeset *c, const struct version_record *v, const struct statement *s)
{
    notice_news(c, "Version %" PRId64 " was signed by %s at %s.\n", v->number,
        pairs_get(c->signing.trust.signers, s->key), text_time((uint64_t)s->serial).text);
}

/* Returns whether a running host waits for a new signature. */
static bool has_waiting_host(const struct changeset *c)
{
    for (size_t i = 0; i < c->store->fleet.n; i++) {
        const struct host_record *host = c->store->fleet.hosts[i];

        if (host->is_alive && pin_refuses(host->head.pin) && host->head.pin < PIN_OTHER_CLUSTER) {
            return true;
        }
    }
    return false;
}

static bool needs_renewal(const struct changeset *c)
{
    if (!c->signing.trusts_last || c->store->reach.has_gone_back || has_waiting_host(c)) {
        return true;
    }
    return !signed_store_is_whole(&c->signing.store, bytes_str(c->store->head->statement));
}

static struct sealed read_sealed(const struct changeset *c, const struct site *version)
{
    return sealed_read(version, new_salt(c, BYTES_LITERAL(SITE_SEALED_FILE)));
}

/* Returns the secrets of this version that the new version may keep. These include the site's own
 * values under a secret prefix, since they stay in the store when they leave the directory. Only
 * the secret prefixes of this version and of the new site count, since the store could forge its
 * own. */
static struct sealed secrets_of(const struct changeset *c, const struct site *version)
{
    struct sealed sealed = read_sealed(c, version);

    for (size_t i = 0; i < version->values.n; i++) {
        const struct tree_entry *e = &version->values.entries[i];
        const bool is_marked = secret_is_marked(strbuf_bytes(&version->marks), e->key) ||
            secret_is_marked(strbuf_bytes(&c->site.marks), e->key);
        const bool may_stay =
            is_marked && (c->options->keeps_secrets || site_find_given(&c->site, e->key) == NULL);

        if (may_stay && !site_is_default(e) && !site_is_unsigned_key(version, e->key)) {
            sealed_add(&sealed, e);
        }
    }
    (void)tree_sort(&sealed.secrets.values);
    return sealed;
}

/* ---- an apply ---- */

static bool has_sealed_secrets(const struct changeset *c, const struct site *version)
{
    const struct tree *wanted = &c->signing.sealed.secrets.values;
    _cleanup_sealed_ struct sealed found = secrets_of(c, version);

    for (size_t i = 0; i < wanted->n; i++) {
        const struct tree_entry *e = &wanted->entries[i];

        if (!same_value(e, tree_find(&found.secrets.values, e->key))) {
            return false;
        }
    }
    return true;
}

/* Finds the newest version signed by a present signer, checks its files against the statement,
 * and sets `verified`. Returns its record, or NULL. */
static const struct version_record *find_verified(struct changeset *c, struct statement *ret)
{
    struct signing *s = &c->signing;
    const struct version_record *record =
        signed_store_base(&s->store, s->trust, &c->store->versions, ret);
    const struct site *site = record == c->store->head ? &c->store->last : &s->older;

    if (record == NULL) {
        return NULL;
    }
    if (record != c->store->head && snapshot_load_site(c->store, record, &s->older, NULL) != 0) {
        return NULL;
    }
    if (!is_site_of(c, ret, site)) {
        return NULL;
    }
    s->verified = site;
    s->verified_number = record->number;
    return record;
}

static void find_base(struct changeset *c)
{
    struct signing *s = &c->signing;
    struct statement found;
    const struct version_record *record = find_verified(c, &found);

    if (record != NULL) {
        s->base = s->verified;
        name_signer(c, record, &found);
    }
    s->trusts_last = s->base == &c->store->last;
    if (!s->trusts_last && c->store->head->number != 0 && s->store.history.n > 0) {
        notice_news(c,
            "None of the signers whom you trust has signed version %" PRId64
            ", which is the current version.\n",
            c->store->head->number);
    }
    s->sealed = secrets_of(c, s->base != NULL ? s->base : &(struct site){0});
    s->has_stale_secrets = !s->trusts_last && c->store->head->statement[0] != '\0' &&
        !has_sealed_secrets(c, &c->store->last);
}

static int begin_unsigned(struct changeset *c)
{
    if (!c->store->is_signed) {
        return 0;
    }
    if (c->options->overwrites) {
        take_statements(c);
        return 0;
    }
    return refuse(c,
        "the site in this cluster is signed, and %s has no file " SITE_SIGNERS_FILE
        ". Run git pull first, copy that file into an export, or "
        "switch signing off with decree site unsign. If no host is pinned, add --overwrite. "
        "Nothing is written",
        c->options->directory);
}

static bool changes_signers(const struct signing *s, const struct pin *now)
{
    return !pairs_have_same_keys(now->signers, s->trust.signers) ||
        !pairs_have_same_keys(signed_store_claimed_signers(&s->store, s->trust), s->trust.signers);
}

static int begin_directory(struct changeset *c)
{
    struct signing *s = &c->signing;

    if (!site_is_signed(&c->site)) {
        return begin_unsigned(c);
    }
    take_statements(c);
    s->is_on = true;
    s->trust = trust_of_site(&c->site, c->cluster);
    s->trust.cluster = text_keep(&c->memory, s->trust.cluster);
    return 0;
}

static void trust_directory(struct changeset *c)
{
    struct signing *s = &c->signing;
    const struct pin now = signed_store_signers(&s->store, s->trust);

    find_base(c);
    s->pinned = now.signers;
    s->renews = changes_signers(s, &now) || needs_renewal(c);
}

/* ---- a rollback ---- */

static void add_source(
    struct changeset *c, const struct version_record *v, const struct statement *source)
{
    struct texts *from = &c->signing.from;

    for (size_t i = 0; i <= source->from.n; i++) {
        const char *key = i < source->from.n ? source->from.items[i] : source->key;

        if (!texts_have(*from, key)) {
            texts_add(&c->memory, from, key);
        }
    }
    name_signer(c, v, source);
}

static void add_last_as_source(struct changeset *c)
{
    const struct statement head = statement_read(&c->memory, bytes_str(c->store->head->statement));

    add_source(c, c->store->head, &head);
}

/* A rollback must not change the signers, so it keeps the present signers file in place of the
 * target's. In a signed site, it takes this file from the verified version, since the last version
 * may be forged. If no version is verified, the target's file stays. */
static void keep_signers_file(struct changeset *c)
{
    const struct signing *s = &c->signing;
    const struct site *source = s->is_on ? s->verified : &c->store->last;
    const struct tree_entry *present =
        source == NULL ? NULL : tree_find(&source->files, BYTES_LITERAL(SITE_SIGNERS_FILE));
    const struct tree_entry *earlier = tree_find(&c->site.files, BYTES_LITERAL(SITE_SIGNERS_FILE));

    if (source == NULL || same_value(present, earlier)) {
        return;
    }
    if (s->is_on && !s->is_of_former_signer) {
        add_last_as_source(c);
    }
    tree_add(&c->site.files,
        present != NULL
            ? *present
            : (struct tree_entry){.key = BYTES_LITERAL(SITE_SIGNERS_FILE), .is_deleted = true});
    (void)tree_sort(&c->site.files);
}

static int refuse_target(struct changeset *c)
{
    const int64_t number = c->back.target->number;

    return refuse(c,
        "the site is signed, and no present signer has signed version %" PRId64
        " for this cluster. Apply that "
        "version from git. Or run decree site export DIR %" PRId64
        ", read the files, add your file " SITE_SIGNERS_FILE ", and apply DIR",
        number, number);
}

static bool was_signer(const struct changeset *c, const char *key)
{
    return signed_store_former_name(&c->signing.store, key, INT64_MAX) != NULL;
}

static int take_former_version(struct changeset *c, const struct statement *target)
{
    const int64_t number = c->back.target->number;
    struct statement found;
    const struct version_record *record =
        was_signer(c, target->key) ? find_verified(c, &found) : NULL;

    if (record == NULL) {
        return refuse_target(c);
    }
    if (c->options->target == NULL || c->options->has_consent || !c->can_ask) {
        _cleanup_free_ char *command = rollback_command(c->options, number, NULL);

        return refuse(c,
            "the site is signed, and no present signer has signed version %" PRId64
            ", so a person must read it. Nothing is written.\n"
            "Run this at a terminal, without --yes: %s",
            number, command);
    }
    c->signing.is_of_former_signer = true;
    add_source(c, record, &found);
    notice_news(
        c, "Version %" PRId64 " comes from a former signer. The present signers stay.\n", number);
    return 0;
}

static int ask_for_cluster(struct changeset *c)
{
    return err_set(&c->refusal, -EINVAL,
        "this site is signed, and is for several clusters; choose with --to NAME");
}

static int check_target(struct changeset *c, const struct statement *target)
{
    const struct trust *t = &c->signing.trust;

    if (c->options->accepts_store) {
        return refuse(c,
            "the site is signed, so only a signer can release the hosts: apply the site, or go "
            "back to the backup's site with decree rollback %" PRId64,
            c->store->head->number);
    }
    if (!is_site_of(c, target, &c->site)) {
        return refuse_target(c);
    }
    if (t->cluster[0] == '\0') {
        return ask_for_cluster(c);
    }
    if (strcmp(t->cluster, c->store->cluster) != 0 || strcmp(t->cluster, target->cluster) != 0) {
        return refuse_target(c);
    }
    return trust_accepts(*t, target) ? 0 : take_former_version(c, target);
}

/* Adds these signers to the keys that may sign the rollback. The list may come from the store
 * unchecked, since the hosts check the signing key against their pins anyway. */
static void allow_keys(struct changeset *c, struct pairs signers)
{
    for (size_t i = 0; i < signers.keys.n; i++) {
        if (pairs_get(c->signing.usable, signers.keys.items[i]) == NULL) {
            pairs_add(
                &c->memory, &c->signing.usable, signers.keys.items[i], signers.values.items[i]);
        }
    }
}

static void take_target(struct changeset *c, const struct statement *target)
{
    const struct statement head = statement_read(&c->memory, bytes_str(c->store->head->statement));
    struct signing *s = &c->signing;

    s->base = &c->site;
    s->sealed = secrets_of(c, &c->site);
    s->trusts_last = trust_accepts(s->trust, &head) && is_site_of(c, &head, &c->store->last);
    s->renews = needs_renewal(c);
    if (!s->is_of_former_signer) {
        s->verified = s->trusts_last ? &c->store->last : NULL;
        add_source(c, c->back.target, target);
    }
    tree_deinit(&c->site.secrets.shapes);
    tree_add_all(&c->site.secrets.shapes, &s->sealed.secrets.shapes);
}

/* ---- a merge, and version 0 ---- */

/* Returns whether the command makes the site of this rollback itself, so that no stored version
 * has it. */
static bool is_derived(const struct changeset *c)
{
    return c->policy.merges || c->back.target->number == 0;
}

static int take_source(struct changeset *c, const struct version_record *v, const struct site *site)
{
    const struct statement s = statement_read(&c->memory, bytes_str(v->statement));
    const struct trust t = c->signing.trust;

    if (t.cluster[0] == '\0') {
        return ask_for_cluster(c);
    }
    if (strcmp(t.cluster, c->store->cluster) != 0 || !is_site_of(c, &s, site) ||
        !trust_accepts(t, &s)) {
        return refuse(c,
            "the site is signed, and this rollback would take parts of version %" PRId64
            ", which no present signer has signed. Nothing is written. Undo the change in the "
            "directory, and apply that",
            v->number);
    }
    add_source(c, v, &s);
    return 0;
}

static int take_sources(struct changeset *c)
{
    const struct way_back *back = &c->back;
    int r = take_source(c, c->store->head, &c->store->last);

    if (r != 0) {
        return r;
    }
    if (back->undone != c->store->head) {
        r = take_source(c, back->undone, &back->after);
        if (r != 0) {
            return r;
        }
    }
    return back->target->number != 0 ? take_source(c, back->target, &back->before) : 0;
}

/* The secrets of the three versions of a merge. */
struct sealed_history {
    struct sealed before, after, now;
};

static void sealed_history_deinit(struct sealed_history *h)
{
    sealed_deinit(&h->before);
    sealed_deinit(&h->after);
    sealed_deinit(&h->now);
}

/* The records of versions are not signed. So for signed secrets, only the signed digests can tell
 * which of them the undone version has changed. */
static int find_changed_secrets(struct changeset *c, const struct sealed_history *h)
{
    struct tree *all = &c->back.changed_secrets;

    tree_add_all(all, &h->before.secrets.values);
    tree_add_all(all, &h->after.secrets.values);
    for (struct tree_entry *e = all->entries; e < all->entries + all->n; e++) {
        const struct tree_entry *before = tree_find(&h->before.secrets.values, e->key);
        const struct tree_entry *after = tree_find(&h->after.secrets.values, e->key);
        const bool is_changed_again = !same_value(after, tree_find(&h->now.secrets.values, e->key));

        e->is_deleted = signs_secret(c, e->key) && same_value(before, after);
        if (!same_value(before, after) && is_changed_again && !c->options->keeps_secrets) {
            return way_back_refuse_secret(c, e->key);
        }
    }
    (void)tree_sort(all);
    return 0;
}

static int take_derived(struct changeset *c)
{
    const struct site *after = c->policy.merges ? &c->back.after : &c->store->last;
    _cleanup_(sealed_history_deinit) struct sealed_history h = {
        read_sealed(c, &c->back.before), read_sealed(c, after), read_sealed(c, &c->store->last)};
    struct signing *s = &c->signing;

    s->base = s->verified = &c->store->last;
    s->trusts_last = true;
    s->renews = needs_renewal(c);
    s->sealed.salt = h.now.salt;
    tree_undo(&h.before.secrets.values, &h.after.secrets.values, &h.now.secrets.values,
        &s->sealed.secrets.values);
    tree_undo(&h.before.secrets.shapes, &h.after.secrets.shapes, &h.now.secrets.shapes,
        &s->sealed.secrets.shapes);
    tree_deinit(&c->site.secrets.shapes);
    tree_add_all(&c->site.secrets.shapes, &s->sealed.secrets.shapes);
    return find_changed_secrets(c, &h);
}

/* ---- both ---- */

static struct statement statement_of_target(struct changeset *c)
{
    const struct version_record *v = is_derived(c) ? c->store->head : c->back.target;

    return statement_read(&c->memory, bytes_str(v->statement));
}

static bool has_been_signed(struct changeset *c)
{
    return statement_of_target(c).serial != 0 || c->store->is_signed;
}

static void begin_target(struct changeset *c)
{
    const struct statement target = statement_of_target(c);
    struct signing *s = &c->signing;
    struct pin now;

    take_statements(c);
    s->trust.cluster = text_keep(&c->memory, trust_of_site(&c->site, c->cluster).cluster);
    now = pin_follow(pin_offered(&target, &s->store.history), &s->store.history);
    if (now.state != PIN_SET) { /* signing was off in between */
        now = pin_offered(statements_newest(&s->store.written), &s->store.history);
    }
    s->is_on = c->store->is_signed || now.state == PIN_SET;
    s->trust.signers = now.signers;
    allow_keys(c, now.signers);
    allow_keys(c, signed_store_claimed_signers(&s->store, s->trust));
}

static int trust_target(struct changeset *c)
{
    const struct statement target = statement_of_target(c);
    int r = 0;

    if (c->signing.is_on) {
        r = is_derived(c) ? take_sources(c) : check_target(c, &target);
    }
    if (r == 0 && c->signing.is_on && is_derived(c)) {
        r = take_derived(c);
    } else if (r == 0 && c->signing.is_on) {
        take_target(c, &target);
    }
    keep_signers_file(c);
    site_drop_lists(&c->site);
    return r;
}

/* ---- the stages ---- */

int trust_begin(struct changeset *c)
{
    if (c->policy.reads_directory) {
        return begin_directory(c);
    }
    if (has_been_signed(c)) {
        begin_target(c);
    }
    return 0;
}

void trust_need(struct changeset *c)
{
    struct signing *s = &c->signing;
    struct statement unused;
    const struct version_record *newest =
        s->is_on ? signed_store_base(&s->store, s->trust, &c->store->versions, &unused) : NULL;

    if (newest != NULL && newest != c->store->head) {
        need_version(&c->needs, c->store, newest, VERSION_FILES);
    }
}

int trust_find_base(struct changeset *c)
{
    if (!c->policy.reads_directory) {
        return has_been_signed(c) ? trust_target(c) : 0;
    }
    if (c->signing.is_on) {
        trust_directory(c);
    }
    return 0;
}

bool changeset_trusts_version(const struct changeset *c, const struct version_record *v)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct statement s = statement_read(&memory, bytes_str(v->statement));

    return !c->signing.is_on || (s.serial != 0 && trust_accepts(c->signing.trust, &s));
}

bool trust_accepts_restored(const struct changeset *c, struct bytes key, struct bytes value)
{
    const struct tree_entry *sealed = tree_find(&c->signing.sealed.secrets.values, key);

    if (!signs_secret(c, key)) {
        return true;
    }
    return sealed != NULL && value_list_has_secret(sealed->value, value_list_prehash(key, value));
}

void trust_current_secrets(struct changeset *c)
{
    const struct tree *kept = &c->back.present_secrets;
    struct signing *s = &c->signing;
    _cleanup_sealed_ struct sealed current = {0};

    if (!s->trusts_last || (kept->n == 0 && !c->options->keeps_secrets)) {
        return;
    }
    if (!is_derived(c)) {
        add_last_as_source(c);
    }
    current = secrets_of(c, &c->store->last);
    if (c->options->keeps_secrets) {
        shaped_deinit(&s->sealed.secrets);
        tree_add_all(&s->sealed.secrets.values, &current.secrets.values);
        tree_add_all(&s->sealed.secrets.shapes, &current.secrets.shapes);
    }
    for (size_t i = 0; i < kept->n; i++) {
        const struct bytes key = kept->entries[i].key;
        const struct tree_entry *e = tree_find(&current.secrets.values, key);

        tree_add(&s->sealed.secrets.values,
            e != NULL ? *e : (struct tree_entry){.key = key, .is_deleted = true});
    }
    (void)tree_sort(&s->sealed.secrets.values);
}
