/* The functions that templates call: those of Go's text/template, those of confd, and the methods
 * of a time. A signature has one letter for each parameter:
 *     s  string            i  int                a  any value
 *     S  list of strings   L  list of any kind   v  any value, or no value
 *     P  list of pairs     .  (at the end) the last parameter takes any number of values, or none
 */
#ifndef DECREE_TEMPLATES_FUNCTION_H
#define DECREE_TEMPLATES_FUNCTION_H

#include "render.h"

struct call {
    const struct value *self; /* the time of a method, else NULL */
    const struct value *args; /* checked against the signature */
    size_t n;
    int variant; /* of the function */
};

struct function {
    const char *name;
    const char *params;
    /* Yields ret, or returns false after call_fail. r->scratch is empty at the start. NULL for
     * `and` and `or`, which stop at the first argument with the truth of their variant. */
    bool (*run)(struct render *r, const struct call *c, struct value *ret);
    int variant; /* tells functions with the same `run` apart; its comment has the meaning */
};

/* A table ends with a row without a name. */
extern const struct function functions_builtin[]; /* function_builtin.c */
extern const struct function functions_confd[];   /* function_confd.c */
extern const struct function functions_keys[];    /* function_keys.c */
extern const struct function methods_time[];      /* method_time.c */

/* Returns a function of a configuration template; NULL when there is none of this name. */
const struct function *function_find_confd(struct bytes name);
/* Likewise, among the functions of the language: they reach neither the store nor the host. */
const struct function *function_find_builtin(struct bytes name);
/* Likewise, among the methods of a time. */
const struct function *function_find_method(struct bytes name);
/* Some functions of Go are missing here. Returns the text to write instead of such a function;
 * NULL for other names. */
const char *function_substitute(struct bytes name);

/* Returns the name of a parameter's type, for messages. */
const char *param_type_name(char letter);
/* Whether a value of the type can be passed as it is. */
bool param_accepts(char letter, enum value_type type);

/* function_compare.c */
bool function_eq(struct render *r, const struct call *c, struct value *ret);
enum { ORDER_LESS = 0, ORDER_GREATER = 1, ORDER_OR_EQUAL = 2 }; /* variants of function_order */
bool function_order(struct render *r, const struct call *c, struct value *ret);

/* function_json.c */
bool function_json(struct render *r, const struct call *c, struct value *ret);

#endif
