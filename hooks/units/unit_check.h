/* The check of owned unit files. For a helper process, since it blocks and prints. */
#ifndef DECREE_HOOKS_UNIT_CHECK_H
#define DECREE_HOOKS_UNIT_CHECK_H

#include "str_list.h"

/* Skips absent files and masked units. */
bool unit_check(const struct str_list *paths);

#endif
