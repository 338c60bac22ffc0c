/* consul-template's commands as words. A line of several words runs under /bin/sh; a single word or
 * a list runs directly. */
#ifndef DECREE_DAEMON_CT_COMMANDS_H
#define DECREE_DAEMON_CT_COMMANDS_H

#include "ct_settings.h"
#include "program.h"

/* The caller's (argv_free); NULL if the command is not set or blank. */
char **ct_command(const struct ct_block *b, enum ct_id id);
/* The same for the command after a change of a template's file, with its `env`. */
char **ct_reload_command(const struct ct_block *template);
bool ct_has_program(const struct ct_block *top);
/* argv and env are the caller's. */
struct program_spec ct_program(const struct ct_block *top);

#endif
