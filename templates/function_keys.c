/* confd's functions that read keys. Each read is reported to the environment first, so that only
 * a change of these keys renders the file again. A walk begins at the first key that can match
 * and stops behind the last. */
#include "function.h"
#include "gopath.h"
#include "gotext.h"

static void report(struct render *r, struct bytes key, bool is_prefix)
{
    decree_assert(key.data != NULL || key.len == 0);
    if (r->env->read != NULL) {
        r->env->read(r->env->data, key, is_prefix);
    }
}

static bool lookup(struct render *r, struct bytes key, struct bytes *ret)
{
    decree_assert(r->env->get != NULL);
    report(r, key, false);
    observe_key(r, key);
    return r->env->get(r->env->data, key, ret);
}

/* Whether the source has the key as a string in double quotes. */
static bool is_spelled_out(const struct template *t, struct bytes key)
{
    _cleanup_strbuf_ struct strbuf literal = {0};

    text_quote(&literal, key);
    decree_assert(literal.len >= key.len + 2);
    return bytes_find(t->source, strbuf_bytes(&literal), 0) < t->source.len;
}

void render_note_missing_key(const struct render *r, struct bytes key)
{
    if (r->env->on_missing_key != NULL) {
        r->env->on_missing_key(r->env->data, key);
    }
}

bool return_missing_key(struct render *r, struct bytes key, struct value *ret)
{
    enum { SHOWN_BYTES_MAX = 1024 };
    const struct template_env *env = r->env;
    struct bytes shown = !env->hides_built_keys || is_spelled_out(r->t, key)
        ? key
        : BYTES_LITERAL("decreed-agent --render on the host shows its name");

    decree_assert(key.data != NULL || key.len == 0);
    *ret = value_string(BYTES_LITERAL(""));
    if (env->stand_in != NULL && env->stand_in(env->data, key, &ret->u.s)) {
        return true;
    }
    _cleanup_free_ char *name =
        xasprintf("%.*s", (int)MIN(shown.len, (size_t)SHOWN_BYTES_MAX), (const char *)shown.data);

    render_note_missing_key(r, key);
    if (!bytes_starts_with(key, BYTES_LITERAL("/"))) {
        return call_fail(r, "key does not exist: %s (keys begin with a slash)", name);
    }
    if (env->may_read != NULL && !env->may_read(env->data, key)) {
        return call_fail(
            r, "key does not exist: %s (the 'keys' of this file do not cover it)", name);
    }
    (void)call_fail(r, "key does not exist: %s", name);
    r->call_error.kind = DIAGNOSTIC_MISSING_KEY;
    diagnostic_set(&r->call_error.subject, shown.data == key.data ? name : NULL);
    return false;
}

static bool function_exists(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes value;

    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    *ret = value_bool(lookup(r, c->args[0].u.s, &value));
    return reference_check_key(r, c->args[0].u.s);
}

static bool function_get(struct render *r, const struct call *c, struct value *ret)
{
    struct value_pair *pair = arena_alloc(&r->arena, sizeof(*pair));

    decree_assert(c->n == 1 && c->args[0].type == VALUE_STRING);
    if (pair == NULL) {
        return call_fail_memory(r);
    }
    pair->key = c->args[0].u.s;
    if (!lookup(r, pair->key, &pair->value)) {
        if (!return_missing_key(r, pair->key, ret)) {
            return false;
        }
        pair->value = ret->u.s;
    }
    *ret = (struct value){.type = VALUE_PAIR, .u.pair = pair};
    return true;
}

/* getv key [default]; more arguments are ignored, as in confd. */
static bool function_getv(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes value;

    decree_assert(c->n >= 1 && c->args[0].type == VALUE_STRING);
    if (lookup(r, c->args[0].u.s, &value)) {
        *ret = value_string(value);
        return true;
    }
    if (c->n > 1) {
        *ret = c->args[1];
        return reference_check_key(r, c->args[0].u.s);
    }
    return return_missing_key(r, c->args[0].u.s, ret);
}

/* ---- gets, getvs ---- */

struct glob_walk {
    struct render *r;
    struct bytes pattern, prefix;
    bool failed;
    struct value *found; /* owned: pairs */
    size_t n, cap;
};

static bool glob_add(struct glob_walk *w, struct bytes key, struct bytes value)
{
    struct value_pair *pair = arena_alloc(&w->r->arena, sizeof(*pair));

    decree_assert(!w->failed && key.len >= w->prefix.len);
    if (pair == NULL) {
        return call_fail_memory(w->r);
    }
    *pair = (struct value_pair){key, value};
    w->found = xgrow(w->found, w->n, &w->cap, sizeof(*w->found));
    w->found[w->n++] = (struct value){.type = VALUE_PAIR, .u.pair = pair};
    return true;
}

static bool glob_visit(void *arg, struct bytes key, struct bytes value)
{
    struct glob_walk *w = arg;

    decree_assert(!w->failed);
    if (!bytes_starts_with(key, w->prefix)) {
        return false;
    }
    w->failed = !render_steps_left(w->r, 1) ||
        (glob_match(bytes_skip(w->pattern, w->prefix.len), bytes_skip(key, w->prefix.len)) &&
            !glob_add(w, key, value));
    return !w->failed;
}

/* Fills w->found with the matching pairs, ascending by key. */
static bool glob_run(struct glob_walk *w)
{
    struct render *r = w->r;
    struct bytes value;

    decree_assert(w->n == 0 && !w->failed);
    if (!glob_valid(w->pattern)) {
        return call_fail(r, "the pattern is malformed: a [ needs its ], a \\ needs a character");
    }
    w->prefix = glob_literal_prefix(w->pattern);
    if (w->prefix.len == w->pattern.len) {
        return !lookup(r, w->pattern, &value) || glob_add(w, w->pattern, value);
    }
    report(r, w->prefix, true);
    r->env->walk(r->env->data, w->prefix, glob_visit, w);
    return !w->failed;
}

static bool function_gets(struct render *r, const struct call *c, struct value *ret)
{
    struct glob_walk w = {.r = r, .pattern = c->args[0].u.s};
    bool ok = glob_run(&w) && return_list(r, VALUE_PAIRS, w.n, ret);

    decree_assert(!ok || ret->u.list->len == w.n);
    if (ok && w.n > 0) {
        memcpy(ret->u.list->items, w.found, w.n * sizeof(*w.found));
    }
    free(w.found);
    return ok;
}

static int compare_strings(const void *a, const void *b)
{
    decree_assert(((const struct value *)a)->type == VALUE_STRING);
    return bytes_cmp(((const struct value *)a)->u.s, ((const struct value *)b)->u.s);
}

/* Sorts by value, not by key. That is an accident of confd, and existing files depend on it. */
static bool function_getvs(struct render *r, const struct call *c, struct value *ret)
{
    if (!function_gets(r, c, ret)) {
        return false;
    }
    decree_assert(ret->type == VALUE_PAIRS);
    ret->type = VALUE_STRINGS;
    for (size_t i = 0; i < ret->u.list->len; i++) {
        ret->u.list->items[i] = value_string(ret->u.list->items[i].u.pair->value);
    }
    qsort(ret->u.list->items, ret->u.list->len, sizeof(struct value), compare_strings);
    return true;
}

/* ---- ls, lsdir ---- */

struct list_walk {
    struct render *r;
    struct bytes path; /* as written in the template */
    struct bytes dir;  /* cleaned, with a slash at its end */
    bool dirs_only;
    bool failed;
    bool skip;           /* start another walk at `from` */
    struct strbuf from;  /* the first key to visit */
    struct value *names; /* owned */
    size_t n, cap;
};

static struct bytes until_slash(struct bytes s)
{
    decree_assert(s.data != NULL || s.len == 0);
    return bytes_make(s.data, bytes_find(s, BYTES_LITERAL("/"), 0));
}

static bool list_add(struct list_walk *w, struct bytes name)
{
    decree_assert(!w->failed && w->n <= w->cap);
    if (w->n > 0 && bytes_eq(w->names[w->n - 1].u.s, name)) {
        return true;
    }
    w->names = xgrow(w->names, w->n, &w->cap, sizeof(*w->names));
    w->names[w->n] = value_string(name);
    return return_copy(w->r, name, &w->names[w->n++]);
}

/* Returns the name under which ls shows a key of the directory: the key without the path as
 * written, up to the next slash. With a path such as "/a//b" this is not always the name of the
 * child. */
static struct bytes listed_name(const struct list_walk *w, struct bytes key)
{
    struct bytes name = key;

    decree_assert(!w->dirs_only && key.len >= w->dir.len);
    if (bytes_starts_with(name, w->path)) {
        name = bytes_make(name.data + w->path.len, name.len - w->path.len);
    }
    if (bytes_starts_with(name, BYTES_LITERAL("/"))) {
        name = bytes_make(name.data + 1, name.len - 1);
    }
    return until_slash(name);
}

static bool list_visit(void *arg, struct bytes key, struct bytes value _unused_)
{
    struct list_walk *w = arg;
    bool root = w->dir.len == 1, deep;
    struct bytes child;

    decree_assert(!w->skip && !w->failed); /* both end a walk */
    if (!bytes_starts_with(key, w->dir)) {
        return false;
    }
    child = until_slash(bytes_make(key.data + w->dir.len, key.len - w->dir.len));
    deep = w->dir.len + child.len < key.len;
    /* In confd, ls "/" shows no directories: it splits the path "/" into one part too many. */
    if (!render_steps_left(w->r, 1) ||
        (w->dirs_only && deep && bytes_starts_with(key, w->path) && child.len > 0 &&
            !list_add(w, child)) ||
        (!w->dirs_only && !(root && deep) && !bytes_eq(key, w->path) &&
            !list_add(w, listed_name(w, key)))) {
        w->failed = true;
        return false;
    }
    if (deep) {
        /* More keys below this child change nothing: continue behind them ('0' follows '/'). */
        strbuf_clear(&w->from);
        strbuf_append(&w->from, key.data, w->dir.len + child.len);
        strbuf_append_char(&w->from, '0');
        w->skip = true;
        return false;
    }
    return true;
}

static void list_run(struct list_walk *w)
{
    struct render *r = w->r;

    decree_assert(w->from.len == 0 && !w->failed);
    report(r, w->dir, true);
    strbuf_append_bytes(&w->from, w->dir);
    do {
        w->skip = false;
        r->env->walk(r->env->data, strbuf_bytes(&w->from), list_visit, w);
    } while (w->skip && !w->failed);
}

/* Yields the names found, each of them once, in ascending order. */
static bool list_result(struct list_walk *w, struct value *ret)
{
    size_t kept = 0;

    decree_assert(!w->failed && !w->skip);
    if (w->n > 1) {
        qsort(w->names, w->n, sizeof(*w->names), compare_strings);
    }
    for (size_t i = 0; i < w->n; i++) {
        if (kept == 0 || !bytes_eq(w->names[kept - 1].u.s, w->names[i].u.s)) {
            w->names[kept++] = w->names[i];
        }
    }
    if (!return_list(w->r, VALUE_STRINGS, kept, ret)) {
        return false;
    }
    if (kept > 0) {
        memcpy(ret->u.list->items, w->names, kept * sizeof(*w->names));
    }
    return true;
}

/* Variant: true for directories only. */
static bool function_ls(struct render *r, const struct call *c, struct value *ret)
{
    struct bytes path = c->args[0].u.s;
    bool dirs_only = c->variant != 0;
    _cleanup_strbuf_ struct strbuf dir = {0};
    struct list_walk w = {.r = r, .path = path, .dirs_only = dirs_only};
    struct bytes value;
    bool ok;

    path_clean(&dir, path);
    if (dir.data[dir.len - 1] != '/') {
        strbuf_append_char(&dir, '/');
    }
    w.dir = strbuf_bytes(&dir);
    decree_assert(w.dir.len > 0 && w.dir.data[w.dir.len - 1] == '/');
    if (!dirs_only && lookup(r, path, &value)) {
        w.failed = !list_add(&w, path_base(path));
    }
    /* No key is below a relative path, and "/" has no directories: see list_visit. */
    if (!w.failed && w.dir.data[0] == '/' && !(dirs_only && w.dir.len == 1)) {
        list_run(&w);
    }
    ok = !w.failed && list_result(&w, ret);
    free(w.names);
    strbuf_deinit(&w.from);
    return ok;
}

const struct function functions_keys[] = {
    {"value", "sv.", function_value, 0},
    {"exists", "s", function_exists, 0},
    {"get", "s", function_get, 0},
    {"gets", "s", function_gets, 0},
    {"getv", "ss.", function_getv, 0},
    {"setting", "ss.", function_getv, 0},
    {"getvs", "s", function_getvs, 0},
    {"ls", "s", function_ls, false},
    {"lsdir", "s", function_ls, true},
    {0},
};
