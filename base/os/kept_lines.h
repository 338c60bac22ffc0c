/* Tells whether a text has somebody's change of an earlier text. That person may be a colleague
 * with a commit, or a program such as certbot that has edited a file. */
#ifndef DECREE_BASE_KEPT_LINES_H
#define DECREE_BASE_KEPT_LINES_H

#include "buf.h"

/* Returns true if `next` has each line that `changed` has added to `base`, and lacks each line that
 * it has removed. A change that only moves lines, or only concerns lines such as "}", is kept only
 * by an equal text. So is a change of binary data. */
bool lines_keep_change(struct bytes base, struct bytes changed, struct bytes next);

#endif
