/* Only this file sees the version of CMakeLists.txt, so a new version compiles no other file. */
#include "release.h"

const char *const release_version = DECREE_VERSION;
const char *const release_title = "decree " DECREE_VERSION;
const char *const release_user_agent = "decree/" DECREE_VERSION;
