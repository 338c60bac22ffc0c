/* Compares two configurations of HAProxy. Pure. This is no model of
 * the configuration: it knows the `server` lines of backends, and all other lines must be equal. */
#ifndef DECREE_HOOKS_HAPROXY_DIFF_H
#define DECREE_HOOKS_HAPROXY_DIFF_H

#include <netinet/in.h>

#include "buf.h"

/* Settings with which the socket gives another result than a start from the files. */
struct haproxy_traits {
    const char *inherited; /* static, or NULL: a new server would lack this setting */
    const char *ordered;   /* likewise: the positions of servers without ids matter */
};

/* A line with a literal address and a port. No text has a character that the socket interprets. */
struct haproxy_server {
    char *name;    /* owned; "BACKEND/SERVER" */
    char *options; /* owned; with a blank before each word and at the end */
    char address[INET6_ADDRSTRLEN];
    unsigned port;
    size_t backend;
    size_t offset; /* in `rest` */
};

struct haproxy_backend {
    struct haproxy_traits traits;
    bool lacks_ids;
    bool has_braces; /* in a template: its lines may change */
};

struct haproxy_config {
    struct haproxy_server *servers;        /* in the order of the file */
    const struct haproxy_server **by_name; /* sorted */
    size_t n_servers;
    struct haproxy_backend *backends;
    size_t n_backends;
    struct haproxy_traits defaults; /* of any `defaults` section; they also reach later files */
    struct strbuf rest;             /* all other lines, but comments */
};

/* Takes any text. */
struct haproxy_config haproxy_config_parse(struct bytes text);
void haproxy_config_deinit(struct haproxy_config *c);
bool haproxy_server_has(const struct haproxy_server *s, const char *word);
void haproxy_traits_add(struct haproxy_traits *to, struct haproxy_traits more);
/* The setting that keeps new servers of this backend from the socket; static, or NULL. */
const char *haproxy_backend_obstacle(
    const struct haproxy_backend *b, struct haproxy_traits defaults);

enum haproxy_verb { HAPROXY_KEEP, HAPROXY_ADD, HAPROXY_MOVE, HAPROXY_REMOVE };

struct haproxy_step {
    enum haproxy_verb verb;
    const struct haproxy_server *server; /* borrowed from a configuration */
};

/* Begin with {0} and the defaults of all files. */
struct haproxy_diff {
    struct haproxy_traits defaults;
    struct haproxy_step *steps; /* owned; a step for each server */
    size_t n;
    const char *obstacle; /* static; the setting that needs the reload, if that is the cause */
};

/* Appends the steps from `before` to `after`. Returns false if the difference needs a reload. */
bool haproxy_diff_add(struct haproxy_diff *d, const struct haproxy_config *before,
    const struct haproxy_config *after);

#endif
