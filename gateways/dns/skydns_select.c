/* A name becomes a path with a slash after each label. The labels before its first wildcard give a
 * range of records, and the other labels filter this range. */
#include "skydns_select.h"

enum { TAKE_WORK = 16, TEXT_BYTES_PER_WORK = 16 };

struct pattern {
    uint8_t path[DNS_NAME_BYTES_MAX];
    size_t len, fixed_len;
};

static bool is_wildcard(struct bytes label)
{
    return bytes_is(label, "*") || bytes_is(label, "any");
}

static struct pattern pattern_of(const struct skydns_search *s, struct bytes name)
{
    struct bytes labels[DNS_LABELS_MAX];
    struct pattern p = {0};

    for (size_t n = dns_name_labels(name, labels); n > 0; n--) {
        struct bytes label = labels[n - 1];
        bool is_fixed = p.len + 1 < s->domain.len || (p.fixed_len == p.len && !is_wildcard(label));

        for (size_t i = 0; i < label.len; i++) { /* no intact record has a zero in its path */
            p.path[p.len++] = label.data[i] == '/' || label.data[i] == '.' ? 0 : label.data[i];
        }
        p.path[p.len++] = '/';
        p.fixed_len = is_fixed ? p.len : p.fixed_len;
    }
    return p;
}

static bool matches(const struct pattern *p, struct bytes path)
{
    struct bytes wanted = bytes_make(p->path + p->fixed_len, p->len - p->fixed_len);

    for (path = bytes_skip(path, p->fixed_len); wanted.len > 0;) {
        struct bytes label = bytes_cut(&wanted, '/'), part = bytes_cut(&path, '/');

        if (part.len == 0 || !(is_wildcard(label) || bytes_eq(label, part))) {
            return false;
        }
    }
    return true;
}

static const struct skydns_record *top_record(
    const struct skydns_search *s, const struct pattern *p)
{
    const struct skydns_record *r =
        skydns_records_get(s->all, bytes_make(p->path, p->fixed_len - 1));

    return r != NULL && !r->is_broken ? r : NULL;
}

static size_t first_below(const struct skydns_search *s, const struct pattern *p)
{
    return skydns_records_seek(s->all, bytes_make(p->path, p->fixed_len));
}

static bool is_below(const struct skydns_search *s, const struct pattern *p, size_t i)
{
    return i < s->all->n &&
        bytes_starts_with(s->all->at[i]->path, bytes_make(p->path, p->fixed_len));
}

const struct skydns_record *skydns_select_one(const struct skydns_search *s, struct bytes name)
{
    struct pattern p = pattern_of(s, name);

    return p.fixed_len == p.len ? top_record(s, &p) : NULL;
}

bool skydns_exists(const struct skydns_search *s, struct bytes name)
{
    struct pattern p = pattern_of(s, name);

    for (size_t i = first_below(s, &p); is_below(s, &p, i); i++) {
        if (!s->all->at[i]->is_broken) {
            return true;
        }
    }
    return p.fixed_len + 1 == s->domain.len || top_record(s, &p) != NULL;
}

/* If the records of the smallest depth name a single group, other groups are dropped. */
static void keep_group(struct skydns_selection *found)
{
    struct bytes group = {0};
    size_t depth = SIZE_MAX, n = 0;

    for (size_t i = 0; i < found->n; i++) {
        depth = MIN(depth, (size_t)found->at[i]->depth);
    }
    for (size_t i = 0; i < found->n; i++) {
        if (found->at[i]->depth == depth && found->at[i]->group.len > 0) {
            if (group.len > 0 && !bytes_eq(group, found->at[i]->group)) {
                return;
            }
            group = found->at[i]->group;
        }
    }
    for (size_t i = 0; i < found->n; i++) {
        if (group.len == 0 || found->at[i]->group.len == 0 ||
            bytes_eq(group, found->at[i]->group)) {
            found->at[n++] = found->at[i];
        }
    }
    found->n = n;
}

static void offer(struct skydns_search *s, const struct skydns_record *r, bool for_text,
    struct skydns_selection *found)
{
    if (r != NULL && !r->is_broken &&
        (r->address.len > 0 || r->alias.len > 0 || (for_text && r->text.len > 0))) {
        s->work += TAKE_WORK - 1 + (for_text ? r->text.len / TEXT_BYTES_PER_WORK : 0);
        LIST_ADD(found->at, found->n) = r;
    }
}

struct skydns_selection skydns_select(struct skydns_search *s, struct bytes name, bool for_text)
{
    struct pattern p = pattern_of(s, name);
    struct skydns_selection found = {0};

    if (p.fixed_len == p.len) {
        offer(s, top_record(s, &p), for_text, &found);
    }
    for (size_t i = first_below(s, &p); is_below(s, &p, i) && ++s->work <= SKYDNS_WORK_MAX; i++) {
        if (matches(&p, s->all->at[i]->path)) {
            offer(s, s->all->at[i], for_text, &found);
        }
    }
    if (s->work > SKYDNS_WORK_MAX) {
        found.n = 0;
    }
    keep_group(&found);
    return found;
}
