/* consul-template's functions that read keys. Its key "app/a" is the key /app/a. */
#include <errno.h>

#include "function.h"
#include "gotext.h"
#include "query.h"

enum {
    KEY_BYTES_MAX = 1024
}; /* a computed name becomes a watch, and a part of the host's status */
enum { KEY_WAITS, KEY_OR_DEFAULT, KEY_EXISTS };
enum { LIST_DEEP = 1, LIST_WAITS = 2 };

/* Puts the key into r->scratch. */
static bool name_key(struct render *r, struct bytes text)
{
    const struct query q = query_parse_name(text);

    if (q.name.len > KEY_BYTES_MAX || bytes_count_byte(q.name, 0) > 0) {
        return call_fail(r, "the name has more than %d bytes, or a zero byte", KEY_BYTES_MAX);
    }
    if (bytes_count_byte(q.name, '?') > 0) {
        return call_fail(r, "Decree has no namespaces and partitions; remove the part from ? on");
    }
    strbuf_append_char(&r->scratch, '/');
    strbuf_append_bytes(&r->scratch, q.name);
    return query_is_local(r, &q);
}

/* Reports the read of r->scratch. Returns false if its answer is not known yet. */
static bool ask(struct render *r, bool is_prefix)
{
    const struct template_env *env = r->env;

    if (env->knows != NULL && !env->knows(env->data, strbuf_bytes(&r->scratch), is_prefix)) {
        return false;
    }
    if (env->read != NULL) {
        env->read(env->data, strbuf_bytes(&r->scratch), is_prefix);
    }
    return true;
}

static bool wait_for(struct render *r, const char *what)
{
    const struct template_env *env = r->env;
    bool is_covered = env->may_read == NULL || env->may_read(env->data, strbuf_bytes(&r->scratch));

    render_note_missing_key(r, strbuf_bytes(&r->scratch));
    r->failure = is_covered ? -ENOKEY : -EINVAL;
    return call_fail(r, "%s %s %s",
        is_covered ? "waits for" : "the 'keys' of this file do not cover", what,
        strbuf_cstr(&r->scratch));
}

/* Variant: a KEY_ constant. */
static bool read_key(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes value = BYTES_LITERAL("");
    bool exists = false;

    if (!name_key(r, c->args[0].u.s)) {
        return false;
    }
    if (r->scratch.len > 1 && ask(r, false)) {
        exists = r->env->get(r->env->data, strbuf_bytes(&r->scratch), &value);
        if (!exists && c->variant == KEY_WAITS) {
            return wait_for(r, "the key");
        }
    }
    *ret = c->variant == KEY_EXISTS ? value_bool(exists) : value_string(value);
    if (c->variant == KEY_OR_DEFAULT && value.len == 0) {
        *ret = c->args[1];
    }
    return true;
}

struct listing {
    struct render *r;
    struct value_list *pairs;
    bool is_deep, ok;
};

static bool add_pair(struct listing *l, struct bytes path, struct bytes name, struct bytes value)
{
    const struct value_map_entry fields[] = {FIELD("Path", value_string(path)),
        FIELD("Key", value_string(name)), FIELD("Value", value_string(value))};
    struct value pair;

    return return_record(l->r, "a pair", fields, ARRAY_SIZE(fields), &pair) &&
        list_append(l->r, l->pairs, pair);
}

static bool visit(void *arg, struct bytes key, struct bytes value)
{
    struct listing *l = arg;
    struct bytes name;

    if (!bytes_starts_with(key, strbuf_bytes(&l->r->scratch))) {
        return false;
    }
    name = bytes_skip(key, l->r->scratch.len);
    while (bytes_starts_with(name, BYTES_LITERAL("/"))) {
        name = bytes_skip(name, 1);
    }
    l->ok = name.len > 0 && name.data[name.len - 1] != '/' &&
            (l->is_deep || bytes_count_byte(name, '/') == 0)
        ? add_pair(l, bytes_skip(key, 1), name, value)
        : render_steps_left(l->r, 1);
    return l->ok;
}

/* The prefix of a tree is plain text: "a" also finds ab/z, as b/z. Variant: LIST_ bits. */
static bool list_keys(struct render *r, const struct call *c, struct value *ret)
{
    struct listing l = {.r = r, .is_deep = (c->variant & LIST_DEEP) != 0, .ok = true};

    if (!name_key(r, c->args[0].u.s) || !return_list(r, VALUE_ANYS, 0, ret)) {
        return false;
    }
    if (!l.is_deep && r->scratch.data[r->scratch.len - 1] != '/') {
        strbuf_append_char(&r->scratch, '/');
    }
    if (c->args[0].u.s.len == 0 || !ask(r, true)) {
        return true;
    }
    l.pairs = ret->u.list;
    r->env->walk(r->env->data, strbuf_bytes(&r->scratch), visit, &l);
    return l.ok &&
        (l.pairs->len > 0 || (c->variant & LIST_WAITS) == 0 || wait_for(r, "a key below"));
}

const struct function functions_consul_keys[] = {
    {"key", "s", read_key, KEY_WAITS},
    {"keyExists", "s", read_key, KEY_EXISTS},
    {"keyOrDefault", "ss", read_key, KEY_OR_DEFAULT},
    {"key_or_default", "ss", read_key, KEY_OR_DEFAULT},
    {"ls", "s", list_keys, 0},
    {"safeLs", "s", list_keys, LIST_WAITS},
    {"tree", "s", list_keys, LIST_DEEP},
    {"safeTree", "s", list_keys, LIST_DEEP | LIST_WAITS},
    {0},
};
