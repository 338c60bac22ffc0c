/* A command is read once, when its service is loaded. */
#include "command.h"

#include "argv.h"

void command_set(struct command *c, char **argv_consume)
{
    (void)argv_free(c->argv);
    unit_command_deinit(&c->units);
    c->argv = argv_consume;
    str_list_deinit(&c->keys);
    c->keys = (struct str_list){0};
    c->has_urls = false;
    c->units = unit_command_read(c->argv);
}
