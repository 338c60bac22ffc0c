/* The options of a command `decreed --join`, which the units must find in decree.conf. */
#ifndef DECREE_DAEMON_JOIN_FLAGS_H
#define DECREE_DAEMON_JOIN_FLAGS_H

#include "options.h"

struct join_flags {
    const struct options *o;
    char *const *argv;
    bool is_member; /* after the join */
};

/* Is the option from this command, as a flag or as a variable? */
bool join_flags_have(const struct join_flags *f, enum option_id id);
/* Does the command give the option a value that the file lacks? Never true for the token. */
bool join_flags_change(const struct join_flags *f, enum option_id id);
bool join_flags_change_any(const struct join_flags *f);
/* Writes the options into the file, and removes any token from it. Other lines stay. */
int join_flags_save(const struct join_flags *f, struct err *reterr);

#endif
