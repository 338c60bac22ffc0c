/* The pin of a host (pin.h) in the agent's state directory. `decree pin` and a join write it too.
 */
#ifndef DECREE_AGENT_PIN_FILE_H
#define DECREE_AGENT_PIN_FILE_H

#include "joining.h"
#include "pin.h"

#define STATE_PIN "pin"

/* Only a missing file gives PIN_NONE. */
struct pin pin_file_load(struct arena *a, const char *state_dir);
/* Synced; writes nothing if the file has this pin. PIN_NONE removes the file, and PIN_CORRUPT
 * leaves it. Returns 0 or -errno. */
int pin_file_save(const char *state_dir, const struct pin *p, struct err *reterr);
/* For a join. host: the name that the host asks for, never a name from the store. A store can force
 * a host to join again, so the token replaces only the pin of another name. */
int pin_file_take_token(
    const char *state_dir, const struct join_token *token, const char *host, struct err *reterr);

#endif
