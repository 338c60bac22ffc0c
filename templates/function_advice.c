/* What a person may have meant by an unknown function: a name of Helm or Jinja, or a typo. */
#include <strings.h>

#include "function.h"
#include "suggest.h"

struct habit {
    const char *names; /* each between blanks */
    const char *text;
};

static const struct habit keywords[] = {
    {" endif endfor endrange endwith endblock fi done ", "end"},
    {" elif elsif elseif ", "else if"},
    {" for foreach ", "range LIST, and a dot for its item"},
    {" none None null ", "nil"},
};

static const struct habit habits[] = {
    {" upper ", "toUpper"},
    {" lower ", "toLower"},
    {" first ", "index LIST 0"},
    {" last ", "index LIST (sub (len LIST) 1)"},
    {" rest ", "slice LIST 1"},
    {" dict ", "map"},
    {" tuple ", "list"},
    {" hosts groups ", "groupHosts \"GROUP\""},
    {" hostvars ", "index (value \"/MAP\") hostname"},
    {" quote ", "printf \"%q\""},
    {" squote ", "printf \"'%s'\""},
    {" toString string cat concat ", "print"},
    {" format ", "printf"},
    {" int int64 toInt ", "atoi"},
    {" bool toBool ", "parseBool"},
    {" length count size ", "len"},
    {" b64enc b64encode ", "base64Encode"},
    {" b64dec b64decode ", "base64Decode"},
    {" to_json tojson toRawJson ", "toJson"},
    {" to_nice_json ", "toPrettyJson"},
    {" to_yaml to_nice_yaml ", "toYaml"},
    {" fromJson from_json ", "json"},
    {" splitList ", "split TEXT SEPARATOR"},
    {" sortAlpha dictsort ", "sort"},
    {" hasKey ", "has MAP NAME"},
    {" ternary ", "if, else and end"},
    {" coalesce ", "or A B"},
    {" empty ", "not"},
    {" required mandatory lookup ", "value \"/path/name\", which fails for a missing value"},
    {" cget cgets cgetv cgetvs ", "value, and keep the key as a secret of Decree"},
    {" ansible_managed ", "a text of your own, such as Managed by Decree"},
    {" tpl ", "!template before the value in its YAML"},
    {" until untilStep ", "seq FIRST LAST"},
    {" add1 ", "add N 1"},
    {" now ", "datetime"},
    {" basename ", "base"},
    {" dirname ", "dir"},
    {" regex_replace regexReplace ", "regexReplaceAll PATTERN TEXT NEW"},
    {" regex_search ", "regexFind PATTERN TEXT"},
    {" trimAll strip ", "trim TEXT CHARACTERS"},
    {" substr trunc truncate ", "slice TEXT FROM TO"},
};

static const char *find_habit(const struct habit *table, size_t n, struct bytes name)
{
    _cleanup_free_ char *word = xasprintf(" %.*s ", (int)name.len, (const char *)name.data);

    for (size_t i = 0; i < n; i++) {
        if (strstr(table[i].names, word) != NULL) {
            return table[i].text;
        }
    }
    return NULL;
}

const char *function_keyword_for(struct bytes name)
{
    return find_habit(keywords, ARRAY_SIZE(keywords), name);
}

static const char *find_similar(
    const struct function *(*find)(struct bytes name), const char *typed)
{
    static const struct function *const tables[] = {functions_keys, functions_builtin,
        functions_confd, functions_text, functions_question, functions_host, functions_catalog,
        functions_consul, functions_consul_keys, functions_consul_lists};
    struct suggestion near = {0};

    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        for (const struct function *f = tables[i]; f->name != NULL; f++) {
            if (find(bytes_str(f->name)) == NULL) {
                continue;
            }
            if (strcasecmp(typed, f->name) == 0) {
                return f->name;
            }
            suggestion_offer(&near, typed, f->name);
        }
    }
    return near.distance < strlen(typed) / 2 + (strlen(typed) > 4) ? near.best : NULL;
}

char *function_advise(const struct function *(*find)(struct bytes name), struct bytes name)
{
    _cleanup_free_ char *typed = xstrndup((const char *)name.data, name.len);
    const bool is_own = find == function_find_confd || find == function_find_for_value;
    const char *habit = is_own ? find_habit(habits, ARRAY_SIZE(habits), name) : NULL;
    const char *similar = find_similar(find, typed);

    if (habit != NULL) {
        return xasprintf("write %s", habit);
    }
    return similar != NULL ? xasprintf("did you mean %s?", similar) : NULL;
}
