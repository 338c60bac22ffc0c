/* The state of Consul's API beside the keys themselves (docs/migrate/consul.md). KEY is a key of
 * v3, with its leading slash. A side key is written in the same txn as its KEY.
 *
 *     CONSUL_META KEY       "FLAGS LOCKINDEX". Counts only while it has the mod_revision of KEY, so
 *                           a plain put of any API resets both numbers, as in Consul
 *     CONSUL_LOCK KEY       the id of the holding session. Counts unless KEY was created later
 *     CONSUL_DELAY KEY      has a lease: nobody acquires KEY during a lock-delay
 *     CONSUL_HELD ID KEY    the session has acquired KEY, and may still hold it
 *     CONSUL_SESSIONS ID    the record of a session
 *     CONSUL_BEATS ID       has a lease of twice the session's TTL
 *     CONSUL_ENDING ID      the record of an ended session, until all its keys are free
 *     CONSUL_DEAD NODE      since when a node of the catalog is dead, in milliseconds since 1970 */
#ifndef DECREE_BASE_CONSUL_KEYS_H
#define DECREE_BASE_CONSUL_KEYS_H

#define CONSUL_KEYS "_decree/consul/"
#define CONSUL_META CONSUL_KEYS "meta"
#define CONSUL_LOCK CONSUL_KEYS "lock"
#define CONSUL_DELAY CONSUL_KEYS "delay"
#define CONSUL_HELD CONSUL_KEYS "held/"
#define CONSUL_SESSIONS CONSUL_KEYS "sessions/"
#define CONSUL_BEATS CONSUL_KEYS "beats/"
#define CONSUL_ENDING CONSUL_KEYS "ending/"
#define CONSUL_DEAD CONSUL_KEYS "dead/"

/* A token is a role without permissions: this prefix, the token's SHA-256 in hex digits, a colon
 * and a user. It counts while that user has the role. So only root makes tokens, a token ends with
 * its user, and the state of users needs no new format. */
#define CONSUL_TOKEN_ROLE "_token:"

#endif
