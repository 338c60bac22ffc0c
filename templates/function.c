/* Finds functions by name, and matches types with the letters of signatures. A linear search is
 * enough: only the parser looks for functions, and a method is one of ten. */
#include "function.h"

static const struct function *find_in(const struct function *table, struct bytes name)
{
    for (const struct function *f = table; f->name != NULL; f++) {
        if (bytes_eq(name, bytes_str(f->name))) {
            decree_assert((f->run != NULL) == (f->special == FUNCTION_PLAIN));
            return f;
        }
    }
    return NULL;
}

const struct function *function_find_builtin(struct bytes name)
{
    return find_in(functions_builtin, name);
}

const struct function *function_find_confd(struct bytes name)
{
    const struct function *f = find_in(functions_confd, name);

    if (f == NULL) {
        f = find_in(functions_keys, name);
    }
    return f != NULL ? f : function_find_builtin(name);
}

const struct function *function_find_method(struct bytes name)
{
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

    for (size_t i = 0; i < ARRAY_SIZE(lacking); i++) {
        if (bytes_eq(name, bytes_str(lacking[i].name))) {
            return lacking[i].substitute;
        }
    }
    return NULL;
}

const char *param_type_name(char letter)
{
    switch (letter) {
    case 's':
        return "string";
    case 'i':
        return "int";
    case 'S':
        return "list of strings";
    case 'P':
        return "list of pairs";
    default:
        decree_assert(letter == 'L');
        return "list";
    }
}

bool param_accepts(char letter, enum value_type type)
{
    switch (letter) {
    case 's':
        return type == VALUE_STRING;
    case 'i':
        return type == VALUE_INT;
    case 'S':
        return type == VALUE_STRINGS;
    case 'L':
        return type == VALUE_STRINGS || type == VALUE_ANYS;
    case 'P':
        return type == VALUE_PAIR_LIST || type == VALUE_PAIRS;
    case 'a':
        return type != VALUE_NONE;
    default:
        decree_assert(letter == 'v');
        return true;
    }
}
