#include "script_login.h"

#include <errno.h>
#include <fcntl.h>

#include "escape.h"
#include "file.h"
#include "ssh_process.h"

#define DIRECTORY_VARIABLE "DECREE_SCRIPT_DIR"
#define HOSTS_VARIABLE "DECREE_SCRIPT_SSH"
#define ASKS "asks"
#define ANSWER "answer"

const char *script_login_hosts(void)
{
    return getenv(DIRECTORY_VARIABLE) != nullptr ? getenv(HOSTS_VARIABLE) : nullptr;
}

const char *script_typed_path(const char *path)
{
    const char *directory = getenv(DIRECTORY_VARIABLE);
    _cleanup_free_ char *root = directory != nullptr ? xasprintf("%s/root/", directory) : nullptr;

    if (root == nullptr || !bytes_starts_with(bytes_str(path), bytes_str(root))) {
        return path;
    }
    return path + strlen(root) - 1;
}

int script_login_ask(const char *host, struct err *reterr)
{
    const char *directory = getenv(DIRECTORY_VARIABLE);
    _cleanup_free_ char *asks = xasprintf("%s/" ASKS, directory);
    _cleanup_free_ char *answer = xasprintf("%s/" ANSWER, directory);
    _cleanup_free_ char *line = xasprintf("decree-remote %s\n", host);
    _cleanup_close_ int fd = -1;
    int r;

    if (unlink(answer) < 0 && errno != ENOENT) {
        return err_because(reterr, -errno, "cannot remove %s", answer);
    }
    fd = open(asks, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    r = fd < 0 ? -errno : file_write_all(fd, bytes_str(line));
    if (r < 0) {
        return err_because(reterr, r, "cannot ask your workstation to test the SSH login");
    }
    return 0;
}

static struct login_result result_of(struct bytes said, const char *errors)
{
    struct connect_hello hello = {};

    if (connect_hello_parse(said, &hello) > 0) {
        return (struct login_result){
            .kind = ROUTE_CONNECTS, .name = text_escaped(bytes_str(hello.name))};
    }
    return (struct login_result){.kind = ROUTE_NONE,
        .name = xstrdup(""),
        .cause = ssh_find_cause(errors),
        .rejects_host_key = ssh_rejects_host_key(errors)};
}

bool script_login_look(struct login_result *ret)
{
    _cleanup_free_ char *answer = file_load(getenv(DIRECTORY_VARIABLE), ANSWER);
    _cleanup_strbuf_ struct strbuf said = {}, errors = {};

    if (answer == nullptr) {
        return false;
    }
    for (struct bytes rest = bytes_str(answer); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');
        const struct bytes word = bytes_cut(&line, ' ');

        if (bytes_is(word, "end")) {
            *ret = result_of(strbuf_bytes(&said), strbuf_cstr(&errors));
            return true;
        }
        strbuf_printf(bytes_is(word, "said") ? &said : &errors, "%.*s\n", (int)line.len, line.data);
    }
    return false;
}
