/* In a site and in a bundle, the link of a tree is a file with this mark at the end of its path.
 * Its contents are the target. */
#ifndef DECREE_AGENT_LINK_MARK_H
#define DECREE_AGENT_LINK_MARK_H

#include <string.h>

#define SITE_LINK_MARK "{{link}}"

static inline bool path_has_link_mark(const char *path)
{
    const char *mark = strstr(path, SITE_LINK_MARK);

    return mark != NULL && strcmp(mark, SITE_LINK_MARK) == 0;
}

#endif
