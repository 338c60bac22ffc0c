/* One render: its memory, its limits, its place in the template, and its errors. The evaluator and
 * the functions share it. A function that returns false has recorded an error with render_fail or
 * call_fail, and the render ends. */
#ifndef DECREE_TEMPLATES_RENDER_H
#define DECREE_TEMPLATES_RENDER_H

#include "node.h"
#include "value.h"

enum {
    /* Templates that call templates: real templates stay below ten; a recursion over a tree of keys
     * is as deep as its keys have parts. */
    TEMPLATE_DEPTH_MAX = 500,
    /* Actions, pipelines and calls inside one another, over all templates. The stack sets the
     * bound: a level takes about 500 bytes, and a few times as much under sanitizers. */
    EVAL_DEPTH_MAX = 2000,
};

struct variable {
    struct bytes name;
    struct value value;
};

struct reference;

struct render {
    const struct template *t;
    const struct template_env *env;
    struct template_limits limits; /* without zeros */
    struct arena arena;            /* all values; limits.memory_bytes_max is its ceiling */
    struct strbuf *out;            /* the caller's */
    size_t out_bytes_max;          /* limit of out->len, earlier contents of out included */
    struct strbuf scratch;         /* of the running function; functions do not nest */
    uint64_t steps;
    uint32_t depth, template_depth;
    struct variable *vars; /* owned; a stack */
    size_t n_vars, cap_vars;
    size_t vars_base;         /* where the variables of the running definition begin */
    const struct node *at;    /* the node being evaluated, for messages */
    struct diagnostic call_error; /* of call_fail, without a place */
    struct err *err;          /* the caller's, may be NULL */
    bool has_failed;  /* the first message stays: it names the place in an included template */
    int failure;      /* the result of a failed render */
    struct value pad; /* the map of consul-template's `scratch`, once it is used */
    struct line_origins *origins; /* of `out`, or of the texts that an action makes; or NULL */
    struct missing_field {
        const struct value_map *map; /* NULL: the running action has missed no field */
        struct bytes name;
    } missing;
    bool lacks_own_entry;        /* a map has no entry for a host that is only made up */
    struct hmap references;      /* owned: the values with !template so far (reference.c) */
    struct reference *reference; /* the innermost of them that is being rendered; or NULL */
};

/* Ends the render with "NAME:LINE:COL: in {{…}}: message". Returns false. */
_printf_(2, 3) bool render_fail(struct render *r, const char *fmt, ...);
/* Ends the render with the error of call_fail. `function` names the failed call, or is NULL. */
bool render_fail_call(struct render *r, const char *function);
/* For functions: the evaluator adds the place and the function's name. Returns false. */
_printf_(2, 3) bool call_fail(struct render *r, const char *fmt, ...);
/* As call_fail, with the error of a value's template or of another library. */
bool call_fail_with(struct render *r, const struct err *e);
bool call_fail_memory(struct render *r);

/* Counts n steps of work. Returns false, after call_fail, when the render has done too much.
 * Functions count each kind of work that grows with the keyspace or with a value. */
bool render_steps_left(struct render *r, uint64_t n);

/* Returns how many bytes values may still take. */
static inline size_t render_memory_left(const struct render *r)
{
    decree_assert(r->arena.limit == r->limits.memory_bytes_max);
    return r->limits.memory_bytes_max - MIN(r->arena.used, r->limits.memory_bytes_max);
}

/* Yields a string with a copy of s. */
bool return_copy(struct render *r, struct bytes s, struct value *ret);
/* Yields the text in r->scratch, or fails when complete is false: the text was cut at a limit. */
bool return_scratch(struct render *r, bool complete, struct value *ret);
/* Yields a list of n zeroed items. type is a type of lists. */
bool return_list(struct render *r, enum value_type type, size_t n, struct value *ret);

/* collection.c */

/* Turns a number or a bool from `value` into its text. Leaves other values alone. */
bool value_make_text(struct render *r, struct value *v);
/* Yields an empty map. `missing` is as in struct value_map. */
bool return_map(struct render *r, enum value_type missing, struct value *ret);
/* Yields a record with a copy of the fields, which FIELD makes. */
bool return_record(struct render *r, const char *name, const struct value_map_entry *fields,
    size_t n, struct value *ret);
#define FIELD(name, v)                                                                             \
    {                                                                                              \
        .key = BYTES_INIT(name), .value = (v)                                                      \
    }
/* Yields the value of a key that the map lacks. */
bool return_missing(struct render *r, const struct value_map *m, struct value *ret);
/* Adds or replaces an entry. m is no record. */
bool map_put(struct render *r, struct value_map *m, struct bytes key, struct value v);
/* Yields the map below this key, which is added if needed. Fails if the key has another value. */
bool map_descend(struct render *r, struct value_map *m, struct bytes key, struct value_map **ret);
/* The list must have begun empty, and no template may have seen it yet. */
bool list_append(struct render *r, struct value_list *list, struct value v);

#endif
