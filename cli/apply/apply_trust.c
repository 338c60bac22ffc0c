/* A new version takes over parts of an earlier version: secrets, and services that have left the
 * directory. The store may have forged that version, and the signature would then make the forgery
 * valid. So these parts come only from the *base*, whose signature the command has checked:
 *
 *     an apply   the newest version that the directory's signers have signed
 *     a revert   its target. Without a directory, the hosts must judge its key, which is in `from`
 *
 * A former signer and the store can forge a target together. So a person reads its whole difference
 * from the newest version of a present signer, and the hosts judge the key of that version.
 */
#include <errno.h>
#include <inttypes.h>

#include "apply.h"
#include "site_pack.h"
#include "table.h"

static int read_statements(struct apply *a)
{
    struct signed_store *store = &a->signing.store;

    v3_for_each (name, a->groups) {
        str_list_put(&store->groups, json_string_value(name));
    }
    return signed_store_read(store, a->cli->rpc, NULL, &a->error);
}

static bool is_site_of(struct apply *a, const struct statement *s, const struct site *site)
{
    return s->purpose == STATEMENT_FOR_APPLY &&
        strcmp(s->site, site_statement_digest(&a->memory, site)) == 0;
}

static void name_signer(struct apply *a, const struct version_record *v, const struct statement *s)
{
    apply_say(a, "Version %" PRId64 " was signed by %s at %s.\n", v->number,
        pairs_get(a->signing.trust.signers, s->key), text_time((uint64_t)s->serial).text);
}

/* Whether a running host waits for a new signature. */
static bool has_waiting_host(const struct apply *a)
{
    for (size_t i = 0; i < a->fleet.n; i++) {
        const struct host_record *host = a->fleet.hosts[i];

        if (host->is_alive && pin_refuses(host->head.pin) && host->head.pin < PIN_OTHER_CLUSTER) {
            return true;
        }
    }
    return false;
}

static bool needs_renewal(const struct apply *a)
{
    if (!a->signing.trusts_last || apply_store_went_back(a) || has_waiting_host(a)) {
        return true;
    }
    return !signed_store_is_whole(&a->signing.store, bytes_str(a->head->statement));
}

/* The secrets that the new version may keep. A marked value of the site stays too when it leaves,
 * but the marks in the store do not count. */
static struct sealed secrets_of(const struct apply *a, const struct site *version)
{
    struct sealed sealed = sealed_read(version);

    for (size_t i = 0; i < version->values.n; i++) {
        const struct tree_entry *e = &version->values.entries[i];
        const bool is_marked = secret_is_marked(strbuf_bytes(&version->marks), e->key) ||
            secret_is_marked(strbuf_bytes(&a->site.marks), e->key);
        const bool may_stay =
            is_marked && (a->options.keeps_secrets || site_find_given(&a->site, e->key) == NULL);

        if (may_stay && !site_is_default(e) && !site_is_unsigned_key(version, e->key)) {
            sealed_add(&sealed, e);
        }
    }
    (void)tree_sort(&sealed.secrets.values);
    return sealed;
}

/* ---- an apply ---- */

static bool has_sealed_secrets(const struct apply *a, const struct site *version)
{
    const struct tree *wanted = &a->signing.sealed.secrets.values;
    _cleanup_sealed_ struct sealed found = secrets_of(a, version);

    for (size_t i = 0; i < wanted->n; i++) {
        const struct tree_entry *e = &wanted->entries[i];

        if (!same_value(e, tree_find(&found.secrets.values, e->key))) {
            return false;
        }
    }
    return true;
}

/* Fills `verified`. Returns its record, or NULL. */
static const struct version_record *find_verified(struct apply *a, struct statement *ret)
{
    struct apply_signing *s = &a->signing;
    const struct version_record *record = signed_store_base(&s->store, s->trust, &a->versions, ret);
    const struct site *site = record == a->head ? &a->last : &s->older;

    if (record == NULL) {
        return NULL;
    }
    if (record != a->head && versions_load(a->cli->rpc, record, &a->last, &s->older, NULL) != 0) {
        return NULL;
    }
    if (!is_site_of(a, ret, site)) {
        return NULL;
    }
    s->verified = site;
    s->verified_number = record->number;
    return record;
}

static void find_base(struct apply *a)
{
    struct apply_signing *s = &a->signing;
    struct statement found;
    const struct version_record *record = find_verified(a, &found);

    if (record != NULL) {
        s->base = s->verified;
        name_signer(a, record, &found);
    }
    s->trusts_last = s->base == &a->last;
    if (!s->trusts_last && a->head->number != 0 && s->store.history.n > 0) {
        apply_say(a,
            "None of the signers whom you trust has signed version %" PRId64
            ", which is the current version.\n",
            a->head->number);
    }
    s->sealed = secrets_of(a, s->base != NULL ? s->base : &(struct site){0});
    s->has_stale_secrets =
        !s->trusts_last && a->head->statement[0] != '\0' && !has_sealed_secrets(a, &a->last);
}

static int begin_unsigned(struct apply *a)
{
    if (!a->reach.is_signed) {
        return 0;
    }
    if (a->options.overwrites) {
        return read_statements(a);
    }
    return err_set(&a->error, CMD_SAID_NO,
        "the site in this cluster is signed, and %s has no file " SITE_SIGNERS_FILE
        ". Run git pull first, copy that file into an export, or "
        "switch signing off with decree site unsign. If no host is pinned, add --overwrite. "
        "Nothing is written",
        a->options.directory);
}

static bool changes_signers(const struct apply_signing *s, const struct pin *now)
{
    return !pairs_have_same_keys(now->signers, s->trust.signers) ||
        !pairs_have_same_keys(signed_store_claimed_signers(&s->store, s->trust), s->trust.signers);
}

int apply_trust_directory(struct apply *a)
{
    struct apply_signing *s = &a->signing;
    struct pin now;
    int r;

    if (!site_is_signed(&a->site)) {
        return begin_unsigned(a);
    }
    r = read_statements(a);
    if (r != 0) {
        return r;
    }
    s->is_on = true;
    s->trust = trust_of_site(&a->site, a->cli->cluster);
    s->trust.cluster = text_keep(&a->memory, s->trust.cluster);
    find_base(a);
    now = signed_store_signers(&s->store, s->trust);
    s->renews = changes_signers(s, &now) || needs_renewal(a);
    return apply_check_signers(a, &now);
}

/* ---- a revert ---- */

static void add_source(
    struct apply *a, const struct version_record *v, const struct statement *source)
{
    struct texts *from = &a->signing.from;

    for (size_t i = 0; i <= source->from.n; i++) {
        const char *key = i < source->from.n ? source->from.items[i] : source->key;

        if (!texts_have(*from, key)) {
            texts_add(&a->memory, from, key);
        }
    }
    name_signer(a, v, source);
}

static void add_last_as_source(struct apply *a)
{
    const struct statement head = statement_read(&a->memory, bytes_str(a->head->statement));

    add_source(a, a->head, &head);
}

/* A revert changes no signer, so its diff must not show the earlier keys.
 * But the file of a forged version must not get a signature. */
static void keep_signers_file(struct apply *a)
{
    const struct apply_signing *s = &a->signing;
    const struct site *source = s->is_on ? s->verified : &a->last;
    const struct tree_entry *present =
        source == NULL ? NULL : tree_find(&source->files, BYTES_LITERAL(SITE_SIGNERS_FILE));
    const struct tree_entry *earlier = tree_find(&a->site.files, BYTES_LITERAL(SITE_SIGNERS_FILE));

    if (source == NULL || same_value(present, earlier)) {
        return;
    }
    if (s->is_on && !s->is_of_former_signer) {
        add_last_as_source(a);
    }
    tree_add(&a->site.files,
        present != NULL
            ? *present
            : (struct tree_entry){.key = BYTES_LITERAL(SITE_SIGNERS_FILE), .is_deleted = true});
    (void)tree_sort(&a->site.files);
}

static int refuse_target(struct apply *a)
{
    const int64_t number = a->revert.target->number;

    return err_set(&a->error, CMD_SAID_NO,
        "the site is signed, and no present signer has signed version %" PRId64
        " for this cluster. Apply that "
        "version from git. Or run decree site export DIR %" PRId64
        ", read the files, add your file " SITE_SIGNERS_FILE ", and apply DIR",
        number, number);
}

static bool was_signer(const struct apply *a, const char *key)
{
    return signed_store_former_name(&a->signing.store, key, INT64_MAX) != NULL;
}

static int take_former_version(struct apply *a, const struct statement *target)
{
    const int64_t number = a->revert.target->number;
    struct statement found;
    const struct version_record *record =
        was_signer(a, target->key) ? find_verified(a, &found) : NULL;

    if (record == NULL) {
        return refuse_target(a);
    }
    if (a->options.target == NULL || a->options.has_consent || !apply_can_ask(a)) {
        _cleanup_free_ char *command = rollback_command(a, number, NULL);

        return err_set(&a->error, CMD_SAID_NO,
            "the site is signed, and no present signer has signed version %" PRId64
            ", so a person must read it. Nothing is written.\n"
            "Run this at a terminal, without --yes: %s",
            number, command);
    }
    a->signing.is_of_former_signer = true;
    add_source(a, record, &found);
    apply_say(
        a, "Version %" PRId64 " comes from a former signer. The present signers stay.\n", number);
    return 0;
}

static int check_target(struct apply *a, const struct statement *target)
{
    const struct trust *t = &a->signing.trust;

    if (a->options.accepts_store) {
        return err_set(&a->error, CMD_SAID_NO,
            "the site is signed, so only a signer can release the hosts: apply the site, or go "
            "back to the backup's site with decree rollback %" PRId64,
            a->head->number);
    }
    if (!is_site_of(a, target, &a->site)) {
        return refuse_target(a);
    }
    if (t->cluster[0] == '\0') {
        return err_set(&a->error, -EINVAL,
            "this site is signed, and is for several clusters; choose with --to NAME");
    }
    if (strcmp(t->cluster, a->cluster.text) != 0 || strcmp(t->cluster, target->cluster) != 0) {
        return refuse_target(a);
    }
    return trust_accepts(*t, target) ? 0 : take_former_version(a, target);
}

/* The hosts judge the key of a revert, so the store's word is enough to try a key. */
static void allow_keys(struct apply *a, struct pairs signers)
{
    for (size_t i = 0; i < signers.keys.n; i++) {
        if (pairs_get(a->signing.usable, signers.keys.items[i]) == NULL) {
            pairs_add(
                &a->memory, &a->signing.usable, signers.keys.items[i], signers.values.items[i]);
        }
    }
}

static void take_target(struct apply *a, const struct statement *target)
{
    const struct statement head = statement_read(&a->memory, bytes_str(a->head->statement));
    struct apply_signing *s = &a->signing;

    s->base = &a->site;
    s->sealed = secrets_of(a, &a->site);
    s->trusts_last = trust_accepts(s->trust, &head) && is_site_of(a, &head, &a->last);
    s->renews = needs_renewal(a);
    if (!s->is_of_former_signer) {
        s->verified = s->trusts_last ? &a->last : NULL;
        add_source(a, a->revert.target, target);
    }
    tree_deinit(&a->site.secrets.shapes);
    tree_add_all(&a->site.secrets.shapes, &s->sealed.secrets.shapes);
}

int apply_trust_target(struct apply *a)
{
    const struct statement target =
        statement_read(&a->memory, bytes_str(a->revert.target->statement));
    struct apply_signing *s = &a->signing;
    struct pin now;
    int r;

    if (target.serial == 0 && !a->reach.is_signed) {
        return 0;
    }
    r = read_statements(a);
    s->trust.cluster = text_keep(&a->memory, trust_of_site(&a->site, a->cli->cluster).cluster);
    now = pin_follow(pin_offered(&target, &s->store.history), &s->store.history);
    if (now.state != PIN_SET) { /* signing was off in between */
        now = pin_offered(statements_newest(&s->store.written), &s->store.history);
    }
    s->is_on = a->reach.is_signed || now.state == PIN_SET;
    s->trust.signers = now.signers;
    allow_keys(a, now.signers);
    allow_keys(a, signed_store_claimed_signers(&s->store, s->trust));
    r = r == 0 && s->is_on ? check_target(a, &target) : r;
    if (r == 0 && s->is_on) {
        take_target(a, &target);
    }
    keep_signers_file(a);
    site_drop_lists(&a->site);
    return r;
}

bool apply_trusts_version(struct apply *a, const struct version_record *v)
{
    const struct statement s = statement_read(&a->memory, bytes_str(v->statement));

    return !a->signing.is_on || (s.serial != 0 && trust_accepts(a->signing.trust, &s));
}

bool apply_trusts_restored(const struct apply *a, struct bytes key, struct bytes value)
{
    const struct tree_entry *sealed = tree_find(&a->signing.sealed.secrets.values, key);

    if (!apply_signs_secret(a, key)) {
        return true;
    }
    return sealed != NULL && value_list_has_secret(sealed->value, value_list_prehash(key, value));
}

void apply_trust_current_secrets(struct apply *a)
{
    const struct tree *lost = &a->revert.lost_secrets;
    struct apply_signing *s = &a->signing;
    _cleanup_sealed_ struct sealed current = {0};

    if (!s->trusts_last || (lost->n == 0 && !a->options.keeps_secrets)) {
        return;
    }
    add_last_as_source(a);
    current = secrets_of(a, &a->last);
    if (a->options.keeps_secrets) {
        shaped_deinit(&s->sealed.secrets);
        tree_add_all(&s->sealed.secrets.values, &current.secrets.values);
        tree_add_all(&s->sealed.secrets.shapes, &current.secrets.shapes);
    }
    for (size_t i = 0; i < lost->n; i++) {
        const struct bytes key = lost->entries[i].key;
        const struct tree_entry *e = tree_find(&current.secrets.values, key);

        tree_add(&s->sealed.secrets.values,
            e != NULL ? *e : (struct tree_entry){.key = key, .is_deleted = true});
    }
    (void)tree_sort(&s->sealed.secrets.values);
}
