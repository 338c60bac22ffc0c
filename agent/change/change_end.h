/* The ends of a change (change.h has the order). Each writes the service's record, and then removes
 * the undo log. All calls block. */
#ifndef DECREE_AGENT_CHANGE_END_H
#define DECREE_AGENT_CHANGE_END_H

#include "change.h"
#include "fleet_json.h"

/* The service has taken the live files. */
int change_accept(struct change *c, struct err *reterr);
/* The service could not tell, and there are no previous files to try: the new files stay, and a
 * reload is owed. */
int change_keep(struct change *c, struct err *reterr);
/* The live files stay. The two calls above are special cases. */
int change_settle(struct change *c, bool is_owed, struct err *reterr);
/* After a restore: the previous files stay. Remembers why the new files were refused. */
int change_refuse(struct change *c, struct err *reterr);

/* For the swap: takes the room for the next records. Returns 0 or -errno. */
int change_reserve_record(const struct change *c);

/* Rolls back the change that a crash, a stop or a full disk has left undecided.
 * A reload is owed then. *ret gets the service's record. */
int change_recover(
    const struct state_dir *dir, const char *service, struct record_set *ret, struct err *reterr);
/* The same for all services, when the agent starts. It logs errors; change_stage tries again. */
void change_recover_all(const struct state_dir *dir, struct texts spared);

#endif
