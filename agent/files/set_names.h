/* The dest of a set is a pattern: each SERVICE_SET_NAME in it stands for the name of a member. */
#ifndef DECREE_AGENT_SET_NAMES_H
#define DECREE_AGENT_SET_NAMES_H

#include "bytes.h"

#define SERVICE_SET_NAME "{{.name}}"

/* The name with which the pattern gives this path, the caller's; or NULL. */
char *set_name_in(const char *pattern, const char *path);
/* pattern: a path, the dest of a set, or a directory with a slash at its end. */
bool pattern_matches(const char *pattern, const char *path);

static inline bool set_names_directory(const char *pattern)
{
    const char *first = strstr(pattern, SERVICE_SET_NAME);

    return first != NULL && first < strrchr(pattern, '/');
}

#endif
