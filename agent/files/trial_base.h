/* A check must see the new files of all services. If each check mounted them all, 200 checks and
 * 2,000 files would need 400,000 mounts. So the checks of a step share a *base*: a mount namespace
 * with all these files. Each trial copies the namespace, and mounts only its own files on top.
 *
 * No process owns the namespace. The first trial makes it, and leaves its descriptors in a socket,
 * the *shelf*. Later trials read them there, and the namespace ends when the agent closes the
 * shelf.
 */
#ifndef DECREE_AGENT_TRIAL_BASE_H
#define DECREE_AGENT_TRIAL_BASE_H

/* Begin with {}. It owns its descriptors. */
struct trial_base {
    bool is_open;
    int list_fd; /* as from trial_list */
    int shelf[2];
};

/* ---- in the agent ---- */

/* list_fd_consume may be -errno. Returns 0 or -errno. */
int trial_base_open(struct trial_base *b, int list_fd_consume);
void trial_base_close(struct trial_base *b);
/* A command gets only its standard input. Returns a socket that carries the base and the trial's
 * own list, which the caller closes; or -errno. */
int trial_base_pack(const struct trial_base *b, int own_list_fd);

/* ---- in the process of a trial ---- */

/* Reads such a socket. Returns the descriptor of the own list, or -errno. */
int trial_base_unpack(int socket, struct trial_base *ret);
/* Waits while another trial makes the namespace, and then enters it. Returns false if there is none
 * to enter. Other trials then wait until this process closes the base. */
[[nodiscard]] bool trial_base_enter(const struct trial_base *b, bool *ret_in_user_namespace);
/* Puts the present namespace of this process on the shelf. After a failure, the next trial makes
 * its own. */
void trial_base_shelve(const struct trial_base *b, bool in_user_namespace);

#endif
