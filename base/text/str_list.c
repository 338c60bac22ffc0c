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

void str_list_deinit(struct str_list *l)
{
    for (size_t i = 0; i < l->n; i++) {
        free((char *)l->items[i]);
    }
    free(l->items);
}
