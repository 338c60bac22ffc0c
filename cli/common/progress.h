/* A single line on a terminal that says what a long command does now; and short lists of names. */
#ifndef DECREE_CLI_PROGRESS_H
#define DECREE_CLI_PROGRESS_H

#include <jansson.h>
#include <stdint.h>

#include "fleet_json.h"
#include "macros.h"

struct cli;

struct progress {
    bool is_shown;
    int64_t version; /* of the site, before each line; 0: none */
};

struct progress progress_of(const struct cli *cli, int64_t version);
/* Replaces the line, on standard error and within 80 columns. Both accept NULL. */
_printf_(2, 3) void progress_show(const struct progress *p, const char *format, ...);
/* Before any other output. */
void progress_clear(const struct progress *p);

/* Appends the name to the array with this id in an object. */
void names_add(json_t *lists, const char *id, const char *name);

#endif
