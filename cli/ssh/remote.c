/* All commands for a host share one connection, so a person answers each prompt once. Passwords,
 * tokens and scripts travel on standard input, since arguments show in the list of processes and in
 * the log of sudo. Input and output are files in memory, so many commands can run at once. */
#include "remote.h"

#include <errno.h>
#include <stdio.h>
#include <sys/wait.h>
#include <termios.h>

#include "alloc.h"
#include "file.h"
#include "ssh_process.h"

/* A login script may print anything before the mark. */
#define MARK "decree-login="
#define WHO_AM_I "set -- $SSH_CONNECTION; echo " MARK "$(id -u) $3"

enum { OUTPUT_BYTES_MAX = 256 * 1024 * 1024, PASSWORD_BYTES_MAX = 1024 };

static struct remote_call start_ssh(
    const struct remote *r, const char *option, const char *command, struct bytes input)
{
    _cleanup_free_ char *path = xasprintf("-oControlPath=%s/%%C", r->directory);
    const char *const options[] = {"-T", "-oConnectTimeout=10", "-oServerAliveInterval=15",
        "-oRemoteCommand=none", "-oClearAllForwardings=yes", "-oControlMaster=auto",
        "-oControlPersist=60", path, option, NULL};
    _cleanup_close_ int in = file_in_memory(input);
    const int out = file_in_memory(BYTES_LITERAL(""));

    if (in < 0 || out < 0) {
        decree_fatal("cannot hold the input of ssh in memory: %s", strerror(-MIN(in, out)));
    }
    return (struct remote_call){ssh_start(&(struct ssh_spec){r->host, options, command, .in = in,
                                    .out = out, .errors = out}),
        out};
}

struct remote_call remote_start(const struct remote *r, const char *command, struct bytes input)
{
    _cleanup_free_ char *line = xasprintf("%s%s", r->sudo, command);
    _cleanup_strbuf_ struct strbuf all = {0};

    if (r->password != NULL) {
        strbuf_printf(&all, "%s\n", r->password);
    }
    strbuf_append_bytes(&all, input);
    return start_ssh(r, NULL, line, strbuf_bytes(&all));
}

int remote_finish(struct remote_call call, struct strbuf *ret_output)
{
    int status = -1;

    while (waitpid(call.pid, &status, 0) < 0 && errno == EINTR) {}
    (void)lseek(call.output_fd, 0, SEEK_SET);
    if (file_read_fd(call.output_fd, OUTPUT_BYTES_MAX, ret_output) < 0) {
        status = -1;
    }
    (void)close(call.output_fd);
    return WIFEXITED(status) ? WEXITSTATUS(status) : SSH_FAILED;
}

/* The rest of the line after the mark, the caller's; or NULL. */
static char *text_after(struct strbuf *output, const char *mark)
{
    const char *found = strstr(strbuf_cstr(output), mark);

    return found != NULL ? xstrndup(found + strlen(mark), strcspn(found + strlen(mark), "\r\n"))
                         : NULL;
}

char *remote_host_name(const struct remote *r)
{
    _cleanup_strbuf_ struct strbuf output = {0};
    char *name;

    (void)remote_finish(start_ssh(r, "-G", NULL, BYTES_LITERAL("")), &output);
    name = text_after(&output, "\nhostname ");
    return name != NULL ? name : xstrdup("");
}

/* ---- sudo ---- */

static void set_password(struct remote *r, const char *password)
{
    if (r->password != NULL) {
        explicit_bzero(r->password, strlen(r->password));
    }
    free(r->password);
    r->password = password != NULL ? xstrdup(password) : NULL;
}

/* With -k, sudo reads the password each time, so no script gets it as its first line. */
static bool tries_sudo(struct remote *r, const char *password)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    r->sudo = password != NULL ? "sudo -k -S --prompt= " : "sudo -k -n ";
    set_password(r, password);
    return remote_finish(remote_start(r, "sh -c true", BYTES_LITERAL("")), &output) == 0;
}

static bool tries_typed_password(struct remote *r)
{
    char line[PASSWORD_BYTES_MAX] = "";
    struct termios shown, hidden;
    bool works;

    if (tcgetattr(STDIN_FILENO, &shown) < 0) {
        return false;
    }
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)ECHO;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
    (void)fprintf(stderr, "Your password for sudo on %s: ", r->host);
    works = fgets(line, sizeof(line), stdin) != NULL;
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &shown);
    (void)fputc('\n', stderr);
    line[strcspn(line, "\n")] = '\0';
    works = works && tries_sudo(r, line);
    explicit_bzero(line, sizeof(line));
    return works;
}

static int find_sudo(struct remote *r, const char *password, struct err *reterr)
{
    const char *at = strchr(r->host, '@');

    if (tries_sudo(r, NULL)) {
        return 0;
    }
    if ((password != NULL && tries_sudo(r, password)) || tries_typed_password(r)) {
        return 0;
    }
    set_password(r, NULL);
    return err_set(reterr, -EINVAL,
        "%s: sudo fails. Run this at a terminal to give its password, allow it with NOPASSWD, or "
        "name root@%s",
        r->host, at != NULL ? at + 1 : r->host);
}

int remote_open(struct remote *r, const char *password, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf output = {0};
    _cleanup_free_ char *login = NULL;
    char *address;

    (void)remote_finish(start_ssh(r, NULL, "sh -s", BYTES_LITERAL(WHO_AM_I "\n")), &output);
    login = text_after(&output, MARK);
    if (login == NULL) {
        _cleanup_free_ char *why = ssh_explain(r->host, strbuf_cstr(&output));

        return err_set(reterr, -EINVAL, "%s", why);
    }
    address = login;
    (void)strsep(&address, " ");
    r->address = xstrdup(address != NULL ? address : "");
    r->sudo = "";
    return strcmp(login, "0") == 0 ? 0 : find_sudo(r, password, reterr);
}

void remote_close(struct remote *r)
{
    _cleanup_strbuf_ struct strbuf output = {0};

    if (r->host != NULL) {
        (void)remote_finish(start_ssh(r, "-Oexit", NULL, BYTES_LITERAL("")), &output);
    }
    set_password(r, NULL);
    free(r->address);
    *r = (struct remote){0};
}
