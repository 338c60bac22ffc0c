/* All commands, in the order of `decree help`. Only the top layer sees this table, so that no
 * command depends on all other commands. */
#ifndef DECREE_CLI_COMMAND_TABLE_H
#define DECREE_CLI_COMMAND_TABLE_H

#include "command_line.h"

/* `decree help all` lists each command. The topics are shorter. */
enum listing {
    LISTED_IN_ITS_TOPIC,
    LISTED_FOR_ETCD, /* in the topic ETCD_TOPIC instead */
    LISTED_IN_ALL,   /* in no topic: it is a synonym, or people do not type it */
};

#define ETCD_TOPIC "etcd"
#define ETCD_HEADING "For users of etcd and Consul"

struct command_row {
    const struct command *command;
    const char *examples; /* command lines, each ended by a newline; or NULL */
    const char *heading;  /* begins a section of the help; else NULL */
    const char *topic;    /* the name of this section for `decree help`; or NULL */
    enum listing listing;
};

/* The last row has no command. */
extern const struct command_row commands[];

/* It has no `run`, since it needs no store: main calls help_explain. */
extern const struct command cmd_help, cmd_version;

/* Finds the command with the longest name at the start of the words: "group add" before "group".
 * Returns NULL if there is none. */
const struct command_row *command_find(int n, char *const *words, int *ret_n_name);
/* "agent status" belongs to the group "agent". */
bool command_is_in_group(const struct command *command, const char *group);
bool command_group_exists(const char *group);
/* Returns the first row of the topic, or NULL. */
const struct command_row *command_topic_find(const char *topic);

#endif
