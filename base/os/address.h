/* Addresses of servers, as people write them:
 *
 *     http://HOST:PORT    HOST is a name, an IPv4 address, or an IPv6 address in brackets
 *     https://HOST:PORT   the same with TLS
 *     HOST:PORT           http://HOST:PORT, only where a client is told which server to use
 *     unix:///PATH        a unix socket, wherever clients connect */
#ifndef DECREE_BASE_ADDRESS_H
#define DECREE_BASE_ADDRESS_H

#include <stdbool.h>
#include <stdint.h>

#include "err.h"
#include "str_list.h"

/* The use of an address decides which forms are allowed. */
enum address_use {
    ADDRESS_ENDPOINT,   /* a client connects to it: "http://" may be missing */
    ADDRESS_CLIENT_URL, /* a member listens there for clients, or advertises it to them */
    /* Members reach each other there: no unix socket, and no slash at the end, since a member's id
     * is a hash of the URL's text. */
    ADDRESS_PEER_URL,
};

struct address {
    char *host; /* owned; without brackets; NULL for a unix socket */
    uint16_t port;
    bool is_tls;
    char *path; /* owned; of a unix socket, absolute, fits sockaddr_un; else NULL */
};

/* PEM files of a client of https:// addresses. */
struct tls_files {
    const char *ca;         /* the CAs of the servers; NULL: the CAs of this host */
    const char *cert, *key; /* for servers that accept only known clients; NULL: none */
    /* For a joining host, which has no files yet: the text of the CA. "" accepts any server, so
     * nothing secret may be sent, and no answer believed. NULL: `ca` counts. */
    const char *ca_text;
};

/* Empty strings count as NULL. */
struct tls_files tls_files_of(const char *ca, const char *cert, const char *key);

/* Reads text into *ret, which is the caller's to deinit. Returns 0. Or returns
 * DECREE_EINVALID_CONFIG, an empty *ret, and a message: it quotes the text, gives the reason and
 * shows a correct address. The message does not name the option; put the name in front with
 * err_prefix. */
int address_parse(const char *text, enum address_use use, struct address *ret, struct err *reterr);
/* Removes one slash at the end of an "http://" or "https://" URL. etcd's clients append paths to
 * the URL. */
void address_drop_slash(char *url);
/* Does the URL begin with https://? */
bool address_is_tls(const char *url);
/* Does it lead to the asking host itself, as 127.0.0.1 does? */
bool address_is_loopback(const struct address *a);
/* Is it 0.0.0.0 or ::? A server listens there on all addresses of its host; nobody can be reached
 * there from another host. */
bool address_is_any(const struct address *a);
/* "http://HOST:PORT" or "https://HOST:PORT" for libcurl; "http://localhost" for a unix socket. The
 * caller's. */
char *address_url(const struct address *a);
/* This host's IP addresses of a family, without link-local IPv6 addresses; the caller's.
 * only_external: also without loopback, and without interfaces that are down. Returns 0 or -errno. */
int address_read_own(int family, bool only_external, struct str_list *ret);
/* The same, but the list is empty after a failure. */
struct str_list address_list_own(int family, bool only_external);
/* The name of this host. Static, for each thread. */
const char *address_host_name(void);
/* Is it an IPv4 or IPv6 address, and so no name? */
bool address_is_ip(const char *host);
void address_deinit(struct address *a);
#define _cleanup_address_ _cleanup_(address_deinit)
/* The address from which this host reaches hosts outside its own networks, the caller's; NULL
 * without a default route. etcd advertises the same address. */
char *address_routed(void);
/* The address of this host when nobody names one: address_routed, else the first address besides
 * loopback. The caller's; NULL if there is none. */
char *address_of_host(void);

#endif
