/* The URL of a check: http://, https:// or tcp://HOST:PORT. libcurl reads it, so the host that a
 * caller allows is the host that is contacted. */
#ifndef DECREE_CLIENT_HEALTH_URL_H
#define DECREE_CLIENT_HEALTH_URL_H

#include "alloc.h"

/* All texts are owned. */
struct health_url {
    bool is_tcp;
    char *host;      /* without brackets */
    char *host_port; /* with brackets */
    char *path;
    char *request; /* for libcurl, with the server's name in the place of the host */
};

/* server_name may be NULL. Returns whether the text is valid. Deinit *ret in both cases. */
bool health_url_parse(const char *text, const char *server_name, struct health_url *ret);
void health_url_deinit(struct health_url *u);
#define _cleanup_health_url_ _cleanup_(health_url_deinit)

/* Where a redirect leads, the caller's; NULL if that is no HTTP URL. The server knows itself by
 * server_name, so this name stands for the host of `from`. */
char *health_url_resolve(const char *from, const char *location, const char *server_name);

#endif
