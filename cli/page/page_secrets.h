/* Takes the secrets out of the store's replies, before a browser gets them. */
#ifndef DECREE_CLI_PAGE_SECRETS_H
#define DECREE_CLI_PAGE_SECRETS_H

#include <jansson.h>

#include "bytes.h"

/* For the reply to a range, to a txn of ranges, or to a read of the audit log. marks: the value of
 * SECRET_MARKS, read after the reply. */
void page_secrets_remove(json_t *reply, struct bytes marks);

#endif
