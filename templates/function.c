/* Finds functions by name, and matches types with the letters of signatures. A linear search is
 * enough: only the parser looks for functions, and a method is one of ten. */
#include "function.h"

static const struct function *find_in(const struct function *table, struct bytes name)
{
    for (const struct function *f = table; f->name != NULL; f++) {
        if (bytes_eq(name, bytes_str(f->name))) {
            decree_assert(f->run != NULL || table == functions_builtin);
            return f;
        }
    }
    return NULL;
}

const struct function *function_find_builtin(struct bytes name)
{
    decree_assert(name.len > 0);
    return find_in(functions_builtin, name);
}

const struct function *function_find_confd(struct bytes name)
{
    const struct function *f = find_in(functions_confd, name);

    decree_assert(name.len > 0);
    if (f == NULL) {
        f = find_in(functions_keys, name);
    }
    return f != NULL ? f : function_find_builtin(name);
}

const struct function *function_find_method(struct bytes name)
{
    decree_assert(name.len > 0);
    return find_in(methods_time, name);
}

const char *function_substitute(struct bytes name)
{
    static const struct {
        const char *name, *substitute;
    } lacking[] = {
        {"call", "the name of the function itself"},
        {"js", "printf \"%q\""},
        {"slice", "printf \"%.5s\" for the first 5 characters, or split and index"},
    };

    decree_assert(name.len > 0);
    for (size_t i = 0; i < ARRAY_SIZE(lacking); i++) {
        if (bytes_eq(name, bytes_str(lacking[i].name))) {
            return lacking[i].substitute;
        }
    }
    return NULL;
}

/* By the letter of a parameter. */
static const struct {
    enum value_type type, other_type;
} params[] = {
    ['s'] = {VALUE_STRING, VALUE_STRING},
    ['i'] = {VALUE_INT, VALUE_INT},
    ['S'] = {VALUE_STRINGS, VALUE_STRINGS},
    ['L'] = {VALUE_ANYS, VALUE_STRINGS},
    ['P'] = {VALUE_PAIRS, VALUE_PAIR_LIST},
};

const char *param_type_name(char letter)
{
    decree_assert(strchr("siSLP", letter) != NULL);
    return value_type_name(params[(size_t)letter].type);
}

bool param_accepts(char letter, enum value_type type)
{
    if (letter == 'v' || letter == 'a') {
        return letter == 'v' || type != VALUE_NONE;
    }
    decree_assert((size_t)letter < ARRAY_SIZE(params) && params[(size_t)letter].type != VALUE_NONE);
    return type == params[(size_t)letter].type || type == params[(size_t)letter].other_type;
}
