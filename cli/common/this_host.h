/* The member or the agent on the host of the command line, as /etc/decree/decree.conf has them. */
#ifndef DECREE_CLI_THIS_HOST_H
#define DECREE_CLI_THIS_HOST_H

#include "address.h"
#include "buf.h"

struct this_host;

enum host_setting {
    HOST_DATA_DIR,
    HOST_STATE_DIR,
    HOST_SOCKET,
    HOST_CLIENT_URLS,
    HOST_ENDPOINTS,
    HOST_CA,
    HOST_CERT,
    HOST_KEY,
    HOST_NAME,
    HOST_ROLE,
    HOST_DNS_NAME,
    HOST_BACKUP_DIR,
    HOST_BACKUP_KEEP,
    HOST_BACKUP_RECIPIENT,
    HOST_BACKUP_HOOK,
    HOST_BACKUP_UNENCRYPTED,
    HOST_SECURE,
    HOST_TAKES_SITE,
    HOST_USERNAME,
    HOST_PASSWORD_FILE,
    HOST_ADVERTISED_URLS,
    HOST_SETTINGS
};
extern const char *const this_host_keys[HOST_SETTINGS];

/* The path of the file, which may be missing. */
const char *this_host_file(void);

/* DECREE_CONFIG_FILE names another file. Never fails: the daemon reports mistakes in the file. */
struct this_host *this_host_new(void);
/* NULL is accepted; returns NULL. All strings of the functions below end here. */
struct this_host *this_host_free(struct this_host *h);

/* NULL if the file does not set it. The first three settings have defaults. */
const char *this_host_setting(const struct this_host *h, enum host_setting id);
/* Does the file have a line for this option, which may be any option of decreed? */
bool this_host_has_option(const struct this_host *h, const char *name);
/* The first mistake in the file, or NULL. Settings may be missing because of it. */
const char *this_host_mistake(const struct this_host *h);
/* Appends a file among the credentials of the member behind `endpoints`, if root may trust it. */
bool this_host_read_credential(
    const struct this_host *h, const char *endpoints, const char *name, struct strbuf *out);

/* The way to the store without a certificate of the cluster's own CA: the agent's `endpoints`, the
 * member's socket, or the member's client URLs. *ret_tls gets the files of the agent's `endpoints`.
 * NULL if this user has no way. */
const char *this_host_endpoints(const struct this_host *h, struct tls_files *ret_tls);
/* Finds the certificate of a secured member: beside the socket, if `endpoints` names a socket, or
 * in the host's data directory. Call it once. */
bool this_host_member_files(struct this_host *h, const char *endpoints, struct tls_files *ret);
/* The paths of these files stay valid in the next program of this process. */
void this_host_keep_over_exec(const struct this_host *h);
/* The state directory of an agent with a certificate, or NULL. */
const char *this_host_agent_dir(const struct this_host *h);
/* Has the host a member or an agent, with files closed to this user? */
bool this_host_is_closed(const struct this_host *h);
/* Do the settings describe a host of a cluster with its own CA? */
bool this_host_is_secured(const struct this_host *h);

#endif
