/* Runs the check, and notices whether it opens any new file. A check that leaves the mount
 * namespace, as `docker exec` does, judges the present files instead.
 *
 * inotify watches the inode behind each mount. Links and removed files give no event. */
#include "trial_command.h"

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

/* The numbers of system calls hold for one architecture. */
#if defined(__x86_64__)
#define OWN_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define OWN_ARCH AUDIT_ARCH_AARCH64
#elif defined(__arm__)
#define OWN_ARCH AUDIT_ARCH_ARM
#elif defined(__i386__)
#define OWN_ARCH AUDIT_ARCH_I386
#elif defined(__powerpc64__)
#define OWN_ARCH AUDIT_ARCH_PPC64LE
#elif defined(__s390x__)
#define OWN_ARCH AUDIT_ARCH_S390X
#elif defined(__riscv)
#define OWN_ARCH AUDIT_ARCH_RISCV64
#else
#define OWN_ARCH 0
#endif

#define LOAD(member) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, member))
#define ALLOW BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define SUCCEED_AT(call)                                                                           \
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO)

/* A process that may mount needs no no_new_privs for a filter, so sudo still works. */
void trial_command_disarm_chown(void)
{
    struct sock_filter steps[] = {
        LOAD(arch),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, OWN_ARCH, 1, 0),
        ALLOW,
        LOAD(nr),
        SUCCEED_AT(SYS_fchownat),
        SUCCEED_AT(SYS_fchown),
#ifdef SYS_chown
        SUCCEED_AT(SYS_chown),
        SUCCEED_AT(SYS_lchown),
#endif
#ifdef SYS_chown32
        SUCCEED_AT(SYS_chown32),
        SUCCEED_AT(SYS_fchown32),
        SUCCEED_AT(SYS_lchown32),
#endif
        ALLOW,
    };

    (void)prctl(
        PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){ARRAY_SIZE(steps), steps});
}

int trial_command_watch(const struct trial_place *places, size_t n)
{
    _cleanup_close_ int fd = inotify_init1(IN_CLOEXEC);

    for (const struct trial_place *p = places; fd >= 0 && p < places + n; p++) {
        if (p->file.is_gone || S_ISLNK(p->file.attrs.mode)) {
            continue;
        }
        if (inotify_add_watch(fd, p->file.dest, IN_OPEN | IN_ONESHOT) < 0) {
            return -1;
        }
    }
    return TAKE_FD(fd);
}

static _noreturn_ void become(char **argv)
{
    int error;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)execvp(argv[0], argv);
    error = errno;
    (void)fprintf(stderr, "%s: %s\n", argv[0], strerror(error));
    _exit(error == ENOENT ? TRIAL_NOT_FOUND : TRIAL_NOT_STARTED);
}

static int await(pid_t child)
{
    int status = W_EXITCODE(TRIAL_NOT_STARTED, 0);

    (void)signal(SIGTERM, SIG_IGN); /* the command gets it too, and needs its time to exit */
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) {}
    if (WIFSIGNALED(status)) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)signal(WTERMSIG(status), SIG_DFL);
        (void)raise(WTERMSIG(status));
        return TRIAL_NOT_STARTED;
    }
    return WEXITSTATUS(status);
}

int trial_command_run(char **argv, int watch)
{
    struct pollfd events = {.fd = watch, .events = POLLIN};
    pid_t child;
    int code;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* without the agent, nobody needs the check */
    child = fork();
    if (child <= 0) { /* without a second process, its result just stands */
        become(argv);
    }
    code = await(child);
    /* A missing program is missing after the swap too. */
    if (code != TRIAL_NOT_FOUND && code != TRIAL_NOT_STARTED && poll(&events, 1, 0) <= 0) {
        (void)fputs(TRIAL_UNREAD_TEXT, stderr);
    }
    _exit(code); /* no exit handler may change the result of the check */
}
