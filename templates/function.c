/* Finds functions by name, and matches types with the letters of signatures. A linear search is
 * enough: only the parser looks for functions, and a method is one of ten. */
#include "function.h"

#include <fnmatch.h>

const struct function *function_find_in(const struct function *table, struct bytes name)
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
    return function_find_in(functions_builtin, name);
}

static const struct function *find_in_dialect(
    const struct function *const own[3], struct bytes name)
{
    const struct function *const tables[] = {
        own[0], own[1], own[2], functions_builtin, functions_catalog, functions_host};
    const struct function *f = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(tables) && f == NULL; i++) {
        f = function_find_in(tables[i], name);
    }
    return f;
}

const struct function *function_find_confd(struct bytes name)
{
    static const struct function *const own[] = {functions_keys, functions_confd, functions_text};
    const struct function *f = find_in_dialect(own, name);

    return f != NULL ? f : function_find_in(functions_question, name);
}

/* A host learns a value only in a render. By then it must know the includes, the parts of the
 * catalog, and whether the time or the stamp counts. The other functions here reach into the host.
 */
const struct function *function_find_for_value(struct bytes name)
{
    static const char *const lacking[] = {"include", "stamp", "datetime", "getenv", "fileExists",
        "lookupIP", "lookupIPV4", "lookupIPV6", "lookupSRV"};
    const struct function *f = function_find_confd(name);

    if (f == NULL || function_find_in(functions_catalog, name) != NULL) {
        return NULL;
    }
    return names_find(lacking, ARRAY_SIZE(lacking), f->name) < 0 ? f : NULL;
}

const struct function *function_find_consul(struct bytes name)
{
    static const struct function *const own[] = {
        functions_consul_keys, functions_consul, functions_consul_lists};

    return find_in_dialect(own, name);
}

const struct function *function_find_method(
    const struct render *r, const struct value *v, struct bytes name)
{
    if (v->type == VALUE_MAP && r->pad.type == VALUE_MAP && v->u.map == r->pad.u.map) {
        return function_find_in(methods_scratch, name);
    }
    if (v->type == VALUE_STRINGS) {
        return function_find_in(methods_strings, name);
    }
    return v->type == VALUE_TIME ? function_find_in(methods_time, name) : NULL;
}

const char *function_substitute(enum template_dialect dialect, struct bytes name)
{
    static const char vault[] = "key, or Vault Agent for this file: Decree does not read Vault";
    static const char mesh[] = "service, and keys for certificates: Decree has no Consul Connect";
    static const struct {
        bool is_of_consul;
        const char *pattern, *substitute;
    } lacking[] = {
        {false, "call", "the name of the function itself"},
        {false, "js", "printf \"%q\""},
        {true, "secret", vault},
        {true, "secrets", vault},
        {true, "vault", vault},
        {true, "pkiCert", vault},
        {true, "nomad*", "service or key: Decree does not read Nomad"},
        {true, "connect", mesh},
        {true, "caLeaf", mesh},
        {true, "caRoots", mesh},
        {true, "plugin", "key or file for the program's output: a template runs no programs"},
        {true, "writeToFile", "a template for each file, or a set of files"},
        {true, "sockaddr", "hostAddress"},
        {true, "sprig_*", "consul-template's own functions"},
        {true, "spew_*", "toJSONPretty"},
        {true, "toTOML", "range"},
    };
    _cleanup_free_ char *text = xstrndup((const char *)name.data, name.len);

    for (size_t i = 0; i < ARRAY_SIZE(lacking); i++) {
        if ((!lacking[i].is_of_consul || dialect == TEMPLATE_CONSUL) &&
            fnmatch(lacking[i].pattern, text, 0) == 0) {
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
