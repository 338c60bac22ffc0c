/* Settings and results of the load generator (decree-bench), and its modes. */
#ifndef DECREE_BENCH_LOAD_H
#define DECREE_BENCH_LOAD_H

#include "histogram.h"
#include "macros.h"
#include "server_usage.h"

/* identifier, name, default, name of the value (NULL = a switch), help */
#define SETTINGS(X)                                                                                \
    X(ENDPOINTS, "endpoints", "http://127.0.0.1:2379", "URLS",                                     \
        "http://HOST:PORT, https://HOST:PORT or unix:///PATH, …")                                  \
    X(CACERT, "cacert", "", "FILE", "CAs of https:// endpoints [the CAs of this host]")            \
    X(CONNS, "conns", "1", "N", "connections; more if the server limits the streams of each")      \
    X(STREAMS, "streams", "1", "N", "requests in flight, over all connections")                    \
    X(SECONDS, "seconds", "5", "S", "how long to measure")                                         \
    X(OPS, "ops", "0", "N", "stop after N operations; 0 = no limit")                               \
    X(WARMUP, "warmup", "0.5", "S", "load before the measurement begins")                          \
    X(KEYS, "keys", "10000", "N", "number of keys; each has 8 digits")                             \
    X(VALUE_SIZE, "value-size", "256", "BYTES", "size of each value")                              \
    X(SPAN, "span", "1", "N", "keys read by each range")                                           \
    X(BATCH, "batch", "100", "N", "puts in each txn of fill; 1 = single puts")                     \
    X(PAUSE_US, "pause-us", "0", "N", "watch: microseconds between an event and the next put")     \
    X(WATCHERS, "watchers", "100", "N", "number of watchers, all of the same key")                 \
    X(SERVER_PID, "server-pid", "", "PIDS",                                                        \
        "also print CPU, memory and written bytes of these servers")                               \
    X(DIR, "dir", ".", "DIR", "floor writes here, and hosts reads")                                \
    X(JSON, "json", NULL, NULL, "print a JSON object instead of text")

enum setting_id {
#define X(id, ...) SETTING_##id,
    SETTINGS(X)
#undef X
        SETTING_END_,
};

struct settings {
    const char *values[SETTING_END_]; /* borrowed from argv or static; NULL = a switch not given */
    pid_t pids[SERVER_PIDS_MAX];
    size_t n_pids;
};

/* Ends the program with a message at an unknown option or a wrong number. */
void settings_read(struct settings *s, int argc, char **argv);
void settings_help(void);
uint64_t setting_number(const struct settings *s, enum setting_id id);
double setting_seconds(const struct settings *s, enum setting_id id);

enum { FIGURES_MAX = 3, ERRORS_KEPT_MAX = 8 };

struct load_result {
    uint64_t ops;
    uint64_t errors;
    double seconds;
    unsigned conns;
    uint64_t events;      /* watch: number of events received */
    uint64_t reply_bytes; /* received protobuf: proves that the replies hold data */
    uint64_t own_cpu_us;
    struct server_usage before, after;
    struct {
        const char *name;          /* "put", "last event" */
        struct histogram *latency; /* owned; nanoseconds */
    } figures[FIGURES_MAX];
    char *error_texts[ERRORS_KEPT_MAX]; /* owned; distinct texts */
    uint64_t error_counts[ERRORS_KEPT_MAX];
};

struct histogram *load_result_figure(struct load_result *r, const char *name);
void load_result_error(struct load_result *r, int status, const char *text);
void load_result_measure_begin(struct load_result *r, const struct settings *s);
void load_result_measure_end(struct load_result *r, const struct settings *s);
void load_result_print(const struct load_result *r, const char *mode, const struct settings *s);
void load_result_deinit(struct load_result *r);

enum kv_mode { KV_PUT, KV_RANGE, KV_TXN, KV_FILL };

void load_kv(enum kv_mode mode, const struct settings *s, struct load_result *ret);
void load_watch(const struct settings *s, struct load_result *ret);
void load_floor(const struct settings *s, struct load_result *ret);
/* Runs until a signal ends the program. */
_noreturn_ void load_hosts(const struct settings *s);

/* Writes the key with this number as 8 digits. */
enum { KEY_BYTES = 8 };
void load_key(uint64_t number, char text[KEY_BYTES + 1]);

#endif
