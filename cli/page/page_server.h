/* The HTTP server of `decree page`, on a free port of 127.0.0.1. */
#ifndef DECREE_CLI_PAGE_SERVER_H
#define DECREE_CLI_PAGE_SERVER_H

#include "rpc.h"

struct page_server;

/* It serves while the loop of rpc runs. Returns 0, or -errno with a text. */
int page_server_new(struct rpc *rpc, struct page_server **ret, struct err *reterr);
/* NULL is accepted; returns NULL. */
struct page_server *page_server_free(struct page_server *s);
/* The address with the one-time token; the caller's. */
char *page_server_link(const struct page_server *s);

#endif
