/* The paths that the services of a host want, and the dests that its site has given up. It does not
 * change after wanted_paths_finish, so worker threads may read it. Only the loop takes references.
 */
#ifndef DECREE_AGENT_WANTED_PATHS_H
#define DECREE_AGENT_WANTED_PATHS_H

#include "fleet_json.h"
#include "given_up.h"
#include "service.h"

/* A file, a set or a tree. It is listed whether its condition holds or not. */
struct wanted_path {
    const char *dest;    /* the path, or the pattern of a set or a tree */
    const char *section; /* as service_file_pattern */
    const char *service; /* "": the service cannot be loaded */
    bool is_local;
};

struct wanted_paths {
    unsigned n_refs;
    struct wanted_path *all; /* owned; sorted by dest */
    size_t n;
    struct wanted_path *patterns; /* owned; the sections whose paths are unknown before a render */
    size_t n_patterns;
    struct given_up given_up;
    uint64_t digest;       /* of given_up */
    struct texts faults;   /* the services that cannot be loaded */
    bool has_unknown_dest; /* a service of the site cannot even be parsed */
    struct arena memory;
};

struct wanted_paths *wanted_paths_new(void);
void wanted_paths_add(struct wanted_paths *w, const struct service *s, bool is_loaded);
/* text: the file SITE_GIVEN_UP of the group. */
void wanted_paths_add_given_up(
    struct wanted_paths *w, const char *group, struct bytes text, const char *host);
void wanted_paths_finish(struct wanted_paths *w);
/* Gives *slot a reference to w in place of its current reference. Both may be NULL. */
void wanted_paths_replace(struct wanted_paths **slot, struct wanted_paths *w);

/* The entry with exactly this dest, or NULL. Of several entries, the `preferred` service wins. */
const struct wanted_path *wanted_paths_find(
    const struct wanted_paths *w, const char *dest, const char *preferred);
/* The entry of a loaded service of the site that shares the longest beginning with the path; or
 * NULL. */
const struct wanted_path *wanted_paths_nearest(const struct wanted_paths *w, const char *path);
/* Whether a service wants the same file through a link or a mount. Blocks. */
bool wanted_paths_have_alias(const struct wanted_paths *w, const char *path);
/* Whether any line may remove a file. w may be NULL. */
bool wanted_paths_remove_files(const struct wanted_paths *w);

#endif
