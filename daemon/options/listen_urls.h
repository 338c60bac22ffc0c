/* etcd's further ways to say where a member listens. */
#ifndef DECREE_DAEMON_LISTEN_URLS_H
#define DECREE_DAEMON_LISTEN_URLS_H

#include "options.h"

/* A copy of the URL with this port in place of port 0; the caller's. */
char *listen_url_with_port(const char *url, unsigned port);
/* Replaces port 0 by free ports, and adds listen-client-http-urls to listen-client-urls. */
void listen_urls_complete(struct options *o);
/* Does the list have the URL's host and port both with http:// and with https://? */
bool listen_urls_have_both_schemes(const struct str_list *urls, const char *url);

#endif
