/* What an operator can do about a file that was edited by hand. */
#ifndef DECREE_AGENT_EDIT_ADVICE_H
#define DECREE_AGENT_EDIT_ADVICE_H

#include "change.h"

/* The first edited file of the change, or NULL. */
const struct change_file *edit_advice_find(const struct change *c);
/* For a service of a site: both ways out, as the second half of a sentence. The caller's. */
char *edit_advice(const struct change *c);

#endif
