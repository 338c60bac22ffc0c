/* A list that owns its strings. Begin with {0}. */
#ifndef DECREE_BASE_STR_LIST_H
#define DECREE_BASE_STR_LIST_H

#include <stdbool.h>

#include "alloc.h"

struct str_list {
    const char **items;
    size_t n;
};

/* Splits a text at commas and blanks. No item is empty. */
struct str_list str_list_split(const char *text);
bool str_list_has(const struct str_list *l, const char *text);
/* Adds a copy, unless the list has the text. */
void str_list_put(struct str_list *l, const char *text);
void str_list_put_all(struct str_list *l, const struct str_list *more);
/* Returns whether the list had the text. */
bool str_list_remove(struct str_list *l, const char *text);
void str_list_deinit(struct str_list *l);
#define _cleanup_str_list_ _cleanup_(str_list_deinit)

#endif
