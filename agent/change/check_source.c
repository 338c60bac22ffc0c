/* The copy cannot lie in the state directory: a check may run as another user, who must be able to
 * walk the path within the trial. /run is in memory, so a copy that a crash leaves ends with the
 * next boot. */
#include "check_source.h"

#include <fcntl.h>

#include "log.h"
#include "trial.h"

static char *make_top(void)
{
    const char *const places[] = {"/run", getenv("XDG_RUNTIME_DIR"), "/dev/shm", "/tmp"};

    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        _cleanup_free_ char *top = NULL;

        if (places[i] == NULL || places[i][0] != '/') {
            continue;
        }
        top = xasprintf("%s/decree-check-XXXXXX", places[i]);
        if (mkdtemp(top) != NULL) {
            return TAKE_PTR(top);
        }
    }
    return NULL;
}

static bool write_copy(const char *path, const struct change_file *f)
{
    const struct file_attrs attrs = place_wanted_attrs(&f->now, &f->attrs);
    _cleanup_close_ int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0 || file_write_all(fd, f->contents) < 0) {
        return false;
    }
    (void)!fchown(fd, attrs.uid, attrs.gid);
    return fchmod(fd, attrs.mode & ACCESSPERMS) == 0;
}

void check_source_make(struct check_source *s, const struct change_file *f)
{
    _cleanup_free_ char *directory = NULL;

    s->top = make_top();
    if (s->top != NULL) {
        directory = xasprintf("%s/" TRIAL_ALIAS_NAME, s->top);
        s->path = xasprintf("%s/%s", directory, place_name(f->dest));
    }
    if (s->top == NULL || mkdir(directory, 0755) < 0 || !write_copy(s->path, f)) {
        log_warn(
            "cannot copy a new file for its check, so only the check itself sees it at {{.src}} "
            "file=%s",
            f->dest);
        check_source_remove(s);
    }
}

void check_source_remove(struct check_source *s)
{
    if (s->top != NULL) {
        _cleanup_free_ char *directory = xasprintf("%s/" TRIAL_ALIAS_NAME, s->top);

        (void)unlink(s->path);
        (void)rmdir(directory);
        (void)rmdir(s->top);
    }
    free(s->top);
    free(s->path);
    *s = (struct check_source){0};
}
