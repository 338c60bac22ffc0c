/* The change set must do no I/O, so that tests can run it on a snapshot alone. The build
 * includes this header before each of its sources, and so makes a call such as fprintf fail to
 * compile. The directories with rpc.h and with the helpers for output are not on the include
 * path either. */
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
