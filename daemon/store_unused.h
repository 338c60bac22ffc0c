/* May --join replace the running store of this host? The agent's program has the client to ask:
 *
 *     decreed-agent STORE_UNUSED_WORD SOCKET DATA-DIR
 *     decreed-agent STORE_LISTED_WORD ENDPOINTS DATA-DIR */
#ifndef DECREE_DAEMON_STORE_UNUSED_H
#define DECREE_DAEMON_STORE_UNUSED_H

#define STORE_UNUSED_WORD "--internal-store-unused"
#define STORE_LISTED_WORD "--internal-store-listed"
/* For messages; takes the data directory twice. */
#define STORE_GIVE_UP "systemctl stop decreed && mv -T --backup=t %s %s.old"

/* Returns the exit code: 0 for a store without other members and without keys of users. Otherwise
 * it has printed the reason and the next steps. */
int store_unused_main(const char *socket_path, const char *data_dir);

/* Asks the cluster at the endpoints whether this store is its member. Returns the exit code. */
enum { STORE_LISTED, STORE_LISTING_UNKNOWN, STORE_NOT_LISTED };
int store_listed_main(const char *endpoints, const char *data_dir);

#endif
