/* Shared by the steps of services_config_load. */
#ifndef DECREE_AGENT_CONFIG_LOADER_H
#define DECREE_AGENT_CONFIG_LOADER_H

#include "config_trust.h"
#include "service_impl.h"
#include "services_config.h"
#include "tree.h"

struct loader {
    const struct config_sources *from;
    const struct config_bundle *bundle;  /* being read; NULL: the local files */
    const struct config_text **sorted;   /* owned; its files, by their paths */
    struct signed_values *signed_values; /* a reference to its lists, or NULL */
    char *conf_dir;                      /* owned; absolute, or the group of the bundle */
    char *template_dir;                  /* owned */
    struct config_trust trust;
    struct hmap templates;
    struct hmap copies;
    struct tree
        host_copies; /* keys "GROUP/files/PATH\nHOST"; `line` is the position in the bundle */
    struct template *blank; /* owned; of the plain files */
    struct services_config *c;
    struct service **confd; /* owned: services of a single file each, before they are merged */
    size_t n_confd;
    size_t n_files;
};

/* config_templates.c */
/* The position in `sorted` of the first path from this path on. */
size_t loader_seek(const struct loader *l, const char *path);
/* The file of the bundle with this path, which begins with the group; or NULL. */
const struct config_text *loader_find_text(const struct loader *l, const char *path);
int loader_read(
    struct loader *l, const char *path, size_t size_max, struct strbuf *ret, struct err *reterr);
void loader_warn(struct loader *l, const struct diagnostic *warning);
/* path: of the service's file. */
int loader_add_templates(struct loader *l, const char *path, struct service *s, struct err *reterr);
void loader_free_templates(struct loader *l);

/* config_plain.c */
/* Puts the files of each tree into its place. path: of the service's file. */
int loader_expand_trees(struct loader *l, const char *path, struct service *s, struct err *reterr);
int loader_add_plain(
    struct loader *l, struct service_file *f, uint32_t *ret_digest, struct err *reterr);
void loader_free_copies(struct loader *l);

/* config_hosts.c */
void loader_index_host_copies(struct loader *l);
/* Appends the paths below a tree's source that only some hosts have, as if they were shared. */
void loader_list_unshared(const struct loader *l, const char *top, char ***list, size_t *n);
/* Fills `hosts` of each file, and gives it the `src` of this host. path: of the service's file. */
int loader_choose_for_host(
    struct loader *l, const char *path, struct service *s, struct err *reterr);

/* config_conflicts.c */
void config_add_fault(
    struct services_config *c, const char *group, const char *name, const struct diagnostic *d);
/* Sorts the services, and removes each service whose name or file is taken. */
void config_settle(struct services_config *c);

#endif
