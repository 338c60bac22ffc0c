/* A version keeps each replaced value, unless the files of the version before have it: all
 * secrets, and the puts standing in place of the site's values. The command seals them.
 *
 * An entry names its *base*, the site's own value at that time. A rollback takes the oldest entry
 * of the undone versions whose base is the target's value. So a put returns only together with the
 * value that it has overridden. An entry is the base, a line break, a letter, and the value. */
#include "secret_record.h"

enum { HAS_VALUE = 'v', IS_ABSENT = 'a', IS_GONE = 'g' };

/* Each entry may be NULL. The caller's. */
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

/* now NULL: somebody has deleted the key. */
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

static void keep(struct changeset *c, struct bytes key, struct past_value past)
{
    static const char letters[] = {
        [PAST_FOUND] = HAS_VALUE, [PAST_ABSENT] = IS_ABSENT, [PAST_GONE] = IS_GONE};
    const struct site *last = &c->store->last;
    _cleanup_free_ char *base =
        base_of(tree_find(&last->secrets.values, key), tree_find(&last->values, key));
    _cleanup_strbuf_ struct strbuf entry = {0};

    decree_assert(past.state != PAST_UNREAD);
    strbuf_printf(&entry, "%s\n%c", base, letters[past.state]);
    strbuf_append_bytes(&entry, past.value);
    tree_add(&c->replaced, (struct tree_entry){.key = key, .value = strbuf_bytes(&entry)});
}

static struct past_value past_of(const struct tree_entry *e)
{
    return e != NULL ? (struct past_value){PAST_FOUND, e->value}
                     : (struct past_value){.state = PAST_ABSENT};
}

/* An entry without a value keeps a rollback from taking an unwanted put out of the history.
 */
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

void replaced_note(struct changeset *c, const struct states *s, bool is_written)
{
    const struct key_change k = s->k;
    const struct tree_entry *recorded = tree_find(&c->store->last.secrets.values, k.key);
    const struct tree_entry *last = tree_find(&c->store->last.values, k.key);
    const bool is_supplied = tree_find(&c->secrets.supplied.values, k.key) != NULL;

    if (recorded != NULL || is_supplied) {
        if (is_written || (same_value(k.before, k.after) && !is_as_recorded(recorded, k.before))) {
            note_secret(c, k, recorded);
        }
        return;
    }
    if (same_value(k.before, last) || !has_run(c->store, k.key, k.before)) {
        return;
    }
    if (is_written || !same_value(last, tree_find(&c->site.values, k.key))) {
        keep(c, k.key, past_of(k.before));
    }
}

/* ---- finding ---- */

static struct past_value parse(struct bytes entry, const char *base)
{
    if (!bytes_is(bytes_cut(&entry, '\n'), base) || entry.len == 0) {
        return (struct past_value){.state = PAST_UNREAD};
    }
    if (entry.data[0] == HAS_VALUE) {
        return (struct past_value){PAST_FOUND, bytes_make(entry.data + 1, entry.len - 1)};
    }
    return (struct past_value){.state = entry.data[0] == IS_ABSENT ? PAST_ABSENT : PAST_GONE};
}

struct past_value replaced_find(const struct changeset *c, struct bytes key)
{
    const struct site *target = c->policy.merges ? &c->back.before : &c->site;
    _cleanup_free_ char *base =
        base_of(tree_find(&c->back.secrets, key), tree_find(&target->values, key));
    struct past_value oldest = {.state = PAST_UNREAD};

    for_each_undone(v, c)
    {
        const struct tree_entry *e = tree_find(&snapshot_version(c->store, v)->replaced, key);
        const struct past_value past = parse(e != NULL ? e->value : (struct bytes){0}, base);

        oldest = past.state != PAST_UNREAD ? past : oldest;
    }
    return oldest;
}
