/* A health check that repeats. Over HTTP, 2xx is passing, 429 is a warning, and all else is
 * critical, also a redirect that it does not follow. Over TCP, a connection is passing. Over gRPC,
 * the status SERVING is passing. */
#ifndef DECREE_CLIENT_HEALTH_PROBE_H
#define DECREE_CLIENT_HEALTH_PROBE_H

#include "catalog.h"
#include "http.h"

struct health_probe;

enum health_aim {
    HEALTH_AIM_NOT,
    HEALTH_AIM_BLIND, /* the host's answer stays out of the output */
    HEALTH_AIM_OPEN,
};

/* The strings must outlive the probe. */
struct health_probe_spec {
    const char *url;            /* http://, https:// or tcp://HOST:PORT */
    const char *method, *body;  /* optional */
    const char *const *headers; /* as in http.h */
    const char *server_name;    /* optional; for TLS, instead of the URL's host */
    const char *grpc_service;   /* with tcp://: asks gRPC's health service for this name, or "" */
    bool grpc_uses_tls;
    bool skips_verify;
    bool shows_body; /* the output has the beginning of the answer */
    uint64_t interval_ms, timeout_ms;
    /* Judges the host of a redirect. NULL: no redirect is followed. */
    enum health_aim (*may_aim)(void *data, const char *host);
    /* May free the probe. */
    void (*on_result)(void *data, enum catalog_status status, const char *output);
    void *data;
};

/* The host that a probe of this URL would contact, the caller's; NULL if the URL is not valid. */
char *health_probe_host(const char *url);
/* Makes any bytes fit for the output of a check. The caller's. */
char *health_probe_output(struct bytes text);

/* The URL must be valid. The first try begins at once. */
struct health_probe *health_probe_new(
    uv_loop_t *loop, struct v3_http *http, const struct health_probe_spec *spec);
/* The loop must run once more. NULL is accepted; returns NULL. */
struct health_probe *health_probe_free(struct health_probe *p);

#endif
