/* What an apply or a rollback says about setups, which no plan tries and no rollback undoes. */
#ifndef DECREE_CLI_APPLY_SETUPS_H
#define DECREE_CLI_APPLY_SETUPS_H

#include "apply_state.h"

/* Whether a live, unpaused host has left a setup for later. */
bool apply_has_left_setups(const struct apply *a);
/* After the plan: the due setups, the checks waiting for them, and the setups left by a rollback.
 */
void apply_preview_setups(struct apply *a);
/* During the turns: names the hosts that have taken their call since the last time. */
void apply_show_setups(struct apply *a);
void apply_note_setups(struct apply *a, const char *host, const struct call_answer *answer);
/* At the end: the hosts on which a setup has run. has_failed: also as text. */
void apply_list_setups(struct apply *a, bool has_failed);

#endif
