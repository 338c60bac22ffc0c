/* Protects the store from web pages. */
#ifndef DECREE_STORE_API_LOGIN_BROWSER_H
#define DECREE_STORE_API_LOGIN_BROWSER_H

#include "exchange.h"

/* Keeps the header if browser_check needs it. */
void browser_take_header(struct exchange *ex, struct bytes name, struct bytes value);
/* A web page can make its visitor's browser send requests to the store (CSRF), also under a host
 * name of its own (DNS rebinding). A request of a browser must come from the same site, and its
 * host must be an IP address, localhost, a name that this member advertises, or on the white list.
 * All other requests pass: scrapers and load balancers may use any name. Returns 0, or the HTTP
 * status of the refusal: 403 or 421. */
int browser_check(const struct exchange *ex);

#endif
