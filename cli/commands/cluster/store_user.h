/* Runs decreed without the permissions of root. */
#ifndef DECREE_CLI_STORE_USER_H
#define DECREE_CLI_STORE_USER_H

/* In a child process with a nameless file as standard input: becomes decreed, as the owner of this
 * host's data directory. Returns if there is no other user, or if this process cannot change its
 * user, as in some containers. */
void store_user_become(const char *const *argv);

#endif
