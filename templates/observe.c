/* What a render tells its environment on the way: output that nobody can have meant, and the texts
 * that functions make from other texts. The agent's masks follow a secret through these. */
#include "format.h"
#include "function.h"

enum { TEXTS_BYTES_MAX = 1 << 20 };

static void warn(struct render *r, const char *text)
{
    if (r->env->warn != NULL) {
        _cleanup_free_ char *line = xasprintf("%s:%u: %s", r->t->name, r->at->line, text);

        r->env->warn(r->env->data, line);
    }
}

void observe_output(struct render *r, const struct value *v)
{
    if (value_is_nil(v)) {
        warn(r,
            "this prints <no value>: the field is missing or null. Correct its name, or give it a "
            "default; for braces that belong to the file, set delimiters = [[ ]]");
    } else if (v->is_of_yaml && (v->type == VALUE_MAP || v->type == VALUE_ANYS)) {
        warn(r,
            "this prints a whole list or map in Go's notation; use range, join, toJson or toYaml");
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

void observe_call(
    struct render *r, const struct function *f, const struct call *c, const struct value *result)
{
    /* These only choose among their arguments, or make the text of a whole template. */
    static const char *const choosers[] = {"index", "default", "len", "list", "map", "reverse",
        "include", "executeTemplate", "value", "getv", "setting", "keyOrDefault"};
    _cleanup_strbuf_ struct strbuf input = {0}, output = {0};

    for (size_t i = 0; i < c->n && strncmp(f->name, "print", strlen("print")) == 0; i++) {
        observe_output(r, &c->args[i]);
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
