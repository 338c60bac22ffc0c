/* The tests that a change must pass before its swap. */
#ifndef DECREE_AGENT_CHANGE_TESTS_H
#define DECREE_AGENT_CHANGE_TESTS_H

#include "change.h"
#include "service_render.h"
#include "state_dir.h"
#include "trial.h"

/* Whether the change takes away more than shrink_max of a file or of a set of files, or all lines
 * that came from keys: somebody may have deleted the keys by mistake. If so, reterr has the
 * figures. */
bool change_is_shrunk(const struct change *c, const struct rendered *r, struct err *reterr);
/* Returns the check of the changed file at this index. Returns NULL if an earlier file has the same
 * check, such as `nginx -t`. */
const struct command *change_check_of(
    const struct change *change, const struct rendered *r, size_t index);
/* Lists the n_changed files for their checks; a file without a stage comes from memory. The
 * caller's. */
struct trial_file *change_trial_files(const struct change *c);
/* One of them. It borrows its texts from f. */
struct trial_file change_trial_file(const struct change_file *f);
bool command_names_src(const struct command *c);
/* A change to these files; it borrows from them. */
struct change change_of(
    const struct service *s, const struct rendered *r, const struct state_dir *dir);

/* After the comparison: adds the members whose directories cannot be used. */
void change_note_left_out(const struct change *c, struct rendered *r);
/* Names the given-up files that stay; the caller's. NULL if there are none. */
char *change_describe_kept(const struct change *c);

#endif
