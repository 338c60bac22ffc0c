/* The values of a render. A value is small and is copied freely. Its pointers lead into the
 * render's arena, or to bytes that the environment's callbacks gave; both live until the render
 * ends. */
#ifndef DECREE_TEMPLATES_VALUE_H
#define DECREE_TEMPLATES_VALUE_H

#include "arena.h"
#include "bytes.h"
#include "gotime.h"

/* type, name in messages and in the output of printf, kind */
#define VALUE_TYPES(X)                                                                             \
    X(NONE, "nothing", NONE) /* missing: {{.x}} prints <no value> */                               \
    X(NIL, "null", NONE)     /* null in JSON: prints <nil> inside its list */                      \
    X(BOOL, "bool", BOOL)                                                                          \
    X(INT, "int", INT)                                                                             \
    X(MONTH, "month", INT)                                                                         \
    X(WEEKDAY, "weekday", INT)                                                                     \
    X(FLOAT, "float64", FLOAT)                                                                     \
    X(STRING, "string", STRING)                                                                    \
    X(ANYS, "list", LIST)                                                                          \
    X(STRINGS, "list of strings", LIST)                                                            \
    X(PAIR_LIST, "list of pairs", LIST)                                                            \
    X(PAIRS, "list of pairs", LIST) /* the result of gets, which reverse leaves as it is */        \
    X(MAP, "map", MAP)                                                                             \
    X(PAIR, "pair", STRUCT)                                                                        \
    X(TIME, "time", STRUCT)

enum value_type {
#define X(name, text, kind) VALUE_##name,
    VALUE_TYPES(X)
#undef X
};

enum value_kind {
    KIND_NONE,
    KIND_BOOL,
    KIND_INT,
    KIND_FLOAT,
    KIND_STRING,
    KIND_LIST,
    KIND_MAP,
    KIND_STRUCT,
};

struct value_list;
struct value_map;
struct value_pair;

struct value {
    enum value_type type;
    bool is_of_yaml; /* from `value`: a number or a bool also serves as a text */
    bool is_stand_in; /* an empty value for a missing entry of a map */
    bool is_false_word; /* a text such as "off" in the place of a bool: false in conditions */
    union {
        bool b;
        int64_t i; /* of each kind of integer */
        struct {
            double f;
            const char *written; /* with is_of_yaml: 1.10 keeps its digits */
        };
        struct bytes s;
        struct value_list *list;
        struct value_map *map;
        const struct value_pair *pair;
        const struct gotime *time;
    } u;
};

/* Values share a list, as slices do in Go: reverse and the sorts change it for each of them. */
struct value_list {
    struct value *items;
    size_t len;
};

struct value_map_entry {
    struct bytes key;
    struct value value;
    size_t order; /* position in the source: of equal keys the last wins */
};

struct value_map {
    struct value_map_entry *entries; /* ascending by key; all keys differ */
    size_t len;
    size_t cap;              /* of map_put */
    enum value_type missing; /* a missing key gives the empty value of this type, as in Go */
    /* Not NULL: the map stands for a struct of Go, with this name in messages. Its entries have the
     * order of the fields, and any other name is an error. */
    const char *record;
    struct bytes key;  /* of a map from `value`, with the prefix; else empty */
    size_t n_hidden;   /* further fields of a record, which only their names reach */
    bool has_int_keys; /* keys are digits, and ascend as numbers */
    bool is_by_number; /* the same, but a template sees them as texts */
    bool is_list;      /* ... and they are the positions of a list */
};

struct value_pair {
    struct bytes key, value;
};

static inline struct value value_none(void)
{
    return (struct value){.type = VALUE_NONE};
}
static inline struct value value_bool(bool b)
{
    return (struct value){.type = VALUE_BOOL, .u.b = b};
}
static inline struct value value_int(int64_t i)
{
    return (struct value){.type = VALUE_INT, .u.i = i};
}
static inline struct value value_float(double f)
{
    decree_assert(__builtin_isfinite(f)); /* literals and JSON have no other numbers */
    return (struct value){.type = VALUE_FLOAT, .u.f = f};
}
static inline struct value value_string(struct bytes s)
{
    decree_assert(s.data != NULL || s.len == 0);
    return (struct value){.type = VALUE_STRING, .u.s = s};
}

enum value_kind value_kind(const struct value *v);
const char *value_type_name(enum value_type type);
/* Whether if, with, and, or and not take v for true: everything but false, 0, empty and missing. */
bool value_truth(const struct value *v);
/* The length of a string, a list or a map; -1 for other values. */
int64_t value_len(const struct value *v);
static inline bool value_is_nil(const struct value *v)
{
    decree_assert(v->type <= VALUE_TIME);
    return v->type == VALUE_NONE || v->type == VALUE_NIL;
}

static inline bool value_is_plain_map(const struct value *v)
{
    return v->type == VALUE_MAP && v->u.map->record == NULL;
}

/* Makes a map of n entries, whose order must be set; the map keeps them. Returns NULL when the
 * arena's ceiling is reached. */
struct value_map *value_map_new(struct arena *a, struct value_map_entry *entries, size_t n);
/* The key of entry i, as a template sees it. */
struct value value_map_key(const struct value_map *m, size_t i);
/* Returns NULL when there is no such key. */
const struct value *value_map_get(const struct value_map *m, struct bytes key);

#endif
