/* An operator may write decree.conf before the installation, for example only with `dns-name`. The
 * daemon's own default is etcd's, without TLS and logins, so every local user could then change the
 * files of root. Hence a first installation runs decreed with this word before it starts the store.
 * It adds `secure = yes` to the file, unless the file decides otherwise or the store has data. */
#ifndef DECREE_DAEMON_FIRST_OPTIONS_H
#define DECREE_DAEMON_FIRST_OPTIONS_H

#define FIRST_OPTIONS_WORD "--internal-first-options"

/* Completes this file, and says so. Returns the exit code. */
int first_options_main(const char *path);

#endif
