/* What the template of a file sees: keys, the catalog and its host. */
#ifndef DECREE_AGENT_VIEW_H
#define DECREE_AGENT_VIEW_H

#include "lookups.h"
#include "readset.h"
#include "service_render.h"
#include "settings.h"
#include "tree.h"

/* Read once for all files of a render. Begin with {0}. */
struct layer_shapes {
    struct tree trees[TEMPLATE_LAYERS_MAX]; /* by the settings of each layer */
    bool is_read;
};

void layer_shapes_deinit(struct layer_shapes *all);

struct view {
    const struct service *s;
    const struct service_file *f;
    const struct mirror *m;
    struct readset *reads;   /* may be NULL */
    struct lookups *lookups; /* may be NULL */
    struct recall *recall;   /* may be NULL */
    const char *stamp;       /* "" in the render that yields the stamp */
    struct layer_shapes *shapes;
    bool hides_time, seeks_free_keys, wants_origins, awaits_setup;
    bool is_previewed, ignores_minimums; /* as in struct render_source */
    struct rendered *result;             /* gets warnings and stand-ins */

    size_t n_found, n_missed; /* all five as in struct rendered_file */
    bool has_empty_list, is_secret, has_no_value;
    struct tree secrets;   /* owned: the secrets found by the present file, with their values */
    bool has_free_key;     /* with seeks_free_keys: it has found a live or an unsigned key */
    uint32_t found_digest; /* of all found values, if the service reads_time */
    bool lacks_scopes;     /* the template has named a key that the service does not follow yet */

    /* Private. */
    struct settings settings;
    size_t prefix_len;
    char *address;              /* owned; of the default route, once a template has asked */
    struct strbuf key, layered; /* scratch: a full key, and the same in a layer */
    bool begins_list;           /* `ls` goes on with further walks */
};

/* Needs the members of the first block. The environment has no fields yet. */
struct template_env view_env(struct view *v);
void view_deinit(struct view *v);

/* Between view.c and view_layers.c. */
void view_note_read(struct view *v, struct bytes key, bool is_prefix);
void view_note_found(struct view *v, const struct mirror_entry *e);
void view_add_layers(struct view *v, struct template_env *env);

#endif
