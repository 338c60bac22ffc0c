/* The kernel labels a new file by its directory. A policy also has rules by path, which only
 * restorecon applies. The caller is a worker thread, so the command runs on a loop of its own. */
#include "relabel.h"

#include <errno.h>

#include "hook.h"
#include "log.h"

enum {
    PATHS_MAX = HOOK_ARGV_MAX - 1,
    TIMEOUT_MS = 30 * 1000,
};

static void on_end(void *data, const struct hook_result *result)
{
    const bool is_missing = result->outcome == HOOK_NOT_STARTED && result->code == -ENOENT;
    _cleanup_strbuf_ struct strbuf how = {0};
    bool *ret_ok = data;

    *ret_ok = hook_ok(result);
    if (!*ret_ok && !is_missing) {
        hook_describe(result, &how);
        log_warn("new files may have a wrong SELinux label: restorecon %s: %.*s", strbuf_cstr(&how),
            (int)result->output.len, (const char *)result->output.data);
    }
}

static bool run_restorecon(uv_loop_t *loop, char *const *paths, size_t n)
{
    const char *argv[PATHS_MAX + 2] = {"restorecon"};
    const struct hook_spec spec = {
        .argv = argv, .timeout_ms = TIMEOUT_MS, .grace_ms = HOOK_GRACE_MS};
    bool ok = false;

    for (size_t i = 0; i < n; i++) {
        argv[i + 1] = paths[i];
    }
    (void)hook_start(loop, &spec, on_end, &ok);
    (void)uv_run(loop, UV_RUN_DEFAULT);
    return ok;
}

void relabel(char *const *paths, size_t n)
{
    bool ok = true;
    uv_loop_t loop;

    if (n == 0 || uv_loop_init(&loop) < 0) {
        return;
    }
    for (size_t at = 0; at < n && ok; at += PATHS_MAX) {
        ok = run_restorecon(&loop, paths + at, MIN(n - at, (size_t)PATHS_MAX));
    }
    (void)uv_loop_close(&loop);
}
