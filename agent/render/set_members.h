/* The members of a set of files: their names, places and owners. */
#ifndef DECREE_AGENT_SET_MEMBERS_H
#define DECREE_AGENT_SET_MEMBERS_H

#include "service_render.h"

struct member {
    char *name;
    char *key; /* as the template sees it */
};

/* All owned. Sorted by name. */
struct members {
    struct member *list;
    size_t n;
};

/* Returns 0, or -EINVAL with a text. */
int members_list(const struct service_file *f, const struct template_env *env, struct members *ret,
    struct err *reterr);
void members_deinit(struct members *m);

/* Sets ret->error and returns -errno if the name cannot be part of the file's path. */
int member_check(const struct member *m, struct rendered_file *ret);
/* The same if the host lacks the member's user or group. Else sets them in ret. */
int member_find_owners(const struct member *m, struct rendered_file *ret, size_t *n_absent);
/* The same for the absent owners of any file. If n_absent is not NULL, both only count a missing
 * owner.
 */
int file_find_owners(struct rendered_file *ret, size_t *n_absent);

#endif
