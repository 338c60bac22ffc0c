/* A rollback must restore values that are not in the files of its target: secrets, and puts. So a
 * version keeps an entry for each secret and each put that it replaces. It also keeps an entry for
 * each put that overrides a plain value of the site and stays in place. The command encrypts these
 * entries.
 *
 * An entry consists of a base, a line break, a letter, and the value. The base identifies the value
 * that the previous version had for the key, so a rollback can tell whether the entry belongs to
 * its target. The base is STANDS if the version leaves the put in place.
 *
 * The letter says whether the key had a value (HAS_VALUE), did not exist (IS_ABSENT), or had a
 * value that is lost (IS_GONE). HAS_DELETED is like HAS_VALUE, and also says that a rollback has
 * deleted the key although its site has a value for it. An absent key has no revision, so nothing
 * else would show which version has deleted it. */
#include "secret_record.h"

#define STANDS "stands"
#define FIRST_RELEASE_WITH_STANDING_PUTS "0.8.0"

enum { HAS_VALUE = 'v', IS_ABSENT = 'a', IS_GONE = 'g', HAS_DELETED = 'd' };

/* Returns the base of an entry: the revision of a secret, or the digest of a plain value. Either
 * argument may be NULL. The caller frees the result. */
static char *base_of(const struct tree_entry *secret, const struct tree_entry *value)
{
    if (secret != NULL) {
        return xasprintf("revision %" PRId64, secret->revision);
    }
    return xstrdup(value != NULL ? site_digest(value->value).text : "");
}

/* ---- keeping ---- */

static bool lacks_put(const struct service_line *s, struct bytes key, const struct tree_entry *now)
{
    const enum host_state state = service_state_coarse(s->state);

    if ((state != HOST_REFUSED && state != HOST_HELD) || service_state_has(s->state, TRAIT_WORKS)) {
        return false;
    }
    if (now != NULL && s->rendered_revision >= now->revision) {
        return false;
    }
    for (size_t i = 0; i < s->keys.n; i++) {
        if (site_scope_covers(s->keys.items[i], key)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the hosts have used this put, so that a rollback should restore it. This is
 * false if a host has refused it, if it has a lease, or if the site signs the key. `now` is NULL
 * if somebody has deleted the key. */
static bool has_run(const struct snapshot *store, struct bytes key, const struct tree_entry *now)
{
    if ((now != NULL && now->is_leased) ||
        (store->is_signed && site_signs_key(&store->last, key))) {
        return false;
    }
    for (size_t i = 0; i < store->fleet.n; i++) {
        const struct host_record *host = store->fleet.hosts[i];

        if (!host->is_alive || host_record_is_ok(host)) {
            continue;
        }
        host_record_for_each (s, host) {
            if (lacks_put(s, key, now)) {
                return false;
            }
        }
    }
    return true;
}

static bool is_as_recorded(const struct tree_entry *recorded, const struct tree_entry *now)
{
    return recorded != NULL && now != NULL && now->revision == recorded->revision;
}

void replaced_need(struct changeset *c, struct bytes key)
{
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, key), *now;

    if (recorded == NULL || tree_find(&c->store->keys.read, key) == NULL) {
        return;
    }
    now = snapshot_value(c->store, key);
    if (!is_as_recorded(recorded, now) && !has_run(c->store, key, now)) {
        need_past_value(&c->needs, c->store, key, recorded->revision);
    }
}

static void add_entry(
    struct changeset *c, struct bytes key, const char *base, char letter, struct bytes value)
{
    _cleanup_strbuf_ struct strbuf entry = {0};

    strbuf_printf(&entry, "%s\n%c", base, letter);
    strbuf_append_bytes(&entry, value);
    tree_add(&c->replaced, (struct tree_entry){.key = key, .value = strbuf_bytes(&entry)});
}

static char letter_of(struct past_value past)
{
    static const char letters[] = {
        [PAST_FOUND] = HAS_VALUE, [PAST_ABSENT] = IS_ABSENT, [PAST_GONE] = IS_GONE};

    decree_assert(past.state != PAST_UNREAD);
    return letters[past.state];
}

static void keep_as(struct changeset *c, struct bytes key, char letter, struct bytes value)
{
    const struct site *last = &c->store->last;
    _cleanup_free_ char *base =
        base_of(tree_find(&last->secrets.values, key), tree_find(&last->values, key));

    add_entry(c, key, base, letter, value);
}

static void keep(struct changeset *c, struct bytes key, struct past_value past)
{
    keep_as(c, key, letter_of(past), past.value);
}

static struct past_value past_of(const struct tree_entry *e)
{
    return e != NULL ? (struct past_value){PAST_FOUND, e->value}
                     : (struct past_value){.state = PAST_ABSENT};
}

/* Keeps the replaced secret. If the secret is a put and the hosts have not used it, it keeps the
 * last version's value instead. It adds an entry even if this value is unknown. Without an entry, a
 * rollback would take the unused put from the store's history. */
static void note_secret(struct changeset *c, struct key_change k, const struct tree_entry *recorded)
{
    const bool is_own =
        recorded != NULL && k.before != NULL && secret_record_matches(c, recorded, k.before);

    if (is_own || has_run(c->store, k.key, k.before)) {
        keep(c, k.key, past_of(k.before));
    } else if (recorded == NULL) {
        keep(c, k.key, past_of(tree_find(&c->store->last.values, k.key)));
    } else {
        keep(c, k.key, snapshot_past_value(c->store, k.key, recorded->revision));
    }
}

static void note_plain(struct changeset *c, struct key_change k, bool is_written)
{
    const struct tree_entry *last = tree_find(&c->store->last.values, k.key);
    const struct tree_entry *wanted = tree_find(&c->site.values, k.key);
    const bool has_put = !same_value(k.before, last) && has_run(c->store, k.key, k.before);
    const bool is_changed = is_written || !same_value(last, wanted);
    /* A rollback may restore a put or a deletion, so the written value may differ from its site. */
    const bool is_hidden = is_written && !same_value(k.after, wanted);
    const struct past_value past = past_of(has_put ? k.before : last);

    if (is_hidden && k.after == NULL && past.state == PAST_FOUND) {
        keep_as(c, k.key, HAS_DELETED, past.value);
    } else if (is_hidden || (has_put && is_changed)) {
        keep(c, k.key, past);
    } else if (has_put && last != NULL && !secret_is_marked(c->store->marks, k.key)) {
        add_entry(c, k.key, STANDS, letter_of(past), past.value);
    }
}

void replaced_note(struct changeset *c, const struct states *s, bool is_written)
{
    const struct key_change k = s->k;
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, k.key);
    const bool is_supplied = tree_find(&c->secrets.supplied.values, k.key) != NULL;
    const bool is_adopted = same_value(k.before, k.after) && !is_as_recorded(recorded, k.before);

    if (recorded == NULL && !is_supplied) {
        note_plain(c, k, is_written);
    } else if (is_written || is_adopted) {
        note_secret(c, k, recorded);
    }
}

/* ---- finding ---- */

static bool has_base(const struct tree_entry *e, const char *base)
{
    struct bytes entry = e->value;

    return bytes_is(bytes_cut(&entry, '\n'), base) && entry.len > 0;
}

static struct past_value value_of(const struct tree_entry *e)
{
    struct bytes entry = e->value;

    (void)bytes_cut(&entry, '\n');
    if (entry.data[0] == HAS_VALUE || entry.data[0] == HAS_DELETED) {
        return (struct past_value){PAST_FOUND, bytes_make(entry.data + 1, entry.len - 1)};
    }
    return (struct past_value){.state = entry.data[0] == IS_ABSENT ? PAST_ABSENT : PAST_GONE};
}

static const struct tree_entry *entry_of(
    const struct changeset *c, const struct version_record *v, struct bytes key)
{
    return tree_find(&snapshot_version(c->store, v)->replaced, key);
}

const struct version_record *replaced_first_writer(const struct changeset *c, struct bytes key)
{
    const struct version_record *oldest = NULL;

    for_each_undone(v, c)
    {
        const struct tree_entry *e = entry_of(c, v, key);

        oldest = e != NULL && !has_base(e, STANDS) ? v : oldest;
    }
    return oldest;
}

bool replaced_is_deleted(const struct changeset *c, struct bytes key)
{
    for_each_undone(v, c)
    {
        const struct tree_entry *e = entry_of(c, v, key);
        struct bytes entry = e != NULL ? e->value : (struct bytes){0};

        if (e != NULL && !bytes_is(bytes_cut(&entry, '\n'), STANDS)) {
            return entry.len > 0 && entry.data[0] == HAS_DELETED;
        }
    }
    return false;
}

/* Returns whether the key was a secret at the time of the target. The store does not record when
 * a prefix was marked, so a mark counts as old unless the site has added it since the target. */
static bool was_secret(const struct changeset *c, struct bytes key)
{
    const struct strbuf *then = &way_back_target(c)->marks, *now = &c->store->last.marks;
    const bool is_new = secret_is_marked(bytes_make(now->data, now->len), key) &&
        !secret_is_marked(bytes_make(then->data, then->len), key);

    return is_secret(c, key) && !is_new;
}

const struct version_record *replaced_source(const struct changeset *c, struct bytes key)
{
    const struct version_record *next =
        versions_get(&c->store->versions, c->back.target->number + 1);
    const bool is_plain =
        tree_find(&way_back_target(c)->values, key) != NULL && !was_secret(c, key);
    const bool has_all_puts =
        next != NULL && strverscmp(next->release, FIRST_RELEASE_WITH_STANDING_PUTS) >= 0;

    if (next != NULL && entry_of(c, next, key) != NULL) {
        return next;
    }
    return is_plain && has_all_puts ? NULL : replaced_first_writer(c, key);
}

struct past_value replaced_find(const struct changeset *c, struct bytes key)
{
    const struct version_record *source = replaced_source(c, key);
    const struct tree_entry *e = source != NULL ? entry_of(c, source, key) : NULL;
    _cleanup_free_ char *base =
        base_of(tree_find(&c->back.secrets, key), tree_find(&way_back_target(c)->values, key));

    if (e != NULL && (has_base(e, base) || has_base(e, STANDS))) {
        return value_of(e);
    }
    return (struct past_value){.state = PAST_UNREAD};
}
