/* The build puts this header before each source of this directory. The directories with rpc.h and
 * with the helpers for output are not on their path, and these names complete that wall. */
#ifndef DECREE_CLI_PURE_H
#define DECREE_CLI_PURE_H

#include <stdio.h>

#include "escape.h"
#include "v3.h"

#undef stdin
#undef stdout
#undef stderr
/* With clang, _FORTIFY_SOURCE makes these functions macros too. */
#undef dprintf
#undef fprintf
#pragma GCC poison stdin stdout stderr putchar vprintf dprintf fprintf text_printf v3_post
#pragma GCC poison v3_client_new

#endif
