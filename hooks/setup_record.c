/* The records are files in the directory of the setups:
 *
 *     SERVICE.last    the id of its last setup after a success; else empty
 *     UNIT.started    empty
 *     ID.done         from release 0.7.0: this script has succeeded at some time
 *
 * A service without a record of its own may be renamed, or may come from that release. So it
 * inherits the success of an equal script. */
#include "setup_record.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>

#include "alloc.h"
#include "file.h"

#define LAST_SUFFIX ".last"
#define STARTED_SUFFIX ".started"

static int write_file(const char *directory, const char *name, const char *text)
{
    _cleanup_close_ int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd < 0 ? -errno : file_replace_at(fd, name, bytes_str(text), &file_attrs_private, NULL);
}

/* ---- the last setup of a service ---- */

static bool has_id(const char *directory, const char *name, const char *id)
{
    _cleanup_free_ char *text = file_load(directory, name);

    return text != NULL && strcmp(text, id) == 0;
}

static bool is_last_of_any_service(const char *directory, const char *id)
{
    DIR *list = opendir(directory);
    bool is_found = false;

    if (list == NULL) {
        return false;
    }
    for (const struct dirent *e; !is_found && (e = readdir(list)) != NULL;) {
        is_found = fnmatch("*" LAST_SUFFIX, e->d_name, 0) == 0 && has_id(directory, e->d_name, id);
    }
    (void)closedir(list);
    return is_found;
}

bool setup_record_exists(const char *directory, const char *service)
{
    _cleanup_free_ char *name = xasprintf("%s" LAST_SUFFIX, service);

    return file_exists(directory, name);
}

bool setup_record_is_done(const char *directory, const char *service, const char *id)
{
    _cleanup_free_ char *name = xasprintf("%s" LAST_SUFFIX, service);
    _cleanup_free_ char *old_name = xasprintf("%s.done", id);

    if (file_exists(directory, name)) {
        return has_id(directory, name, id);
    }
    return file_exists(directory, old_name) || is_last_of_any_service(directory, id);
}

int setup_record_write(const char *directory, const char *service, const char *id)
{
    _cleanup_free_ char *name = xasprintf("%s" LAST_SUFFIX, service);

    return write_file(directory, name, id);
}

/* ---- started units ---- */

int setup_record_add_unit(const char *directory, const char *unit)
{
    _cleanup_free_ char *name = xasprintf("%s" STARTED_SUFFIX, unit);

    return write_file(directory, name, "");
}

bool setup_record_has_unit(const char *directory, const char *unit)
{
    _cleanup_free_ char *name = xasprintf("%s" STARTED_SUFFIX, unit);

    return file_exists(directory, name);
}

void setup_record_remove_unit(const char *directory, const char *unit)
{
    _cleanup_free_ char *path = xasprintf("%s/%s" STARTED_SUFFIX, directory, unit);

    (void)unlink(path);
}
