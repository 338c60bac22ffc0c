/* What adoption knows about a program: a file in recipes/. CONTRIBUTING.md explains the options. */
#ifndef DECREE_CLI_RECIPE_H
#define DECREE_CLI_RECIPE_H

#include "err.h"
#include "fleet_json.h"

enum recipe_step { RECIPE_CHECK, RECIPE_RELOAD, RECIPE_VERIFY, RECIPE_STEPS };
extern const char *const recipe_step_names[RECIPE_STEPS];

enum recipe_list {
    RECIPE_PATHS,
    RECIPE_UNITS,
    RECIPE_PACKAGES,
    RECIPE_HOST_FILES,
    RECIPE_CREDENTIALS,
    RECIPE_ACCESS_RULES,
    RECIPE_FOREIGN,
    RECIPE_CREATED,
    RECIPE_CREATED_LINES,
    RECIPE_DEFAULTS,
    RECIPE_PAGE_DIRS,
    RECIPE_MAIN_FILES,
    RECIPE_LISTS
};

/* All texts lie in an arena. */
struct recipe {
    const char *name;
    const char *steps[RECIPE_STEPS]; /* each may be NULL */
    const char *ports;               /* a command for the shell, or NULL */
    struct texts lists[RECIPE_LISTS];
    struct texts notes;
    bool has_shell;
};

struct recipes {
    struct recipe *all;
    size_t n;
};

/* A recipe, as it applies to this machine. */
struct recipe_match {
    const struct recipe *recipe; /* NULL: there is none */
    const char *path;            /* exists, and matches an entry of `paths` */
    struct texts parts;          /* of the path, for each star of the entry */
};

/* Returns 0, or -EINVAL with the line. */
int recipe_parse(
    struct arena *a, const char *name, struct bytes text, struct recipe *ret, struct err *reterr);
struct recipes recipes_built_in(struct arena *a);
/* Whether a pattern in this list of any recipe matches the path. */
bool recipes_list(const struct recipes *r, enum recipe_list list, const char *path);
/* top has no links. It may also be the parent of a single version, such as /etc/postgresql. */
struct recipe_match recipes_match(struct arena *a, const struct recipes *r, const char *top);
/* Replaces {path}, {main}, {1} and {2}. A part that the path lacks is empty. The caller's. */
char *recipe_fill(const struct recipe_match *m, const char *text);

#endif
