/* Values: variables, arguments, calls, fields and pipelines. An operand is evaluated by its kind
 * of node (eval_operand). The arguments of a function are checked against its signature
 * (function.h) before it runs. A message names the node r->at. */
#include "eval.h"

#include "function.h"
#include "gotext.h"

/* The input of a function or a method: its arguments, and the value from the command before |. */
struct operands {
    const struct node *args; /* linked by next */
    size_t n;
    const struct value *piped; /* NULL when nothing is piped in */
    bool may_be_missing;       /* a path may name a field that its record lacks */
};

static const struct operands no_operands = {0};

static bool eval_arg(
    struct render *r, const struct value *dot, char param, const struct node *n, struct value *ret);
static bool eval_operand(struct render *r, const struct value *dot, const struct node *n,
    const struct operands *ops, struct value *ret);

bool eval_step(struct render *r)
{
    decree_assert(r->depth > 0 && r->at != NULL);
    return render_steps_left(r, 1) || render_fail_call(r, NULL);
}

bool eval_enter(struct render *r)
{
    decree_assert(r->depth <= EVAL_DEPTH_MAX);
    r->depth++;
    if (r->depth > EVAL_DEPTH_MAX) {
        return render_fail(r, "actions and calls nest more than %d deep", EVAL_DEPTH_MAX);
    }
    return eval_step(r);
}

/* ---- variables ---- */

void eval_push(struct render *r, struct bytes name, const struct value *v)
{
    decree_assert(name.len > 0 && name.data[0] == '$');
    r->vars = xgrow(r->vars, r->n_vars, &r->cap_vars, sizeof(*r->vars));
    r->vars[r->n_vars++] = (struct variable){.name = name, .value = *v};
}

/* Returns the innermost variable of this name in the running definition, or NULL after render_fail.
 */
static struct variable *find_variable(struct render *r, struct bytes name)
{
    decree_assert(r->vars_base <= r->n_vars);
    for (size_t i = r->n_vars; i > r->vars_base; i--) {
        if (bytes_eq(r->vars[i - 1].name, name)) {
            return &r->vars[i - 1];
        }
    }
    (void)render_fail(r, "undefined variable %.*s", TEXT_ARG(name));
    return NULL;
}

bool eval_assign(struct render *r, struct bytes name, const struct value *v)
{
    struct variable *var = find_variable(r, name);

    decree_assert(name.len > 0 && name.data[0] == '$');
    if (var != NULL) {
        var->value = *v;
    }
    return var != NULL;
}

/* ---- calls ---- */

/* Nobody quotes the ports in a list, so the functions on texts take them too. */
static bool make_texts(struct render *r, char param, struct value *v)
{
    struct value texts;

    if (param == 's') {
        return value_make_text(r, v);
    }
    if (param != 'S' || v->type != VALUE_ANYS) {
        return true;
    }
    if (!render_steps_left(r, v->u.list->len) ||
        !return_list(r, VALUE_STRINGS, v->u.list->len, &texts)) {
        return false;
    }
    for (size_t i = 0; i < v->u.list->len; i++) {
        struct value *item = &texts.u.list->items[i];

        *item = v->u.list->items[i];
        if (!value_make_text(r, item)) {
            return false;
        }
        if (item->type != VALUE_STRING) {
            return true;
        }
    }
    *v = texts;
    return true;
}

/* Makes v an argument for a parameter, or fails. */
static bool convert_arg(struct render *r, char param, struct value *v)
{
    static struct value_list empty;

    decree_assert(param != 0 && param != '.');
    if (v->is_of_yaml && !make_texts(r, param, v)) {
        return render_fail_call(r, NULL);
    }
    if (param_accepts(param, v->type)) {
        return true;
    }
    if (param == 'i' && (v->type == VALUE_STRING || v->type == VALUE_FLOAT)) {
        return render_fail(r, "expected %s, got %s; use %s", param_type_name(param),
            value_type_name(v->type),
            v->type == VALUE_STRING ? "atoi" : "atoi (printf \"%.0f\" …)");
    }
    if (v->type != VALUE_NONE) {
        return render_fail(
            r, "expected %s, got %s", param_type_name(param), value_type_name(v->type));
    }
    if (param == 's' || param == 'i') {
        return render_fail(r, "expected %s, but there is no value", param_type_name(param));
    }
    v->type = param == 'a' ? VALUE_NIL : param == 'P' ? VALUE_PAIR_LIST : VALUE_STRINGS;
    v->u.list = &empty;
    return true;
}

/* Returns how many parameters fn has. params[] continues there with the repeated parameter, if any.
 */
static size_t fixed_params(const struct function *fn)
{
    size_t n = strlen(fn->params);

    decree_assert(n != 1 || fn->params[0] != '.'); /* the dot repeats a type */
    return n > 0 && fn->params[n - 1] == '.' ? n - 2 : n;
}

static bool check_count(struct render *r, const struct function *fn, size_t fixed, size_t given)
{
    bool repeated = fn->params[fixed] != 0;

    decree_assert(!repeated || fn->params[fixed + 1] == '.');
    return given == fixed || (repeated && given > fixed) ||
        render_fail(r, "%s takes %s%zu argument%s, got %zu", fn->name, repeated ? "at least " : "",
            fixed, fixed == 1 ? "" : "s", given);
}

/* and, or: yields the deciding operand, or the last; operands behind it are not evaluated. */
static bool eval_logic(struct render *r, const struct value *dot, const struct function *fn,
    const struct operands *ops, struct value *ret)
{
    decree_assert(fn->run == NULL);
    *ret = value_none();
    for (const struct node *arg = ops->args; arg != NULL; arg = arg->next) {
        if (!eval_arg(r, dot, 'v', arg, ret)) {
            return false;
        }
        if (value_truth(ret) == (fn->variant != 0)) {
            return true;
        }
    }
    if (ops->piped != NULL) {
        *ret = *ops->piped;
    }
    return true;
}

/* The cost of reading the arguments: a loop over long strings is work, however few its nodes. */
static uint64_t call_steps(const struct call *call)
{
    enum { BYTES_PER_STEP = 256 };
    uint64_t steps = 0;

    decree_assert(call->args != NULL);
    for (size_t i = 0; i < call->n; i++) {
        steps += call->args[i].type == VALUE_STRING ? call->args[i].u.s.len / BYTES_PER_STEP : 0;
    }
    return steps;
}

static bool eval_call_arg(struct render *r, const struct value *dot, const struct function *fn,
    char param, const struct node *n, struct value *ret)
{
    const bool is_path = n->kind == NODE_FIELD || n->kind == NODE_VARIABLE || n->kind == NODE_CHAIN;
    bool ok;

    if (fn->run != function_defined || !is_path) {
        return eval_arg(r, dot, param, n, ret);
    }
    ok = eval_enter(r) && eval_operand(r, dot, n, &(struct operands){.may_be_missing = true}, ret);
    r->depth--;
    return ok;
}

/* Calls fn, which stands at the node `at`. self: see struct call. */
static bool eval_call(struct render *r, const struct value *dot, const struct function *fn,
    const struct value *self, const struct node *at, const struct operands *ops, struct value *ret)
{
    enum { FEW_ARGS = 4 };
    struct call call = {.self = self, .n = ops->n + (ops->piped != NULL), .variant = fn->variant};
    struct value few[FEW_ARGS], *args = few;
    size_t i = 0, fixed = fixed_params(fn);

    decree_assert((self != NULL) == (at->kind != NODE_IDENTIFIER));
    r->at = at;
    if (!check_count(r, fn, fixed, call.n)) {
        return false;
    }
    if (fn->run == NULL) {
        return eval_logic(r, dot, fn, ops, ret);
    }
    if (call.n > FEW_ARGS) {
        args = arena_calloc(&r->arena, call.n, sizeof(*args));
        if (args == NULL) {
            (void)call_fail_memory(r);
            return render_fail_call(r, NULL);
        }
    }
    for (const struct node *arg = ops->args; arg != NULL; arg = arg->next, i++) {
        if (!eval_call_arg(r, dot, fn, fn->params[MIN(i, fixed)], arg, &args[i])) {
            return false;
        }
    }
    r->at = at;
    if (ops->piped != NULL) {
        args[i] = *ops->piped;
        if (!convert_arg(r, fn->params[MIN(i, fixed)], &args[i])) {
            return false;
        }
    }
    decree_assert(i + (ops->piped != NULL ? 1 : 0) == call.n);
    call.args = args;
    strbuf_clear(&r->scratch);
    if (!render_steps_left(r, call_steps(&call)) || !fn->run(r, &call, ret)) {
        return render_fail_call(r, fn->name);
    }
    observe_call(r, fn, &call, ret);
    return true;
}

/* ---- fields ---- */

static bool has_operands(const struct operands *ops)
{
    decree_assert((ops->args == NULL) == (ops->n == 0));
    return ops->n > 0 || ops->piped != NULL;
}

static bool eval_entry(
    struct render *r, const struct value_map *m, struct bytes name, struct value *ret)
{
    const struct value *found = value_map_get(m, name);

    if (found == NULL || r->origins != NULL) {
        observe_field(r, m, name, found != NULL);
    }
    if (found != NULL) {
        *ret = *found;
        return true;
    }
    if (m->record != NULL) {
        strbuf_clear(&r->scratch);
        for (size_t i = 0; i < m->len; i++) {
            strbuf_printf(&r->scratch, " .%.*s", TEXT_ARG(m->entries[i].key));
        }
        return render_fail(
            r, "%s has no .%.*s; it has%s", m->record, TEXT_ARG(name), strbuf_cstr(&r->scratch));
    }
    if (r->t->syntax.fails_on_missing_field) {
        return render_fail(r, "the map has no entry %.*s", TEXT_ARG(name));
    }
    return return_missing(r, m, ret) || render_fail_call(r, NULL);
}

/* Yields v.name: a method of a time, a half of a pair, or an entry of a map. n: the whole path. */
static bool eval_field(struct render *r, const struct value *dot, const struct value *v,
    struct bytes name, const struct node *n, const struct operands *ops, struct value *ret)
{
    const struct function *method = function_find_method(r, v, name);

    decree_assert(name.len > 0 && v != ret);
    if (method != NULL) {
        return eval_call(r, dot, method, v, n, ops, ret);
    }
    if (has_operands(ops)) {
        return render_fail(r, ".%.*s takes no arguments", TEXT_ARG(name));
    }
    switch (v->type == VALUE_NIL && v->is_of_yaml ? VALUE_NONE : v->type) {
    case VALUE_NONE:
        *ret = value_none(); /* as in Go, a path through a missing value is missing */
        return !r->t->syntax.fails_on_missing_field ||
            render_fail(r, "a missing value has no .%.*s", TEXT_ARG(name));
    case VALUE_MAP:
        if (ops->may_be_missing && v->u.map->record != NULL &&
            value_map_get(v->u.map, name) == NULL) {
            *ret = value_none();
            return true;
        }
        return eval_entry(r, v->u.map, name, ret);
    case VALUE_PAIR:
        if (bytes_eq(name, BYTES_LITERAL("Key"))) {
            *ret = value_string(v->u.pair->key);
            return true;
        }
        if (bytes_eq(name, BYTES_LITERAL("Value"))) {
            *ret = value_string(v->u.pair->value);
            return true;
        }
        return render_fail(r, "a pair has .Key and .Value, but no .%.*s", TEXT_ARG(name));
    case VALUE_TIME:
        return render_fail(r,
            "datetime has no .%.*s; use Format, Unix, Year, Month, Day, Hour, Minute, Second, "
            "Weekday or YearDay",
            TEXT_ARG(name));
    default:
        return render_fail(r, "%s has no .%.*s", value_type_name(v->type), TEXT_ARG(name));
    }
}

/* Follows the names of the path n, from first_name on. The operands belong to the last name. */
static bool eval_fields(struct render *r, const struct value *dot, struct value v,
    const struct node *n, size_t first_name, const struct operands *ops, struct value *ret)
{
    const struct operands inner = {.may_be_missing = ops->may_be_missing};

    decree_assert(first_name < n->u.path.n_names);
    r->at = n;
    for (size_t i = first_name; i + 1 < n->u.path.n_names; i++) {
        struct value field;

        if (!eval_field(r, dot, &v, n->u.path.names[i], n, &inner, &field)) {
            return false;
        }
        v = field;
    }
    return eval_field(r, dot, &v, n->u.path.names[n->u.path.n_names - 1], n, ops, ret);
}

/* ---- operands ---- */

static bool eval_variable(struct render *r, const struct value *dot, const struct node *n,
    const struct operands *ops, struct value *ret)
{
    const struct variable *var = find_variable(r, n->u.path.names[0]);

    decree_assert(n->u.path.n_names > 0);
    if (var == NULL) {
        return false;
    }
    if (n->u.path.n_names > 1) {
        return eval_fields(r, dot, var->value, n, 1, ops, ret);
    }
    *ret = var->value;
    return !has_operands(ops) ||
        render_fail(r, "the variable %.*s takes no arguments", TEXT_ARG(n->u.path.names[0]));
}

/* Yields the value of n, which gets the operands if it is a function or a method. */
static bool eval_operand(struct render *r, const struct value *dot, const struct node *n,
    const struct operands *ops, struct value *ret)
{
    struct value base;

    r->at = n;
    switch (n->kind) {
    case NODE_IDENTIFIER:
        return eval_call(r, dot, n->u.ident.function, NULL, n, ops, ret);
    case NODE_FIELD:
        return eval_fields(r, dot, *dot, n, 0, ops, ret);
    case NODE_VARIABLE:
        return eval_variable(r, dot, n, ops, ret);
    case NODE_CHAIN:
        return eval_operand(r, dot, n->u.path.base, &no_operands, &base) &&
            eval_fields(r, dot, base, n, 0, ops, ret);
    default:
        break;
    }
    if (has_operands(ops)) {
        return render_fail(
            r, "only a function takes arguments, and it stands first, as in {{eq .a .b}}");
    }
    switch (n->kind) {
    case NODE_PIPE:
        return eval_pipe(r, dot, n, ret);
    case NODE_DOT:
        *ret = *dot;
        return true;
    case NODE_BOOL:
        *ret = value_bool(n->u.truth);
        return true;
    case NODE_STRING:
        *ret = value_string(n->u.string);
        return true;
    case NODE_NUMBER:
        *ret = n->u.number.is_float_form ? value_float(n->u.number.f) : value_int(n->u.number.i);
        return true;
    default:
        decree_assert(n->kind == NODE_NIL);
        *ret = value_none();
        return true;
    }
}

/* Yields one argument, checked against its parameter. */
static bool eval_arg(
    struct render *r, const struct value *dot, char param, const struct node *n, struct value *ret)
{
    bool ok = eval_enter(r);

    if (ok && param == 'i' && n->kind == NODE_NUMBER && n->u.number.is_int) {
        *ret = value_int(n->u.number.i); /* 1e3 is an int where a function wants an int */
    } else {
        ok = ok && eval_operand(r, dot, n, &no_operands, ret);
        r->at = n;
        ok = ok && convert_arg(r, param, ret);
    }
    decree_assert(r->depth > 0);
    r->depth--;
    return ok;
}

/* ---- pipelines ---- */

static bool declare(struct render *r, const struct node *pipe, const struct value *v)
{
    decree_assert(pipe->kind == NODE_PIPE && pipe->u.pipeline.decl.n <= 2);
    for (const struct node *d = pipe->u.pipeline.decl.first; d != NULL; d = d->next) {
        struct bytes name = d->u.path.names[0];

        if (!pipe->u.pipeline.is_assign) {
            eval_push(r, name, v);
        } else if (!eval_assign(r, name, v)) {
            return false;
        }
    }
    return true;
}

static bool eval_commands(
    struct render *r, const struct value *dot, const struct node *pipe, struct value *ret)
{
    struct value v = value_none(), piped;

    decree_assert(pipe->u.pipeline.commands.n > 0);
    for (const struct node *c = pipe->u.pipeline.commands.first; c != NULL; c = c->next) {
        const struct node *first = c->u.args.first; /* the parser refuses an empty command */
        struct operands ops = {.args = first->next, .n = c->u.args.n - 1};

        if (c != pipe->u.pipeline.commands.first) {
            piped = v;
            ops.piped = &piped;
        }
        if (!eval_operand(r, dot, first, &ops, &v)) {
            return false;
        }
        if (v.type == VALUE_NIL) {
            v.type = VALUE_NONE;
        }
    }
    *ret = v;
    return declare(r, pipe, &v);
}

bool eval_pipe(
    struct render *r, const struct value *dot, const struct node *pipe, struct value *ret)
{
    bool ok;

    decree_assert(pipe->kind == NODE_PIPE && pipe->u.pipeline.commands.first != NULL);
    r->at = pipe;
    ok = eval_enter(r) && eval_commands(r, dot, pipe, ret);
    r->depth--;
    return ok;
}
