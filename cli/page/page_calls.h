/* Passes the reads of the status page on to the store. */
#ifndef DECREE_CLI_PAGE_CALLS_H
#define DECREE_CLI_PAGE_CALLS_H

#include "gateway_http.h"
#include "v3.h"

/* Replies at once or later. The caller has checked that the request may use the login. */
void page_call(struct v3_client *client, struct gateway_request *r);
void page_reply(struct gateway_request *r, int status, json_t *body_consume);
/* An error in the form of the store's errors, which the page shows. */
void page_refuse(struct gateway_request *r, int status, const char *message);

#endif
