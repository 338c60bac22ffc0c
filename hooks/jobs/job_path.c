/* The parser, the plan and `decree once` share these rules, so they all mean the same file. */
#include "job_path.h"

#include "alloc.h"
#include "bytes.h"

bool job_path_is_in_home(const char *dir)
{
    return dir[0] == '~' && (dir[1] == '\0' || dir[1] == '/');
}

char *job_path_expand(const char *dir, const char *home)
{
    return job_path_is_in_home(dir) ? xasprintf("%s%s", home, dir + 1) : xstrdup(dir);
}

bool job_path_is_relative(const char *program)
{
    return program[0] != '/' && strchr(program, '/') != NULL;
}

char *job_path_join(const char *dir, const char *relative)
{
    const bool has_slash = dir[0] != '\0' && dir[strlen(dir) - 1] == '/';

    if (strncmp(relative, "./", strlen("./")) == 0) {
        relative += strlen("./");
    }
    return xasprintf("%s%s%s", dir, has_slash ? "" : "/", relative);
}
