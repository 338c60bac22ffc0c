/* The check, reload and verify for a set of originals. */
#ifndef DECREE_CLI_ADOPTED_PROGRAM_H
#define DECREE_CLI_ADOPTED_PROGRAM_H

#include "originals.h"
#include "recipe.h"

/* Each text is a single printable line, or NULL. The texts lie in the arena of the originals. */
struct adopted_program {
    const char *recipe; /* its name */
    struct adopted_step {
        const char *line;
        const char *failure; /* why the service has the line only as a comment */
        const char
            *quote; /* follows the failure, or is NULL. Not for git: it may have a password */
    } steps[RECIPE_STEPS];
    const char *setup; /* installs the program */
    const char *unit;  /* of the program */
    bool is_enabled;   /* that unit starts at each boot */
    struct texts notes;
    bool has_shell;
    bool is_proxy;
    struct texts urls, omitted; /* of a proxy, as in struct adoption_pages */
};

/* Runs check and verify on this machine, and never the reload. Blocks. */
struct adopted_program adopted_program_find(struct originals *o);
/* Whether a new host needs a section [unit], since the package may leave the unit off. */
bool adopted_program_needs_unit(const struct adopted_program *p);
/* Whether the user must still write the reload. */
bool adopted_program_is_undecided(const struct adopted_program *p);

#endif
