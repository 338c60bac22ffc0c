/* The address of this host that instances get by default. */
#ifndef DECREE_CLIENT_OWN_ADDRESS_H
#define DECREE_CLIENT_OWN_ADDRESS_H

/* The address from which this host reaches the endpoint, if that is the IP address of another host.
 * Else its first address, and 127.0.0.1 if it has none. The caller's. */
char *own_address(const char *endpoint);

#endif
