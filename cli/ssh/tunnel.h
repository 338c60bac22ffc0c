/* The way from this process to the store: direct, or through one ssh. It holds for all clients of
 * v3.h, and ends with the process. TLS, users and permissions are the same on both ways. */
#ifndef DECREE_CLI_TUNNEL_H
#define DECREE_CLI_TUNNEL_H

#include "err.h"

#define TUNNEL_VARIABLE "DECREE_SSH"
#define TUNNEL_NONE "none"

/* Returns 0, or -EINVAL. */
int tunnel_check_hosts(const char *hosts, struct err *reterr);
/* Later connections go through these hosts, with commas between; NULL, "" and TUNNEL_NONE mean
 * direct. TUNNEL_VARIABLE wins. Blocks until ssh has connected. Returns 0, -EINVAL, or
 * V3_UNREACHABLE with the cause and the remedy for each host; connections then fail too. */
int tunnel_use(const char *hosts, struct err *reterr);
/* Its hosts, beginning with the host in use; "" for the direct way. The caller's. */
char *tunnel_hosts(void);
bool tunnel_is_used(void);
/* For V3_PROXY_VARIABLE of a helper; NULL on the direct way. */
const char *tunnel_socket(void);
/* After a failed connection: the cause according to ssh, the caller's. */
char *tunnel_explain(void);

#endif
