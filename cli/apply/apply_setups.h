/* A setup changes a host outside its files: no plan can try it, and no rollback undoes it. So
 * the command tells the user where setups will run, and where they have run. For example, if
 * nginx fails on web1 after its setup has installed a package, the last lines say that the setup
 * is not undone there. */
#ifndef DECREE_CLI_APPLY_SETUPS_H
#define DECREE_CLI_APPLY_SETUPS_H

#include "apply_state.h"

/* Returns whether a live, unpaused host has left a setup for later. */
bool apply_has_left_setups(const struct apply *a);
/* Call this after the plan. It names the due setups and the checks waiting for them, the setups
 * left for later, and in a rollback the setups that it does not undo. */
void apply_preview_setups(struct apply *a);
/* Call this during the turns. It names the hosts with a setup that have claimed their call since
 * the last time. */
void apply_show_setups(struct apply *a);
/* Records the setups from a host's answer. */
void apply_note_setups(struct apply *a, const char *host, const struct call_answer *answer);
/* Adds the hosts on which a setup has run to the JSON. If has_failed is set, it also prints
 * them. */
void apply_list_setups(struct apply *a, bool has_failed);

#endif
