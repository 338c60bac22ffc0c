/* Each item is an allocation of its own, so LIST_ADD can add more. */
#include <string.h>

#include "str_list.h"

struct str_list str_list_split(const char *text)
{
    struct str_list l = {0};

    for (text += strspn(text, ", "); *text != '\0'; text += strspn(text, ", ")) {
        LIST_ADD(l.items, l.n) = xstrndup(text, strcspn(text, ", "));
        text += strcspn(text, ", ");
    }
    return l;
}

bool str_list_has(const struct str_list *l, const char *text)
{
    for (size_t i = 0; i < l->n; i++) {
        if (strcmp(l->items[i], text) == 0) {
            return true;
        }
    }
    return false;
}

void str_list_put(struct str_list *l, const char *text)
{
    if (!str_list_has(l, text)) {
        LIST_ADD(l->items, l->n) = xstrdup(text);
    }
}

void str_list_put_all(struct str_list *l, const struct str_list *more)
{
    for (size_t i = 0; i < more->n; i++) {
        str_list_put(l, more->items[i]);
    }
}

bool str_list_remove(struct str_list *l, const char *text)
{
    for (size_t i = 0; i < l->n; i++) {
        if (strcmp(l->items[i], text) == 0) {
            free((char *)l->items[i]);
            memmove(&l->items[i], &l->items[i + 1], (--l->n - i) * sizeof(*l->items));
            return true;
        }
    }
    return false;
}

void str_list_deinit(struct str_list *l)
{
    for (size_t i = 0; i < l->n; i++) {
        free((char *)l->items[i]);
    }
    free(l->items);
}
