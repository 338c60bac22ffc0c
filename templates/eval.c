/* Actions: text, branches, loops and calls of other templates. Each walk_ function renders one node
 * and returns how the list around it goes on. */
#include "eval.h"

#include "final_breaks.h"
#include "format.h"
#include "function.h"
#include "line_origins.h"

enum flow { FLOW_NEXT, FLOW_BREAK, FLOW_CONTINUE, FLOW_FAILED };

static const struct node start = {.kind = NODE_TEXT};

static enum flow walk_list(struct render *r, const struct value *dot, const struct node_list *list);

/* ---- output ---- */

static enum flow walk_text(struct render *r, const struct node *n, struct bytes text)
{
    decree_assert(r->out->len <= r->out_bytes_max);
    r->at = n;
    if (text.len > r->out_bytes_max - r->out->len) {
        (void)render_fail(r, "the output grows beyond %zu bytes", r->limits.output_bytes_max);
        return FLOW_FAILED;
    }
    strbuf_append_bytes(r->out, text);
    return FLOW_NEXT;
}

static enum flow walk_action(struct render *r, const struct value *dot, const struct node *n)
{
    struct value v;

    decree_assert(n->kind == NODE_ACTION);
    r->missing.map = NULL;
    if (!eval_pipe(r, dot, n->u.pipe, &v)) {
        return FLOW_FAILED;
    }
    if (n->u.pipe->u.pipeline.decl.first != NULL) {
        return FLOW_NEXT; /* {{$x := …}} prints nothing */
    }
    r->at = n;
    observe_output(r, &v);
    if (v.type == VALUE_STRING || v.type == VALUE_NONE) {
        return walk_text(r, n, v.type == VALUE_NONE ? BYTES_LITERAL("<no value>") : v.u.s);
    }
    if (!format_values(r->out, r->out_bytes_max, FORMAT_PRINT, &v, 1)) {
        (void)render_fail(r, "the output grows beyond %zu bytes, or nests more than %d deep",
            r->limits.output_bytes_max, FORMAT_DEPTH_MAX);
        return FLOW_FAILED;
    }
    return FLOW_NEXT;
}

static enum flow walk_traced(struct render *r, const struct value *dot, const struct node *n)
{
    _cleanup_(line_origins_deinit) struct line_origins inner = {0};
    struct line_origins *outer = r->origins;
    const size_t len_before = r->out->len;
    enum flow flow;

    r->origins = &inner;
    flow = n->kind == NODE_TEXT ? walk_text(r, n, n->u.text) : walk_action(r, dot, n);
    r->origins = outer;
    if (flow == FLOW_NEXT && r->reference == NULL) {
        line_origins_add(outer, r, n, len_before, &inner);
    }
    return flow;
}

/* ---- branches ---- */

static bool note_branch(const struct render *r, const struct node *n, bool is_taken)
{
    if (r->env->branch != NULL) {
        r->env->branch(r->env->data, n->pos, is_taken);
    }
    return is_taken;
}

/* if and with. The loop follows the chain of `else if` and `else with`. */
static enum flow walk_branch(struct render *r, const struct value *dot, const struct node *n)
{
    size_t scope = r->n_vars;
    enum flow flow = FLOW_NEXT;

    for (;;) {
        const struct node_branch *b = &n->u.branch;
        struct value v;

        if (!eval_pipe(r, dot, b->pipe, &v)) {
            flow = FLOW_FAILED;
        } else if (note_branch(r, n, value_truth(&v))) {
            flow = walk_list(r, n->kind == NODE_WITH ? &v : dot, &b->list);
        } else if (b->else_chained) {
            n = b->else_list.first;
            continue;
        } else {
            observe_skip(r, n, &v);
            flow = walk_list(r, dot, &b->else_list);
        }
        break;
    }
    decree_assert(r->n_vars >= scope);
    r->n_vars = scope;
    return flow;
}

/* ---- loops ---- */

/* Renders the body of a range for one element. scope: the variables of the range end there. */
static enum flow walk_element(struct render *r, const struct node *n, const struct value *index,
    const struct value *element, size_t scope)
{
    const struct node *pipe = n->u.branch.pipe, *d = pipe->u.pipeline.decl.first;
    size_t n_decl = pipe->u.pipeline.decl.n;
    enum flow flow;

    decree_assert(n_decl <= 2);
    for (size_t i = 0; i < n_decl; i++, d = d->next) {
        const struct value *v = n_decl == 2 && i == 0 ? index : element;

        if (!pipe->u.pipeline.is_assign) {
            r->vars[scope - n_decl + i].value = *v;
        } else if (!eval_assign(r, d->u.path.names[0], v)) {
            return FLOW_FAILED;
        }
    }
    r->at = n;
    flow = eval_step(r) ? walk_list(r, element, &n->u.branch.list) : FLOW_FAILED;
    r->n_vars = scope;
    return flow == FLOW_CONTINUE ? FLOW_NEXT : flow;
}

/* Returns how many elements v has; -1: it is no list, map or int. */
static int64_t count_elements(const struct value *v)
{
    decree_assert(v->type != VALUE_NIL); /* a pipeline yields VALUE_NONE instead */
    if (value_kind(v) == KIND_INT) {
        return MAX(v->u.i, (int64_t)0);
    }
    return v->type == VALUE_NONE ? 0 : v->type == VALUE_STRING ? -1 : value_len(v);
}

static enum flow walk_elements(
    struct render *r, const struct value *dot, const struct node *n, const struct value *v)
{
    int64_t count = count_elements(v);
    size_t scope = r->n_vars;
    enum flow flow = FLOW_NEXT;

    r->at = n;
    if (count < 0) {
        (void)render_fail(r, "range takes a list or a map, got %s", value_type_name(v->type));
        return FLOW_FAILED;
    }
    observe_range(r, v);
    if (!note_branch(r, n, count > 0)) {
        return walk_list(r, dot, &n->u.branch.else_list);
    }
    for (int64_t i = 0; i < count && flow == FLOW_NEXT; i++) {
        struct value index = value_int(i), element = index;

        if (value_kind(v) == KIND_LIST) {
            decree_assert((size_t)i < v->u.list->len); /* no function changes the length */
            element = v->u.list->items[i];
        } else if (value_kind(v) == KIND_MAP) {
            index = value_map_key(v->u.map, (size_t)i);
            element = v->u.map->entries[i].value;
        }
        flow = walk_element(r, n, &index, &element, scope);
    }
    return flow;
}

static enum flow walk_range(struct render *r, const struct value *dot, const struct node *n)
{
    size_t scope = r->n_vars;
    enum flow flow = FLOW_FAILED;
    struct value v;

    if (eval_pipe(r, dot, n->u.branch.pipe, &v)) {
        flow = walk_elements(r, dot, n, &v);
    }
    decree_assert(r->n_vars >= scope);
    r->n_vars = scope;
    return flow == FLOW_BREAK ? FLOW_NEXT : flow;
}

/* ---- calls ---- */

/* ret not NULL: the body is a single action, and yields its value. */
static bool eval_body(struct render *r, const struct template *t, const struct node_list *body,
    const struct value *dot, struct value *ret)
{
    const struct template *caller = r->t;
    const struct node *at = r->at;
    size_t base = r->vars_base, scope = r->n_vars;
    bool ok;

    if (r->template_depth == TEMPLATE_DEPTH_MAX) {
        return render_fail(r, "templates call each other more than %d deep", TEMPLATE_DEPTH_MAX);
    }
    r->at = t == caller ? at : &start;
    r->t = t;
    r->vars_base = scope;
    r->template_depth++;
    eval_push(r, BYTES_LITERAL("$"), dot);
    ok = ret != NULL ? eval_pipe(r, dot, body->first->u.pipe, ret)
                     : walk_list(r, dot, body) == FLOW_NEXT;
    decree_assert(r->vars_base == scope && r->n_vars > scope);
    r->template_depth--;
    r->vars_base = base;
    r->n_vars = scope;
    r->t = caller;
    r->at = at;
    return ok;
}

bool eval_definition(
    struct render *r, const struct template *t, const struct definition *d, const struct value *dot)
{
    return eval_body(r, t, &d->body, dot, NULL);
}

static bool is_single_action(const struct node_list *body)
{
    return body->n == 1 && body->first->kind == NODE_ACTION &&
        body->first->u.pipe->u.pipeline.decl.n == 0;
}

bool eval_value(
    struct render *r, const struct template *t, const struct value *dot, struct value *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct strbuf *out = r->out;
    const size_t out_bytes_max = r->out_bytes_max;
    bool ok;

    if (is_single_action(&t->root->body)) {
        return eval_body(r, t, &t->root->body, dot, ret);
    }
    r->out = &text;
    r->out_bytes_max = r->limits.output_bytes_max;
    ok = eval_body(r, t, &t->root->body, dot, NULL);
    r->out = out;
    r->out_bytes_max = out_bytes_max;
    return ok && return_copy(r, strbuf_bytes(&text), ret);
}

/* {{template "name" pipeline}}: the callee sees the pipeline as its dot, and no variable of the
 * caller. */
static enum flow walk_call(struct render *r, const struct value *dot, const struct node *n)
{
    const struct definition *callee = template_lookup(r->t, n->u.call.name);
    struct value v = value_none();

    r->at = n;
    if (callee == NULL) {
        (void)render_fail(r, "this file defines no template with this name");
        return FLOW_FAILED;
    }
    if (n->u.call.pipe != NULL && !eval_pipe(r, dot, n->u.call.pipe, &v)) {
        return FLOW_FAILED;
    }
    r->at = n;
    return eval_definition(r, r->t, callee, &v) ? FLOW_NEXT : FLOW_FAILED;
}

/* ---- lists ---- */

static enum flow walk(struct render *r, const struct value *dot, const struct node *n)
{
    switch (n->kind) {
    case NODE_TEXT:
        return r->origins != NULL ? walk_traced(r, dot, n) : walk_text(r, n, n->u.text);
    case NODE_ACTION:
        return r->origins != NULL ? walk_traced(r, dot, n) : walk_action(r, dot, n);
    case NODE_IF:
    case NODE_WITH:
        return walk_branch(r, dot, n);
    case NODE_RANGE:
        return walk_range(r, dot, n);
    case NODE_TEMPLATE:
        return walk_call(r, dot, n);
    case NODE_BREAK:
        return FLOW_BREAK;
    default:
        decree_assert(n->kind == NODE_CONTINUE);
        return FLOW_CONTINUE;
    }
}

static enum flow walk_list(struct render *r, const struct value *dot, const struct node_list *list)
{
    enum flow flow = eval_enter(r) ? FLOW_NEXT : FLOW_FAILED;

    for (const struct node *n = list->first; n != NULL && flow == FLOW_NEXT; n = n->next) {
        flow = walk(r, dot, n);
    }
    decree_assert(r->depth > 0);
    r->depth--;
    return flow;
}

bool eval_template(struct render *r, const struct value *dot)
{
    const size_t len_before = r->out->len;
    enum flow flow;

    r->at = &start;
    eval_push(r, BYTES_LITERAL("$"), dot);
    flow = walk_list(r, dot, &r->t->root->body);
    decree_assert(r->depth == 0 && (flow == FLOW_NEXT || flow == FLOW_FAILED));
    if (flow == FLOW_NEXT && r->t->syntax.trims_blocks) {
        const struct bytes output = bytes_skip(strbuf_bytes(r->out), len_before);

        flow = walk_text(r, &start, final_breaks_missing(r->t->source, output));
    }
    return flow == FLOW_NEXT;
}
