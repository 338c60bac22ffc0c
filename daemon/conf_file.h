/* Reads and replaces decree.conf for the commands that add options to it. */
#ifndef DECREE_DAEMON_CONF_FILE_H
#define DECREE_DAEMON_CONF_FILE_H

#include "buf.h"
#include "err.h"

/* Appends the text as UTF-8, however an editor has saved it. A missing file is empty. Returns 0, or
 * a negative code with a text. */
int conf_file_read(const char *path, struct strbuf *out, struct err *reterr);
/* Keeps the owner and the mode of the file, and a link to it. Returns as above. */
[[nodiscard]] int conf_file_write(const char *path, struct bytes text, struct err *reterr);

#endif
