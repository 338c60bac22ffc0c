/* The line breaks at the end of a template with trim_blocks. Jinja drops the last line break of
 * each file, also of an included file. Ansible then adds line breaks to the output until it ends
 * with as many as the outermost template. So both of these templates yield "a\n":
 *
 *     {{if true}}a{{end}}\n
 *     {{if true}}\na\n{{end}}\n */
#ifndef DECREE_TEMPLATES_FINAL_BREAKS_H
#define DECREE_TEMPLATES_FINAL_BREAKS_H

#include "bytes.h"

/* Returns the source without its last line break. */
struct bytes final_break_drop(struct bytes source);
/* Returns the line breaks that the output lacks at its end, as a part of the source. */
struct bytes final_breaks_missing(struct bytes source, struct bytes output);

#endif
