/* The options of the API server and of its APIs. */
#ifndef DECREE_STORE_API_CORE_API_OPTIONS_H
#define DECREE_STORE_API_CORE_API_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

struct journal;
struct strbuf;
struct tls_context;

struct api_options {
    bool enable_v2;
    const char *consul_datacenter;         /* NULL: Consul's API is off. Borrowed */
    size_t txn_ops_max, request_bytes_max; /* up to the ceilings of request.h; 0: the defaults */
    bool ignores_common_names;             /* a client's certificate is no login */
    bool has_fixed_ttl;                    /* a use prolongs a token only on its connection */
    /* Streams with the metadata `hasleader` end after this time without a leader. etcd waits for
     * three election timeouts. 0: three default election timeouts. */
    unsigned leaderless_ms;
    unsigned stream_stall_ms; /* how long a stream's output may stay unread; 0: 10 minutes */
    unsigned
        progress_interval_ms;  /* between progress messages of watches; 0: 10 minutes, as in etcd */
    uint64_t token_ttl_s;      /* how long a login is valid without use; 0: a day */
    unsigned bcrypt_cost;      /* of new passwords; 0: 10 */
    size_t password_bytes_min; /* of new passwords */
    struct journal *journal;   /* NULL: off. Borrowed */
    /* Host names which browsers may use in addition to IP addresses and localhost. "*" allows all
     * names. Borrowed until api_stop's callback. */
    const char *const *host_whitelist;
    size_t n_host_whitelist;
    /* The client URLs that this member advertises. Browsers may use their host names. Borrowed. */
    const char *const *client_urls;
    size_t n_client_urls;
    struct tls_context *tls; /* for https:// listeners; NULL: there are none. Borrowed */
    /* `tls` trusts the cluster's own CA (trust.h), which signs certificates for so long. */
    bool has_own_ca;
    uint64_t cert_ttl_s;
    const char *agent_socket; /* its path, or NULL. Borrowed */
    /* Appends the options of member_options.h, each as NAME=VALUE with a NUL. May be NULL. */
    void (*list_shared)(const void *data, struct strbuf *out);
    const void *list_shared_data;
};

#endif
