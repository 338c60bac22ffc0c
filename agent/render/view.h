/* What the template of a file sees: keys, the catalog and its host. */
#ifndef DECREE_AGENT_VIEW_H
#define DECREE_AGENT_VIEW_H

#include "lookups.h"
#include "readset.h"
#include "settings.h"

struct view {
    const struct service *s;
    const struct service_file *f;
    const struct mirror *m;
    struct readset *reads;   /* may be NULL */
    struct lookups *lookups; /* may be NULL */
    const char *stamp;       /* "" in the render that yields the stamp */

    size_t n_found, n_missed; /* all four as in struct rendered_file */
    bool has_empty_list, is_secret;
    bool lacks_scopes; /* the template has named a key that the service does not follow yet */

    /* Private. */
    struct settings settings;
    size_t prefix_len;
    char *address;              /* owned; of the default route, once a template has asked */
    struct strbuf key, layered; /* scratch: a full key, and the same in a layer */
    bool begins_list;           /* `ls` goes on with further walks */
};

/* Needs the first six members. The environment has no fields yet. */
struct template_env view_env(struct view *v);
void view_deinit(struct view *v);

#endif
