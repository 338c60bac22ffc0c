/* Decree has no SSH client of its own, so whatever works for `ssh HOST` works here. ssh has one
 * exit code for all its failures; only its words tell the remedy. */
#include "ssh_process.h"

#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>

#include "alloc.h"
#include "escape.h"

#define CANNOT_RUN "cannot run ssh"

enum { WORDS_MAX = 32, HOST_BYTES_MAX = 320, TMPDIR_BYTES_MAX = 24 };

int ssh_check_host(const char *host, struct err *reterr)
{
    bool is_valid = host[0] != '\0' && host[0] != '-' && strlen(host) <= HOST_BYTES_MAX;

    for (const char *c = host; *c != '\0'; c++) {
        is_valid = is_valid && (isalnum((unsigned char)*c) || strchr("@.:/_%-", *c) != NULL);
    }
    if (is_valid) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "'%s' is not a host for ssh: write web1 or ann@10.0.0.5, and put options into "
        "~/.ssh/config",
        host);
}

_noreturn_ static void become_ssh(const struct ssh_spec *spec)
{
    const char *words[WORDS_MAX] = {"ssh"};
    size_t n = 1;
    sigset_t none;

    for (const char *const *option = spec->options; *option != NULL; option++) {
        decree_assert(n + 3 < WORDS_MAX);
        words[n++] = *option;
    }
    words[n++] = spec->host;
    words[n] = spec->command;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)dup2(spec->in, STDIN_FILENO);
    (void)dup2(spec->out, STDOUT_FILENO);
    (void)dup2(spec->errors, STDERR_FILENO);
    (void)execvp(words[0], (char *const *)words);
    (void)dprintf(STDERR_FILENO, CANNOT_RUN ": %s\n", strerror(errno));
    _exit(SSH_FAILED);
}

pid_t ssh_start(const struct ssh_spec *spec)
{
    const pid_t parent = getpid(), pid = fork();

    if (pid < 0) {
        decree_fatal(CANNOT_RUN ": %s", strerror(errno));
    }
    if (spec->has_own_group) { /* in both processes, since either may run first */
        (void)setpgid(pid, pid);
    }
    if (pid > 0) {
        return pid;
    }
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) < 0 || getppid() != parent) {
        _exit(SSH_FAILED);
    }
    if (spec->has_own_group) { /* a shell ignores both within $(…), and a prompt needs them */
        (void)signal(SIGTTIN, SIG_DFL);
        (void)signal(SIGTTOU, SIG_DFL);
    }
    become_ssh(spec);
}

/* After a failure on a jump host, the last lines only say that the connection has closed. */
char *ssh_find_cause(const char *errors)
{
    struct bytes cause = {0};

    for (struct bytes rest = bytes_str(errors); rest.len > 0;) {
        struct bytes line = bytes_cut(&rest, '\n');
        const bool is_consequence =
            bytes_find(line, BYTES_LITERAL("Connection closed by"), 0) < line.len;

        while (line.len > 0 && strchr("\r. ", line.data[line.len - 1]) != NULL) {
            line.len--;
        }
        if (line.len > 0 && (cause.len == 0 || !is_consequence)) {
            cause = line;
        }
    }
    return text_escaped(cause.len > 0 ? cause : BYTES_LITERAL("ssh has ended"));
}

bool ssh_rejects_host_key(const char *errors)
{
    return strstr(errors, "Host key verification failed") != NULL;
}

/* A login script may print before the error, and an older Decree prints advice after it. */
static struct bytes find_refusal(const char *errors)
{
    struct bytes last = BYTES_LITERAL("no answer");

    for (struct bytes rest = bytes_str(errors); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (bytes_find(line, BYTES_LITERAL("decree"), 0) < line.len) {
            return line;
        }
        last = line.len > 0 ? line : last;
    }
    return last;
}

char *ssh_explain_refusal(const char *errors)
{
    _cleanup_free_ char *cause = text_escaped(find_refusal(errors));

    return xasprintf("decree connect fails there: %s", cause);
}

char *ssh_explain(const char *host, const char *errors)
{
    _cleanup_free_ char *cause = ssh_find_cause(errors);

    if (strstr(errors, CANNOT_RUN) != NULL) {
        return xasprintf(
            "%s: %s. Install OpenSSH's client, as with: apt install openssh-client", host, cause);
    }
    if (strstr(errors, "IDENTIFICATION HAS CHANGED") != NULL) {
        return xasprintf("%s: its host key has changed. If you have rebuilt the host, remove the "
                         "old key as this command says: ssh %s",
            host, host);
    }
    if (ssh_rejects_host_key(errors)) {
        return xasprintf("%s: its host key is unknown. Add the key to ~/.ssh/known_hosts, or "
                         "accept it once: ssh %s",
            host, host);
    }
    return xasprintf(
        "%s: %s. Check the name, and make sure that this works: ssh %s", host, cause, host);
}

/* ssh gives a meaning to a colon, a blank and a percent sign in a path. */
static bool suits_sockets(const char *path)
{
    return path[0] == '/' && strlen(path) <= TMPDIR_BYTES_MAX && strpbrk(path, ":% ") == NULL;
}

char *ssh_make_directory(struct err *reterr)
{
    const char *top = getenv("TMPDIR");
    _cleanup_free_ char *path =
        xasprintf("%s/decree-ssh-XXXXXX", top != NULL && suits_sockets(top) ? top : "/tmp");

    if (mkdtemp(path) == NULL) {
        (void)err_because(reterr, -errno, "cannot create %s (set TMPDIR to a short path)", path);
        return NULL;
    }
    return TAKE_PTR(path);
}
