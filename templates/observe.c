/* What a render tells its environment on the way: output that nobody can have meant, and the texts
 * that functions make from other texts. The agent's masks follow a secret through these. */
#include "format.h"
#include "function.h"
#include "gotext.h"
#include "line_origins.h"
#include "suggest.h"

enum { TEXTS_BYTES_MAX = 1 << 20, TYPO_LETTERS_MAX = 2 };

static void report(struct render *r, struct diagnostic warning_consume)
{
    _cleanup_diagnostic_ struct diagnostic warning = warning_consume;

    if (r->reference != nullptr) {
        reference_locate(r->reference, r->at->line, &warning);
    } else {
        diagnostic_locate(&warning, AT_LINE(r->t->name, r->at->line));
    }
    r->env->warn(r->env->data, &warning);
}

static void warn(struct render *r, enum diagnostic_kind kind, const char *sentence)
{
    if (r->env->warn != nullptr) {
        struct diagnostic warning = diagnostic_fixed(NOWHERE, sentence);

        warning.kind = kind;
        report(r, warning);
    }
}

void observe_key(struct render *r, struct bytes key)
{
    if (r->origins != NULL) {
        const char *prefix = r->env->layers.prefix;
        _cleanup_free_ char *whole =
            xasprintf("%s%.*s", prefix != NULL ? prefix : "", (int)key.len, (const char *)key.data);

        str_list_put(&r->origins->keys, whole);
    }
}

void observe_field(struct render *r, const struct value_map *m, struct bytes name, bool is_found)
{
    if (m->key.len == 0) {
        return;
    }
    if (!is_found) {
        r->missing = (struct missing_field){m, name};
    } else if (r->origins != NULL) {
        _cleanup_free_ char *key = xasprintf("%.*s/%.*s", (int)m->key.len,
            (const char *)m->key.data, (int)name.len, (const char *)name.data);

        str_list_put(&r->origins->keys, key);
    }
}

/* Returns the remedy, which the caller frees. */
static char *advise_on_field(const struct value_map *map, const char *name)
{
    _cleanup_arena_ struct arena memory = {0};
    struct suggestion near = {0};

    for (size_t i = 0; i < map->len; i++) {
        suggestion_offer(&near, name, (const char *)arena_copy(&memory, map->entries[i].key).data);
    }
    if (near.best != NULL && near.distance <= TYPO_LETTERS_MAX) {
        return xasprintf("did you mean %s?", near.best);
    }
    return xasprintf("add it there, or give it a default: fallback DEFAULT .%s", name);
}

static struct diagnostic describe_missing(struct missing_field missing)
{
    _cleanup_free_ char *name = xstrndup((const char *)missing.name.data, missing.name.len);
    _cleanup_free_ char *remedy = advise_on_field(missing.map, name);
    struct diagnostic warning =
        diagnostic_make(NOWHERE, "this prints <no value>: %.*s has no field %s; %s",
            TEXT_ARG(missing.map->key), name, remedy);

    warning.kind = DIAGNOSTIC_MISSING_FIELD;
    diagnostic_set(&warning.subject, name);
    return warning;
}

static void observe_no_value(struct render *r)
{
    if (r->env->on_no_value != NULL) {
        r->env->on_no_value(r->env->data);
    }
    if (r->missing.map != NULL && r->env->warn != NULL) {
        report(r, describe_missing(r->missing));
    } else if (!r->lacks_own_entry) {
        warn(r, DIAGNOSTIC_NO_VALUE,
            "this prints <no value>: the field is missing or null; correct its name, or give it a "
            "default. For braces that belong to the file, set delimiters = [[ ]]");
    }
}

void observe_output(struct render *r, const struct value *v)
{
    if (value_is_nil(v)) {
        observe_no_value(r);
    } else if (v->is_of_yaml && (v->type == VALUE_MAP || v->type == VALUE_ANYS)) {
        warn(r, DIAGNOSTIC_WHOLE_VALUE,
            "this prints a whole list or map in Go's notation; use range, join, toJson or toYaml");
    }
}

static bool is_false_or_zero(const struct value *v)
{
    const enum value_kind kind = value_kind(v);

    if (!v->is_of_yaml || value_truth(v)) {
        return false;
    }
    return kind == KIND_BOOL || kind == KIND_INT || kind == KIND_FLOAT;
}

void observe_range(struct render *r, const struct value *v)
{
    if (v->is_of_yaml && v->type == VALUE_INT) {
        warn(r, DIAGNOSTIC_RANGE_OF_NUMBER,
            "range gets a number from the values, and counts from 0 up to it; for a list, put "
            "brackets around the value. To count, write range seq 1 N");
    }
}

static bool are_same_lists(const struct node_list *a, const struct node_list *b);

static bool are_same_paths(const struct node *a, const struct node *b)
{
    for (size_t i = 0; i < a->u.path.n_names; i++) {
        if (i == b->u.path.n_names || !bytes_eq(a->u.path.names[i], b->u.path.names[i])) {
            return false;
        }
    }
    return a->u.path.n_names == b->u.path.n_names;
}

/* Whether both name the same field or variable, or read the same key. */
static bool are_same(const struct node *a, const struct node *b)
{
    if (a->kind != b->kind) {
        return false;
    }
    switch (a->kind) {
    case NODE_PIPE:
        return are_same_lists(&a->u.pipeline.commands, &b->u.pipeline.commands);
    case NODE_COMMAND:
        return are_same_lists(&a->u.args, &b->u.args);
    case NODE_FIELD:
    case NODE_VARIABLE:
        return are_same_paths(a, b);
    case NODE_IDENTIFIER:
        return a->u.ident.function == b->u.ident.function;
    case NODE_STRING:
        return bytes_eq(a->u.string, b->u.string);
    default:
        return false;
    }
}

/* The default of `value` does not count, so only the shorter list is compared. */
static bool are_same_lists(const struct node_list *a, const struct node_list *b)
{
    for (const struct node *x = a->first, *y = b->first; x != NULL && y != NULL;
        x = x->next, y = y->next) {
        if (!are_same(x, y)) {
            return false;
        }
    }
    return true;
}

static bool prints_condition(const struct node *branch, const struct node *n)
{
    const struct node_list *commands;

    if (n->kind != NODE_ACTION || n->u.pipe->u.pipeline.decl.n > 0) {
        return false;
    }
    commands = &n->u.pipe->u.pipeline.commands;
    if (branch->kind == NODE_WITH && commands->first->u.args.first->kind == NODE_DOT) {
        return true;
    }
    return are_same(branch->u.branch.pipe, n->u.pipe);
}

void observe_skip(struct render *r, const struct node *branch, const struct value *v)
{
    if (!is_false_or_zero(v)) {
        return;
    }
    for (const struct node *n = branch->u.branch.list.first; n != NULL; n = n->next) {
        if (prints_condition(branch, n)) {
            r->at = branch;
            warn(r, DIAGNOSTIC_SKIPPED_ZERO,
                "the value is false or 0, so the line that prints it is left out; to ask whether "
                "it is set, write if defined X. To leave out 0, write if ne X 0");
            return;
        }
    }
}

static bool has_bad_verb(const struct value *v)
{
    return v->type == VALUE_STRING && bytes_find(v->u.s, BYTES_LITERAL("%!"), 0) < v->u.s.len;
}

static void observe_printf(struct render *r, const struct call *c, const struct value *result)
{
    if (!has_bad_verb(result)) {
        return;
    }
    for (size_t i = 0; i < c->n; i++) {
        if (has_bad_verb(&c->args[i])) {
            return;
        }
    }
    warn(r, DIAGNOSTIC_BAD_VERB,
        "printf writes %! into the file, since a verb does not fit its value, or their numbers "
        "differ; %v takes any value");
}

static void observe_join(struct render *r, const struct value *list)
{
    for (size_t i = 0; list->type == VALUE_ANYS && i < list->u.list->len; i++) {
        observe_output(r, &list->u.list->items[i]);
    }
}

static void observe_default(struct render *r, const struct call *c)
{
    if (is_false_or_zero(&c->args[1]) && value_truth(&c->args[0])) {
        warn(r, DIAGNOSTIC_REPLACED_ZERO,
            "default replaces a false or 0 that is in the values; write fallback, which replaces "
            "only a missing value, or write or X DEFAULT if you mean it");
    }
}

/* A line for each text and number. */
static void append_texts(struct strbuf *out, const struct value *v, int depth)
{
    const int64_t n = v->type != VALUE_STRING && depth < FORMAT_DEPTH_MAX ? value_len(v) : 0;

    if (out->len > TEXTS_BYTES_MAX) {
        return;
    }
    if (v->type == VALUE_STRING || n < 0) {
        (void)format_values(out, SIZE_MAX, FORMAT_PRINTLN, v, 1);
    }
    for (int64_t i = 0; i < n && out->len <= TEXTS_BYTES_MAX; i++) {
        append_texts(out, v->type == VALUE_MAP ? &v->u.map->entries[i].value : &v->u.list->items[i],
            depth + 1);
    }
}

void observe_derived(struct render *r, struct value input, const struct value *output)
{
    _cleanup_strbuf_ struct strbuf lines = {0};

    if (r->env->on_derived != NULL && output->type != VALUE_BOOL) {
        append_texts(&lines, output, 0);
        r->env->on_derived(r->env->data, input.u.s, strbuf_bytes(&lines));
    }
}

void observe_call(
    struct render *r, const struct function *f, const struct call *c, const struct value *result)
{
    /* These only choose among their arguments, or make the text of a whole template. */
    static const char *const choosers[] = {"index", "default", "len", "list", "map", "reverse",
        "include", "executeTemplate", "value", "getv", "setting", "keyOrDefault", "fallback",
        "kindOf"};
    _cleanup_strbuf_ struct strbuf input = {0}, output = {0};

    for (size_t i = 0; i < c->n && strncmp(f->name, "print", strlen("print")) == 0; i++) {
        observe_output(r, &c->args[i]);
    }
    if (strcmp(f->name, "printf") == 0) {
        observe_printf(r, c, result);
    } else if (strcmp(f->name, "default") == 0) {
        observe_default(r, c);
    } else if (strcmp(f->name, "join") == 0 && r->env->warn != NULL) {
        observe_join(r, &c->args[0]);
    }
    if (r->env->on_derived == NULL || result->type == VALUE_BOOL ||
        names_find(choosers, ARRAY_SIZE(choosers), f->name) >= 0) {
        return;
    }
    for (size_t i = 0; i < c->n; i++) {
        append_texts(&input, &c->args[i], 0);
    }
    append_texts(&output, result, 0);
    r->env->on_derived(r->env->data, strbuf_bytes(&input), strbuf_bytes(&output));
}
