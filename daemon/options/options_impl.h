/* Shared by the values of options (options.c) and their sources (options_read.c). */
#ifndef DECREE_DAEMON_OPTIONS_IMPL_H
#define DECREE_DAEMON_OPTIONS_IMPL_H

#include "options.h"

struct option_row {
    const char *flag;
    enum option_program program;
    enum option_kind kind;
    const char *fallback;
    const char *hint;
    int64_t min, max;
    const char *help;
};

extern const struct option_row option_rows[OPT_END];

/* Finds an option also by its name in etcd 3.5, which calls some options experimental. */
enum option_id option_find(const char *name, size_t len);
/* Makes "data-dir" of "DATA_DIR=/data". The result is the caller's. */
char *option_flag_of(const char *variable);
/* A copy of a value from a file; a choice gets the capitals of the table. */
char *option_respell(enum option_id id, const char *value);
/* Translates the other spellings that etcd takes for a value. The result is the caller's. */
char *option_normalize(enum option_id id, const char *value);
/* Checks a value, and keeps a copy unless the option has a value already. Returns 0, or -EINVAL
 * with a text that names the origin. */
int option_set(struct options *o, enum option_id id, const char *value, const char *origin,
    struct err *reterr);
/* Splits the final values for option_list. Returns 0, or -EINVAL with a text for too many items. */
int options_split_lists(struct options *o, struct err *reterr);
/* Does this process run a store, or supervise a store? */
bool options_have_store(const struct options *o);

#endif
