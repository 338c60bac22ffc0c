/* Names units that may not do what their new files say. For a helper process, since it prints. */
#ifndef DECREE_HOOKS_UNIT_REMARKS_H
#define DECREE_HOOKS_UNIT_REMARKS_H

#include "unit_kind.h"
#include "unit_tasks.h"

/* Prints a line for each remark. t: its task, which may be empty. */
void unit_remarks_print(struct unit u, const struct unit_task *t);

#endif
