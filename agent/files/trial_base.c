/* A descriptor in a socket keeps its namespace alive, and MSG_PEEK copies it without taking it away
 * (unix(7)). A lock of fcntl(2) belongs to a process, so it works on a list that all trials share.
 */
#include "trial_base.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/socket.h>

#include "file.h"

/* The descriptors for a trial, and those on the shelf. The user namespace is optional. */
enum { PACKED_OWN_LIST, PACKED_BASE_LIST, PACKED_SHELF_IN, PACKED_SHELF_OUT, PACKED_FDS };
enum { SHELVED_MOUNTS, SHELVED_ROOT, SHELVED_USERS, SHELVED_FDS };

struct fds {
    int all[PACKED_FDS];
    size_t n;
};

union control {
    struct cmsghdr header;
    char room[CMSG_SPACE(sizeof(int[PACKED_FDS]))];
};

/* ---- descriptors in sockets ---- */

static void fds_close(struct fds *fds)
{
    for (size_t i = 0; i < fds->n; i++) {
        cleanup_close_(&fds->all[i]);
    }
}

static int send_fds(int socket, const struct fds *fds)
{
    const size_t len = fds->n * sizeof(int);
    char byte = 0;
    union control control = {};
    const struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
        .msg_iovlen = 1,
        .msg_control = &control,
        .msg_controllen = CMSG_SPACE(len)};

    control.header.cmsg_len = CMSG_LEN(len);
    control.header.cmsg_level = SOL_SOCKET;
    control.header.cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(&control.header), fds->all, len);
    return sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? -errno : 0;
}

/* Returns no descriptors if the socket has none. */
static struct fds peek_fds(int socket)
{
    char byte = 0;
    union control control = {};
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
        .msg_iovlen = 1,
        .msg_control = &control,
        .msg_controllen = sizeof(control)};
    struct fds fds = {};

    if (recvmsg(socket, &message, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC) > 0 &&
        control.header.cmsg_type == SCM_RIGHTS) {
        fds.n = (control.header.cmsg_len - CMSG_LEN(0)) / sizeof(int);
        memcpy(fds.all, CMSG_DATA(&control.header), fds.n * sizeof(int));
    }
    return fds;
}

static int open_pair(int ends[static 2])
{
    return socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0 ? -errno : 0;
}

/* ---- in the agent ---- */

int trial_base_open(struct trial_base *b, int list_fd_consume)
{
    _cleanup_close_ int list_fd = list_fd_consume;
    const int rc = list_fd >= 0 ? open_pair(b->shelf) : list_fd;

    b->is_open = rc == 0;
    if (b->is_open) {
        b->list_fd = TAKE_FD(list_fd);
    }
    return rc;
}

void trial_base_close(struct trial_base *b)
{
    if (b->is_open) {
        fds_close(&(struct fds){{b->list_fd, b->shelf[0], b->shelf[1]}, 1 + countof(b->shelf)});
    }
    *b = (struct trial_base){};
}

int trial_base_pack(const struct trial_base *b, int own_list_fd)
{
    const struct fds fds = {{own_list_fd, b->list_fd, b->shelf[0], b->shelf[1]}, PACKED_FDS};
    _cleanup_close_ int sender = -1, receiver = -1;
    int ends[2];
    int rc = b->is_open ? open_pair(ends) : -EBADF;

    if (rc < 0) {
        return rc;
    }
    sender = ends[0];
    receiver = ends[1];
    rc = send_fds(sender, &fds);
    return rc < 0 ? rc : TAKE_FD(receiver);
}

/* ---- in the process of a trial ---- */

int trial_base_unpack(int socket, struct trial_base *ret)
{
    struct fds fds = peek_fds(socket);
    char byte;

    /* Whoever has passed the socket on may keep it open, and would keep the namespace alive. */
    (void)recv(socket, &byte, 1, MSG_DONTWAIT);
    if (fds.n != PACKED_FDS) {
        fds_close(&fds);
        return -EBADF;
    }
    *ret = (struct trial_base){
        true, fds.all[PACKED_BASE_LIST], {fds.all[PACKED_SHELF_IN], fds.all[PACKED_SHELF_OUT]}};
    return fds.all[PACKED_OWN_LIST];
}

static void set_lock(const struct trial_base *b, short type)
{
    (void)fcntl(b->list_fd, F_SETLKW, &(struct flock){.l_type = type});
}

/* setns(2) moves a process to the root of the namespace, and the agent may have another root. */
bool trial_base_enter(const struct trial_base *b, bool *ret_in_user_namespace)
{
    _cleanup_(fds_close) struct fds fds = {};

    set_lock(b, F_WRLCK);
    fds = peek_fds(b->shelf[1]);
    if (fds.n < SHELVED_USERS) {
        return false;
    }
    set_lock(b, F_UNLCK);
    *ret_in_user_namespace = fds.n == SHELVED_FDS;
    if (*ret_in_user_namespace && setns(fds.all[SHELVED_USERS], CLONE_NEWUSER) < 0) {
        *ret_in_user_namespace = false;
        return false;
    }
    if (setns(fds.all[SHELVED_MOUNTS], CLONE_NEWNS) < 0) {
        return false;
    }
    return fchdir(fds.all[SHELVED_ROOT]) == 0 && chroot(".") == 0;
}

void trial_base_shelve(const struct trial_base *b, bool in_user_namespace)
{
    static const char *const paths[SHELVED_FDS] = {[SHELVED_MOUNTS] = "/proc/self/ns/mnt",
        [SHELVED_ROOT] = "/",
        [SHELVED_USERS] = "/proc/self/ns/user"};
    _cleanup_(fds_close) struct fds fds = {.n = in_user_namespace ? SHELVED_FDS : SHELVED_USERS};

    for (size_t i = 0; i < fds.n; i++) {
        fds.all[i] = open(paths[i], O_RDONLY | O_CLOEXEC);
    }
    (void)send_fds(b->shelf[0], &fds);
}
