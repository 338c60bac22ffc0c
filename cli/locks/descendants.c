/* Follows the chain of parents of each process. Only a subreaper finds all its descendants so. */
#include "descendants.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>

#include "file.h"

enum {
    STAT_BYTES_MAX = 4096,
    DEPTH_MAX = 64, /* deeper descendants move up when their ancestors are killed */
    NAMED_MAX = 4,
};

static pid_t parent_of(pid_t pid)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/stat", pid);
    _cleanup_strbuf_ struct strbuf text = {0};
    const char *name_end; /* in "PID (NAME) S PARENT" */

    (void)file_read(path, STAT_BYTES_MAX, &text, NULL);
    name_end = strrchr(strbuf_cstr(&text), ')');
    return name_end != NULL ? (pid_t)strtol(name_end + strlen(") S"), NULL, 10) : 0;
}

static bool is_descendant(pid_t pid)
{
    for (int depth = 0; depth < DEPTH_MAX && pid > 1; depth++) {
        pid = parent_of(pid);
        if (pid == getpid()) {
            return true;
        }
    }
    return false;
}

/* Returns their number. */
static size_t list_descendants(pid_t **ret)
{
    DIR *proc = opendir("/proc");
    const struct dirent *entry;
    size_t n = 0;

    if (proc == NULL) {
        return 0;
    }
    while ((entry = readdir(proc)) != NULL) {
        const pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

        if (is_descendant(pid)) {
            LIST_ADD(*ret, n) = pid;
        }
    }
    (void)closedir(proc);
    return n;
}

bool descendants_are_visible(void)
{
    return parent_of(getpid()) == getppid();
}

/* Lists them first: a process that a handler of the signal starts must not get the signal too. */
void descendants_signal(int number)
{
    _cleanup_free_ pid_t *pids = NULL;
    const size_t n = list_descendants(&pids);

    for (size_t i = 0; i < n; i++) {
        (void)kill(pids[i], number);
    }
}

/* Their arguments may have secrets. */
void descendants_name(char *ret, size_t size)
{
    _cleanup_free_ pid_t *pids = NULL;
    _cleanup_strbuf_ struct strbuf text = {0};
    const size_t n = list_descendants(&pids);

    for (size_t i = 0; i < n && i < NAMED_MAX; i++) {
        _cleanup_free_ char *path = xasprintf("/proc/%d/comm", pids[i]);
        _cleanup_strbuf_ struct strbuf name = {0};

        (void)file_read(path, STAT_BYTES_MAX, &name, NULL);
        name.len = strcspn(strbuf_cstr(&name), "\n");
        strbuf_printf(&text, "%s%s (%d)", i > 0 ? ", " : "", strbuf_cstr(&name), pids[i]);
    }
    if (n > NAMED_MAX) {
        strbuf_printf(&text, " and %zu more", n - NAMED_MAX);
    }
    (void)snprintf(ret, size, "%s", strbuf_cstr(&text));
}
