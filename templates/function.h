/* The functions that templates call: those of Go's text/template, those of each dialect, and
 * methods. A signature has one letter for each parameter:
 *     s  string            i  int                a  any value
 *     S  list of strings   L  list of any kind   v  any value, or no value
 *     P  list of pairs     .  (at the end) the last parameter takes any number of values, or none
 */
#ifndef DECREE_TEMPLATES_FUNCTION_H
#define DECREE_TEMPLATES_FUNCTION_H

#include "render.h"

struct call {
    const struct value *self; /* of a method, else NULL */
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
extern const struct function functions_builtin[];      /* function_builtin.c */
extern const struct function functions_confd[];        /* function_confd.c */
extern const struct function functions_keys[];         /* function_keys.c */
extern const struct function functions_text[];         /* function_text.c */
extern const struct function functions_question[];     /* function_question.c */
extern const struct function functions_host[];         /* both dialects; function_host.c */
extern const struct function functions_catalog[];      /* both dialects; function_catalog.c */
extern const struct function functions_consul[];       /* consul_text.c */
extern const struct function functions_consul_keys[];  /* consul_keys.c */
extern const struct function functions_consul_lists[]; /* consul_lists.c */
extern const struct function methods_scratch[];        /* consul_lists.c */
extern const struct function methods_strings[];        /* consul_lists.c */
extern const struct function methods_time[];           /* method_time.c */

/* Returns a function of a configuration template; NULL when there is none of this name. */
const struct function *function_find_confd(struct bytes name);
const struct function *function_find_consul(struct bytes name);
/* Likewise, for a value with !template. */
const struct function *function_find_for_value(struct bytes name);
/* Likewise, in a table. */
const struct function *function_find_in(const struct function *table, struct bytes name);
/* Likewise, among the functions of the language: they reach neither the store nor the host. */
const struct function *function_find_builtin(struct bytes name);
/* Likewise, among the methods of v. */
const struct function *function_find_method(
    const struct render *r, const struct value *v, struct bytes name);
/* Some functions of Go and of consul-template are missing here. Returns the text to write instead
 * of such a function; NULL for other names. */
const char *function_substitute(enum template_dialect dialect, struct bytes name);

/* function_advice.c */
/* For a keyword of Jinja, such as endif: the text to write instead. NULL for other names. */
const char *function_keyword_for(struct bytes name);
/* The remedy for a name that `find` does not know, the caller's; or NULL. */
char *function_advise(const struct function *(*find)(struct bytes name), struct bytes name);

/* Returns the name of a parameter's type, for messages. */
const char *param_type_name(char letter);
/* Whether a value of the type can be passed as it is. */
bool param_accepts(char letter, enum value_type type);

/* function_compare.c */
bool function_eq(struct render *r, const struct call *c, struct value *ret);
/* As eq, but values of different kinds are only unequal. */
bool value_equals(struct render *r, struct value a, struct value b, bool *ret);
enum { ORDER_LESS = 0, ORDER_GREATER = 1, ORDER_OR_EQUAL = 2 }; /* variants of function_order */
bool function_order(struct render *r, const struct call *c, struct value *ret);

/* function_json.c */
bool function_json(struct render *r, const struct call *c, struct value *ret);

/* function_confd.c */
bool function_split(struct render *r, const struct call *c, struct value *ret);
bool function_join(struct render *r, const struct call *c, struct value *ret);
bool function_case(struct render *r, const struct call *c, struct value *ret);
bool function_replace(struct render *r, const struct call *c, struct value *ret);
bool function_trim_suffix(struct render *r, const struct call *c, struct value *ret);
bool function_parse_bool(struct render *r, const struct call *c, struct value *ret);
bool function_atoi(struct render *r, const struct call *c, struct value *ret);
bool function_compute(struct render *r, const struct call *c, struct value *ret);
bool function_divide(struct render *r, const struct call *c, struct value *ret);
bool function_seq(struct render *r, const struct call *c, struct value *ret);
bool function_base64_encode(struct render *r, const struct call *c, struct value *ret);
bool function_base64_decode(struct render *r, const struct call *c, struct value *ret);
bool function_datetime(struct render *r, const struct call *c, struct value *ret);

/* function_text.c */
enum { TRIM_LEFT = 1, TRIM_RIGHT = 2, TRIM_BOTH = 3 };
bool function_trim(struct render *r, const struct call *c, struct value *ret);
bool function_trim_prefix(struct render *r, const struct call *c, struct value *ret);
bool function_indent(struct render *r, const struct call *c, struct value *ret);
bool function_defined(struct render *r, const struct call *c, struct value *ret);
enum { DIGEST_SHA256, DIGEST_SHA1, DIGEST_MD5 }; /* the variants of function_digest */
bool function_digest(struct render *r, const struct call *c, struct value *ret);

/* function_regex.c */
bool function_regex_find(struct render *r, const struct call *c, struct value *ret);
bool function_regex_replace(struct render *r, const struct call *c, struct value *ret);

/* function_encode.c */
enum { ENCODE_PRETTY = 1, ENCODE_FOR_HTML = 2 };
bool function_to_json(struct render *r, const struct call *c, struct value *ret);
bool function_to_yaml(struct render *r, const struct call *c, struct value *ret);

/* function_keys.c */
/* Fails, unless the environment has a stand-in. */
bool return_missing_key(struct render *r, struct bytes key, struct value *ret);
/* Tells the caller that the render ends because this key is missing. */
void render_note_missing_key(const struct render *r, struct bytes key);

/* function_value.c */
bool function_value(struct render *r, const struct call *c, struct value *ret);
/* Yields VALUE_NONE for a missing key. */
bool value_read(struct render *r, struct bytes key, struct value *ret);
bool value_members(struct render *r, const struct template_set *set);
/* The truth of a value in `when`, where the texts "0" and "no" are false too. */
bool value_switches_on(const struct value *v);

/* reference.c */
/* Renders the text of a value with !template. place: "FILE:LINE". */
bool reference_render(
    struct render *r, const char *place, struct value_pair value, struct value *ret);
/* Fails if a value refers to a key that its file may not read. */
bool reference_check_key(struct render *r, struct bytes key);
/* Places a diagnostic about this line of the value's template at the value in its file. */
void reference_locate(const struct reference *x, unsigned line, struct diagnostic *d);
void references_deinit(struct render *r);

/* observe.c */
void observe_range(struct render *r, const struct value *v);
/* The condition of this `if` or `with` has the value v, which counts as false. */
void observe_skip(struct render *r, const struct node *branch, const struct value *v);
/* The template asks for this key, which lacks the prefix; or for a field of a map. */
void observe_key(struct render *r, struct bytes key);
void observe_field(struct render *r, const struct value_map *m, struct bytes name, bool is_found);
void observe_output(struct render *r, const struct value *v);
void observe_derived(struct render *r, struct value input, const struct value *output);
void observe_call(
    struct render *r, const struct function *f, const struct call *c, const struct value *result);

/* function_yaml.c */
bool function_yaml(struct render *r, const struct call *c, struct value *ret);

/* template_needs.c */
bool function_include(struct render *r, const struct call *c, struct value *ret);

/* consul_lists.c */
bool function_by_tag(struct render *r, const struct call *c, struct value *ret);

/* function_host.c */
struct template_host render_host(struct render *r);
const char *render_address(struct render *r);

#endif
