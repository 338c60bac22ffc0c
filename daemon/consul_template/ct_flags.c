/* consul-template's command line and environment. As in all programs of Go, a flag has one dash or
 * two, and its value follows a blank or "=". A boolean takes a value only after "=". */
#include <errno.h>
#include <stdio.h>

#include "alloc.h"
#include "ct_settings.h"
#include "str_list.h"

/* Further colons belong to the command. */
static int add_template(struct ct_settings *s, const char *text, struct err *reterr)
{
    static const enum ct_id parts[] = {CT_SOURCE, CT_DESTINATION, CT_COMMAND};
    _cleanup_free_ char *copy = xstrdup(text);
    _cleanup_free_ char *origin = xasprintf("-template %.*s", (int)strcspn(text, ":"), text);
    struct ct_block *b = ct_add_template(s, origin, reterr);
    int rc = b != NULL ? 0 : -EINVAL;
    char *rest = copy;

    for (size_t i = 0; i < ARRAY_SIZE(parts) && rest != NULL && rc == 0; i++) {
        const char *part = parts[i] == CT_COMMAND ? rest : strsep(&rest, ":");

        rc = ct_set(s, b, parts[i], (struct ct_value){.origin = origin, .text = part}, reterr);
    }
    return rc;
}

/* Returns the number of words that the flag has, or an error. */
static int read_flag(struct ct_settings *s, char *const *words, struct err *reterr)
{
    const char *equal = strchr(words[0], '=');
    _cleanup_free_ char *flag = xstrndup(words[0], strcspn(words[0], "="));
    const char *name = flag + (flag[1] == '-' ? 2 : 1);
    struct ct_value value = {.origin = flag, .text = equal != NULL ? equal + 1 : "true"};
    enum ct_id id = CT_TOP_BEGIN;
    int n = 1, rc;

    while (id < CT_END && !ct_is_spelling(ct_names[id].flags, name)) {
        id++;
    }
    if (strchr(flag, ' ') != NULL) {
        return err_set(reterr, -EINVAL, "%.*s and its value are one argument; put = between them",
            (int)strcspn(flag, " "), flag);
    }
    if (id == CT_END) {
        _cleanup_free_ char *near = ct_suggest(name, CT_TOP_BEGIN, CT_END, true);

        return err_set(reterr, -EINVAL, "there is no flag %s (-help lists them)%s", flag, near);
    }
    if (equal == NULL && ct_names[id].kind != CT_KIND_BOOL &&
        !ct_is_spelling(CT_IGNORED_SWITCHES, name)) {
        value.text = words[n++];
    }
    if (value.text == NULL) {
        return err_set(reterr, -EINVAL, "%s needs a value", flag);
    }
    if (id == CT_EXEC) {
        s->top.values[CT_EXEC] = s->top.values[CT_EXEC_ENABLED] = NULL;
    }
    rc = id == CT_TEMPLATE ? add_template(s, value.text, reterr)
                           : ct_set(s, &s->top, id, value, reterr);
    return rc < 0 ? rc : n;
}

int ct_read_flags(struct ct_settings *s, char *const *argv, struct err *reterr)
{
    char *const *first = argv; /* a stray word may be a token, so the message has its number */

    for (argv++; *argv != NULL;) {
        int n = (*argv)[0] == '-'
            ? read_flag(s, argv, reterr)
            : err_set(reterr, -EINVAL,
                  "argument %td is not a flag; put quotes around a value with blanks, and = before "
                  "true or false",
                  argv - first);

        if (n < 0) {
            return n;
        }
        argv += n;
    }
    return 0;
}

int ct_read_environment(struct ct_settings *s, char *const *variables, struct err *reterr)
{
    for (enum ct_id id = CT_TOP_BEGIN; id < CT_END; id++) {
        _cleanup_str_list_ struct str_list names = str_list_split(ct_names[id].variables);

        for (size_t i = names.n; i > 0; i--) { /* the first name wins */
            struct ct_value value = {.origin = names.items[i - 1], .text = ""};
            size_t len = strlen(value.origin);

            for (char *const *v = variables; *v != NULL; v++) {
                if (strncmp(*v, value.origin, len) == 0 && (*v)[len] == '=') {
                    value.text = *v + len + 1;
                }
            }
            if (value.text[0] != '\0' && ct_set(s, &s->top, id, value, reterr) < 0) {
                return -EINVAL;
            }
        }
    }
    return 0;
}

static void print_rows(enum ct_id begin, enum ct_id end)
{
    for (const struct ct_name *n = ct_names + begin; n < ct_names + end; n++) {
        if (n->help[0] != '\0' && n->kind != CT_KIND_NOTED) {
            (void)printf("  -%-24.*s %s\n", (int)strcspn(n->flags, " "), n->flags, n->help);
        }
    }
}

void ct_print_flags(void)
{
    print_rows(CT_CONFIG, CT_END);
    print_rows(CT_TOP_BEGIN, CT_CONFIG);
}
