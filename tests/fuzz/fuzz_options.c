/* Parses a configuration file of the daemons, with a few arguments of the command line. Any bytes
 * must be refused with a text which names the place, or give options within their limits. The
 * options must keep their meaning when the supervisor hands them to another process. Input:
 * arguments, each ended by a zero byte, an empty argument, then the file. */
#include "fuzz.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "options.h"

enum { ARGS_MAX = 8 };

static char path[] = "/tmp/decree-fuzz-XXXXXX";
static int fd = -1;

static void remove_file(void)
{
    (void)unlink(path);
}

static void write_file(const uint8_t *data, size_t size)
{
    if (fd < 0) {
        fd = mkstemp(path);
        decree_assert(fd >= 0);
        (void)atexit(remove_file);
    }
    decree_assert(ftruncate(fd, 0) == 0 && pwrite(fd, data, size, 0) == (ssize_t)size);
}

/* Parses the options of one program again, from flags. It reads the file too, so it sees the other
 * options as they are written there, and uses none of them. */
static void check_handed_on(const struct options *o, enum option_program program)
{
    const char *argv[OPT_END * 2 + 2] = {"decreed"}, *argv_again[OPT_END * 2 + 2] = {"decreed"};
    struct options again = {0};
    int n = options_to_argv(o, program, argv, 1);
    _cleanup_err_ struct err e = {0};
    int rc = options_read(&again, program, n, (char *const *)argv, &e);

    decree_assert(rc == 0);
    if (!option_is_set(o, OPT_LISTEN_CLIENT_HTTP_URLS)) { /* it is merged into another option */
        free(TAKE_PTR(again.values[OPT_LISTEN_CLIENT_HTTP_URLS]));
    }
    decree_assert(options_to_argv(&again, program, argv_again, 1) == n);
    for (int i = 0; i < n; i++) {
        decree_assert(strcmp(argv[i], argv_again[i]) == 0);
    }
    options_deinit(&again);
}

static void check(const struct options *o)
{
    _cleanup_free_ char *data_dir = option_data_dir(o);
    _cleanup_free_ char *state_dir = option_state_dir(o);
    _cleanup_free_ char *agent_socket = option_agent_socket(o);
    _cleanup_free_ char *endpoints = option_endpoints(o);

    decree_assert(data_dir != NULL && state_dir != NULL && endpoints != NULL);
    decree_assert(agent_socket != NULL || !option_is_set(o, OPT_AGENT_SOCKET));
    decree_assert(option_number(o, OPT_SNAPSHOT_COUNT) <= 1000000000);
    decree_assert(option_number(o, OPT_QUOTA_BACKEND_BYTES) <= INT64_MAX);
    decree_assert(option_number(o, OPT_HEARTBEAT_INTERVAL) <= 60000);
    (void)option_flag(o, OPT_ONCE);
    for (enum option_id id = 0; id < OPT_END; id++) {
        decree_assert(!option_is_set(o, id) || option_origin(o, id)[0] != '\0');
    }
    check_handed_on(o, FOR_STORE);
    check_handed_on(o, FOR_AGENT);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *argv[ARGS_MAX + 2] = {"decreed", "--config-file"};
    char *copies[ARGS_MAX] = {0};
    struct options o = {0};
    _cleanup_err_ struct err e = {0};
    int argc = 3, n_copies = 0, rc;

    while (size > 0 && data[0] != 0 && argc < ARGS_MAX) {
        size_t len = strnlen((const char *)data, size);

        copies[n_copies] = xstrndup((const char *)data, len);
        argv[argc++] = copies[n_copies++];
        data += MIN(len + 1, size);
        size -= MIN(len + 1, size);
    }
    write_file(size > 0 ? data + 1 : data, size > 0 ? size - 1 : 0);
    argv[2] = path;
    rc = options_read(&o, FOR_BOTH, argc, argv, &e);
    decree_assert(rc < 0 ? e.text != NULL : rc <= OPTIONS_VERSION);
    if (rc == 0) {
        check(&o);
    }
    options_deinit(&o);
    for (int i = 0; i < n_copies; i++) {
        free(copies[i]);
    }
    return 0;
}
