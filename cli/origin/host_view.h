/* The files of a host, as the live version renders them. This header keeps the agent's types away
 * from the commands, since both have a struct command. */
#ifndef DECREE_CLI_HOST_VIEW_H
#define DECREE_CLI_HOST_VIEW_H

#include "live_site.h"

/* Returns [{"dest", "service", "group", "source"}], the caller's. */
json_t *host_view_files(const struct live_site *live, const struct host_record *host);

struct host_place {
    const struct host_record *host;
    const char *path;
    size_t line; /* 0: the whole file */
};

/* Yields such an object with "notes", the caller's; or NULL if the host has no such file. A whole
 * file has "contents". A line has "quote" and "keys", and from a template "template" and
 * "template_line". Secrets are masked. Outcomes as rpc_call, or -EINVAL. */
int host_view_read(const struct live_site *live, struct rpc *rpc, struct host_place at,
    json_t **ret, struct err *reterr);

#endif
