/* Shared by the steps of adoption.c. */
#ifndef DECREE_CLI_DRAFTING_H
#define DECREE_CLI_DRAFTING_H

#include "adoption.h"
#include "host_facts.h"
#include "path_merge.h"

struct drafting {
    struct adoption *a;
    const struct adoption_input *in;
    const char *top;
    struct draft d, live;
    bool is_live;            /* the live version has the service */
    json_t *found;           /* {PATH: {HOST: its position among the host's originals}} */
    json_t *unread;          /* {HOST: {PATH: whether the paths below it are unread too}} */
    json_t *hosts_of_site;   /* {HOST: true} */
    struct host_path *hosts; /* room for all hosts */
};

static inline const char *name_of(const struct adopted_host *h)
{
    return h->survey->host != NULL ? h->survey->host : SITE_ANY_HOST;
}

static inline json_t *object_in(json_t *parent, const char *name)
{
    if (json_object_get(parent, name) == NULL) {
        (void)json_object_set_new_nocheck(parent, name, json_object());
    }
    return json_object_get(parent, name);
}

/* ---- drafting_list.c ---- */

bool drafting_is_among_units(const char *path);
/* Fills `found`, `unread` and `hosts_of_site`. */
void drafting_list_paths(struct drafting *x);
/* For a path outside the host's files: something else may be in its place. */
bool drafting_is_unread(const struct drafting *x, const char *host, const char *dest);
/* {PATH: true} for the files of the tree, below the root and with their marks. The caller's. */
json_t *drafting_list_tree(const struct drafting *x);

/* ---- drafting_path.c ---- */

void drafting_adopt_path(struct drafting *x, const char *dest);
/* After all other paths: the defaults of packages that no host has get a section with `absent`. */
void drafting_adopt_removals(struct drafting *x);

#endif
