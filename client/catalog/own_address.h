/* The address of this host that instances get by default. */
#ifndef DECREE_CLIENT_OWN_ADDRESS_H
#define DECREE_CLIENT_OWN_ADDRESS_H

/* For a host with a store of its own, and without a network. Never take it without a warning. */
#define OWN_ADDRESS_LOOPBACK "127.0.0.1"

/* If the endpoint is the IP address of another host: the address from which this host reaches it.
 * Else address_of_host, and at last OWN_ADDRESS_LOOPBACK if the endpoint is on this host. The
 * caller's; NULL while the network is not up. */
char *own_address(const char *endpoint);

#endif
