/* eq ne lt le gt ge. As in Go, both sides must be of one kind: an int never equals a float64, and a
 * comparison of the two is an error. Numbers from JSON are float64. */
#include "function.h"

static bool fail_kinds(struct render *r, const struct value *a, const struct value *b)
{
    bool number = (value_kind(a) == KIND_INT && value_kind(b) == KIND_FLOAT) ||
        (value_kind(a) == KIND_FLOAT && value_kind(b) == KIND_INT);
    const char *remedy = NULL;

    decree_assert(value_kind(a) != value_kind(b));
    if (number) {
        remedy = "numbers from JSON are float64, so write 80.0 for 80";
    } else if ((a->is_of_yaml && a->type == VALUE_BOOL) ||
        (b->is_of_yaml && b->type == VALUE_BOOL)) {
        remedy = "yes, no, on and off without quotes are bools in YAML";
    }
    (void)call_fail(
        r, "cannot compare %s with %s", value_type_name(a->type), value_type_name(b->type));
    diagnostic_set(&r->call_error.remedy, remedy);
    return false;
}

/* The author of a file of values has not chosen between 2, 2.0 and "2" with a template in mind. */
static bool align(struct render *r, struct value *a, struct value *b)
{
    if (a->type == b->type || (!a->is_of_yaml && !b->is_of_yaml)) {
        return true;
    }
    if (a->type == VALUE_INT && b->type == VALUE_FLOAT) {
        *a = value_float((double)a->u.i);
    } else if (a->type == VALUE_FLOAT && b->type == VALUE_INT) {
        *b = value_float((double)b->u.i);
    } else if (a->type == VALUE_STRING && b->type != VALUE_BOOL) {
        return value_make_text(r, b);
    } else if (b->type == VALUE_STRING && a->type != VALUE_BOOL) {
        return value_make_text(r, a);
    }
    return true;
}

static bool equal(struct render *r, const struct value *a, const struct value *b, bool *ret)
{
    enum value_kind kind = value_kind(a);

    if (value_is_nil(a) || value_is_nil(b)) {
        *ret = value_is_nil(a) && value_is_nil(b);
        return true;
    }
    if (kind != value_kind(b)) {
        return fail_kinds(r, a, b);
    }
    decree_assert(kind != KIND_NONE);
    switch (kind) {
    case KIND_BOOL:
        *ret = a->u.b == b->u.b;
        return true;
    case KIND_INT:
        *ret = a->u.i == b->u.i;
        return true;
    case KIND_FLOAT:
        *ret = a->u.f == b->u.f;
        return true;
    case KIND_STRING:
        *ret = bytes_eq(a->u.s, b->u.s);
        return true;
    case KIND_STRUCT:
        if (a->type == VALUE_PAIR && b->type == VALUE_PAIR) {
            *ret = bytes_eq(a->u.pair->key, b->u.pair->key) &&
                bytes_eq(a->u.pair->value, b->u.pair->value);
            return true;
        }
        /* fall through */
    default:
        return call_fail(
            r, "expected strings, numbers, bools or pairs, got %s", value_type_name(a->type));
    }
}

static bool less(struct render *r, const struct value *a, const struct value *b, bool *ret)
{
    decree_assert(ret != NULL);
    if (value_kind(a) != value_kind(b)) {
        return fail_kinds(r, a, b);
    }
    switch (value_kind(a)) {
    case KIND_INT:
        *ret = a->u.i < b->u.i;
        return true;
    case KIND_FLOAT:
        *ret = a->u.f < b->u.f;
        return true;
    case KIND_STRING:
        *ret = bytes_cmp(a->u.s, b->u.s) < 0;
        return true;
    default:
        return call_fail(r, "expected a string or a number, got %s", value_type_name(a->type));
    }
}

/* eq a b c: whether a equals b or c. Variant: the result for equal values. */
bool function_eq(struct render *r, const struct call *c, struct value *ret)
{
    bool is_equal = false;

    decree_assert(c->n >= 1);
    if (c->n < 2) {
        return call_fail(r, "expected two values or more");
    }
    for (size_t i = 1; i < c->n && !is_equal; i++) {
        struct value a = c->args[0], b = c->args[i];

        if (!align(r, &a, &b) || !equal(r, &a, &b, &is_equal)) {
            return false;
        }
    }
    *ret = value_bool(is_equal == (c->variant != 0));
    return true;
}

static bool is_scalar(const struct value *v)
{
    return value_kind(v) < KIND_LIST;
}

bool value_equals(struct render *r, struct value a, struct value b, bool *ret)
{
    *ret = false;
    if (!is_scalar(&a) || !is_scalar(&b)) {
        return true;
    }
    if (value_kind(&a) == KIND_FLOAT || value_kind(&b) == KIND_FLOAT) {
        a = a.type == VALUE_INT ? value_float((double)a.u.i) : a;
        b = b.type == VALUE_INT ? value_float((double)b.u.i) : b;
    }
    if (!align(r, &a, &b)) {
        return false;
    }
    return value_kind(&a) != value_kind(&b) || equal(r, &a, &b, ret);
}

bool function_order(struct render *r, const struct call *c, struct value *ret)
{
    bool greater = (c->variant & ORDER_GREATER) != 0, strict = (c->variant & ORDER_OR_EQUAL) == 0;
    struct value sides[] = {c->args[greater], c->args[!greater]}, *low = sides, *high = sides + 1;

    decree_assert(c->n == 2);
    *ret = value_bool(false);
    /* As texts, 10 would be less than 9. */
    if (low->type != VALUE_STRING && high->type != VALUE_STRING && !align(r, low, high)) {
        return false;
    }
    return less(r, low, high, &ret->u.b) && (ret->u.b || strict || equal(r, low, high, &ret->u.b));
}
