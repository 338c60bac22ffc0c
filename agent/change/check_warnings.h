/* A check may pass, and still warn of a fault. For example, nginx accepts a second server with the
 * same server_name, and ignores it. Many configurations have old warnings too, which nobody would
 * read. So a plan shows only the warnings that the check lacks with the present files. Pure. */
#ifndef DECREE_AGENT_CHECK_WARNINGS_H
#define DECREE_AGENT_CHECK_WARNINGS_H

#include "buf.h"

/* Whether a line of the output says "warn" or "deprecated", in any case. */
bool check_output_warns(const char *output);
/* Appends the warnings of `output` that `before` lacks, each with a line break, and returns their
 * number. Digits do not count, since times, process ids and line numbers change. */
size_t check_warnings_add_new(const char *output, const char *before, struct strbuf *out);

#endif
