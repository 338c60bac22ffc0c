/* A child process of the command that runs ssh, and lends it the terminal for its prompts. It owns
 * a private directory, and ends with the command. */
#ifndef DECREE_CLI_KEEPER_H
#define DECREE_CLI_KEEPER_H

#include <signal.h>
#include <sys/types.h>

#include "buf.h"

#define KEEPER_END_SIGNAL SIGUSR2
#define KEEPER_ERRORS "errors" /* a file in its directory: the words of the last ssh */

struct keeper {
    const char *directory; /* borrowed */
    int directory_fd, terminal_fd;
    int signal_fd; /* readable when keeper_rest has news */
    pid_t command_group;
    pid_t ssh; /* also its process group; 0: none */
    bool has_prompted;
    size_t n_shown; /* bytes of its errors */
};

/* Call it first after the fork. Of the command's descriptors, only kept_fd stays open. */
struct keeper keeper_begin(pid_t command, const char *directory, int kept_fd);
/* Ends ssh, and removes the directory. */
_noreturn_ void keeper_quit(struct keeper *k);
/* Returns early when a child has ended. Quits after KEEPER_END_SIGNAL, or the command's end. */
void keeper_rest(struct keeper *k, long ms);

/* Opens a file of its directory for appending. The caller's. */
int keeper_open_log(const struct keeper *k, const char *name);
/* The same, but empties the file first. */
int keeper_new_log(const struct keeper *k, const char *name);
/* The text of such a file, or "". The caller's. */
char *keeper_load(const struct keeper *k, const char *name);
/* Whether the last ssh has printed these words. */
bool keeper_has_heard(const struct keeper *k, const char *words);

/* Starts ssh, and waits until it listens on the socket. Returns false if it has ended before. With
 * the socket NULL, it waits for the end. The standard output goes to out_fd. */
bool keeper_run_ssh(
    struct keeper *k, const char *host, const char *const *options, const char *socket, int out_fd);
/* Returns false once ssh has ended. */
bool keeper_has_ssh(struct keeper *k);
void keeper_end_ssh(struct keeper *k);
/* Forgets ssh, and so lets its children outlive the keeper. */
void keeper_release_ssh(struct keeper *k);

/* Whether a process listens on this unix socket. */
bool socket_is_served(const char *path);

#endif
