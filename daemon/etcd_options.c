#include "etcd_options.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <string.h>

#include "log.h"
#include "options.h"

struct etcd_option {
    const char *pattern; /* for fnmatch; the first pattern that fits counts */
    const char *why;
    bool needed; /* ignoring it would endanger data: any value but "off" is refused */
};

#define LOG_IS_STDERR "the log goes to standard error, and --log-level sets its detail"
#define OWN_CHECKS "Decree checks and tunes itself"

static const struct etcd_option table[] = {
    {"client-cert-file", "the JSON gateway needs no certificate of its own", false},
    {"client-key-file", "the JSON gateway needs no certificate of its own", false},
    {"tls-max-version", "the newest version that both sides know is used", false},
    {"self-signed-cert-validity", "the certificate of --auto-tls is valid for ten years", false},
    {"discovery-fallback", "it belongs to --discovery", false},
    {"discovery*", "list the members with --initial-cluster instead", true},
    {"config-file", "etcd's file is YAML. Name a file of Decree with --config-file", true},
    {"proxy", "a proxy is not needed: each member takes all requests", true},
    {"proxy-*", "there is no proxy", false},
    {"max-request-bytes", "a request may have 1.5 MiB, as with etcd's default", false},
    {"max-txn-ops", "a transaction may have 128 operations, as with etcd's default", false},
    {"max-concurrent-streams", "the limits adapt to the number of clients", false},
    {"max-snapshots", "old snapshots are removed", false},
    {"max-wals", "old parts of the log are removed", false},
    {"wal-dir", "the log is in --data-dir", false},
    {"logger", LOG_IS_STDERR, false},
    {"log-*", LOG_IS_STDERR, false},
    {"enable-log-rotation", LOG_IS_STDERR, false},
    {"debug", LOG_IS_STDERR, false},
    {"v2-deprecation", "v2 has no store of its own", false},
    {"enable-grpc-gateway", "the JSON gateway is always on", false},
    {"enable-pprof", "there is no profile", false},
    {"metrics", "/metrics always has all figures", false},
    {"pre-vote", "it is always on", false},
    {"strict-reconfig-check", "it is always on", false},
    {"cors", "pages of other sites are always refused", false},
    {"grpc-keepalive-*", "the time limits of connections are fixed", false},
    {"socket-reuse-*", "ports can be used again at once", false},
    {"unsafe-no-fsync", "every write is synced", false},
    {"backend-*", OWN_CHECKS, false},
    {"initial-election-tick-advance", OWN_CHECKS, false},
    {"initial-corrupt-check", OWN_CHECKS, false},
    {"corrupt-check-time", OWN_CHECKS, false},
    {"compact*", OWN_CHECKS, false},
    {"snapshot-catchup-entries", OWN_CHECKS, false},
    {"bootstrap-defrag-threshold-megabytes", OWN_CHECKS, false},
    {"downgrade-check-time", OWN_CHECKS, false},
    {"memory-mlock", OWN_CHECKS, false},
    {"max-learners", OWN_CHECKS, false},
    {"warning-*", OWN_CHECKS, false},
    {"feature-gates", OWN_CHECKS, false},
    {"*distributed-tracing*", OWN_CHECKS, false},
    {"experimental-*", OWN_CHECKS, false},
};

static bool is_off(const char *value)
{
    return value[0] == '\0' || option_parse_flag(value) == 0 || strcmp(value, "off") == 0;
}

int etcd_option_check(const char *name, const char *value, const char *origin, struct err *reterr)
{
    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        if (fnmatch(table[i].pattern, name, 0) != 0) {
            continue;
        }
        if (table[i].needed) {
            return is_off(value) ? 1 : err_set(reterr, -EINVAL, "%s: %s", origin, table[i].why);
        }
        log_warn("%s is not needed and has no effect: %s", origin, table[i].why);
        return 1;
    }
    return 0;
}
