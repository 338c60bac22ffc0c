/* The life of a gateway: options, state directory, login to the store, signals, systemd's
 * notifications, and a port with /metrics and /health. A gateway's main calls gateway_main. */
#ifndef DECREE_GATEWAY_H
#define DECREE_GATEWAY_H

#include "gateway_login.h"
#include "gateway_socket.h"

struct gateway {
    uv_loop_t *loop;
    struct v3_client *client;
    const struct gateway_options *options;
    const struct store_login *login;
    int state_fd;       /* the state directory; no second process uses it */
    void *data;         /* of gateway_main */
    bool is_restarting; /* it stops by SIGUSR2, and a successor is about to start */
};

struct gateway_program {
    const char *name;                     /* "decree-dns" */
    const struct gateway_option *options; /* besides the options of all gateways */
    /* Checks its options and listens. Must not wait for the store. */
    int (*start)(struct gateway *g, struct err *reterr);
    /* Closes all handles and cancels all requests. Also called after a failed start. Runs outside
     * of the loop's callbacks, so it may run the loop for last requests. The loop runs once more
     * afterwards. */
    void (*stop)(struct gateway *g);
    /* Returns NULL while all is well; else a line for /health and systemctl status. Borrowed. */
    const char *(*trouble)(struct gateway *g);
    /* Appends metrics in the text format of Prometheus. */
    void (*metrics)(struct gateway *g, struct strbuf *out);
};

/* Runs until SIGTERM, SIGINT or SIGUSR2. Returns the exit code: 0, or 2 if it cannot start. */
int gateway_main(const struct gateway_program *program, void *data, int argc, char **argv);

/* Appends a metric without labels. It is a counter if its name ends with _total, else a gauge. */
void gateway_metric(struct strbuf *out, const char *name, const char *help, uint64_t value);

#endif
