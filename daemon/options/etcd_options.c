#include "etcd_options.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <string.h>

#include "log.h"
#include "options.h"

enum handling {
    UNNEEDED,
    REFUSED, /* ignoring it would endanger data or lock clients out: only "off" is accepted */
};

struct etcd_option {
    const char *pattern; /* for fnmatch; the first pattern that fits counts */
    const char *why;
    enum handling handling;
};

#define LOG_IS_STDERR "the log goes to standard error, and --log-level sets its detail"
#define OWN_CHECKS "Decree checks and tunes itself"

static const struct etcd_option table[] = {
    {"client-cert-file", "the JSON gateway needs no certificate of its own", UNNEEDED},
    {"client-key-file", "the JSON gateway needs no certificate of its own", UNNEEDED},
    {"tls-max-version", "the newest version that both sides know is used", UNNEEDED},
    {"self-signed-cert-validity", "the certificate of --auto-tls is valid for ten years", UNNEEDED},
    {"discovery-fallback", "it belongs to --discovery", UNNEEDED},
    {"discovery*", "list the members with --initial-cluster instead", REFUSED},
    {"proxy", "a proxy is not needed: each member takes all requests", REFUSED},
    {"proxy-*", "there is no proxy", UNNEEDED},
    {"max-concurrent-streams", "the limits adapt to the number of clients", UNNEEDED},
    {"max-snapshots", "old snapshots are removed", UNNEEDED},
    {"max-wals", "old parts of the log are removed", UNNEEDED},
    {"wal-dir", "the log is in --data-dir", UNNEEDED},
    {"logger", LOG_IS_STDERR, UNNEEDED},
    {"log-*", LOG_IS_STDERR, UNNEEDED},
    {"enable-log-rotation", LOG_IS_STDERR, UNNEEDED},
    {"debug", LOG_IS_STDERR, UNNEEDED},
    {"v2-deprecation", "v2 has no store of its own", UNNEEDED},
    {"enable-grpc-gateway", "the JSON gateway is always on", UNNEEDED},
    {"enable-pprof", "there is no profile", UNNEEDED},
    {"metrics", "/metrics always has all figures", UNNEEDED},
    {"pre-vote", "it is always on", UNNEEDED},
    {"strict-reconfig-check", "it is always on", UNNEEDED},
    {"cors", "pages of other sites are always refused", UNNEEDED},
    {"grpc-keepalive-*", "the time limits of connections are fixed", UNNEEDED},
    {"raft-*-timeout", "the time limits of connections are fixed", UNNEEDED},
    {"next-cluster-version-compatible", "Decree does not read etcd's data directory", UNNEEDED},
    {"socket-reuse-*", "ports can be used again at once", UNNEEDED},
    {"unsafe-no-fsync", "every write is synced", UNNEEDED},
    {"backend-*", OWN_CHECKS, UNNEEDED},
    {"initial-election-tick-advance", OWN_CHECKS, UNNEEDED},
    {"initial-corrupt-check", OWN_CHECKS, UNNEEDED},
    {"corrupt-check-time", OWN_CHECKS, UNNEEDED},
    {"compact*", OWN_CHECKS, UNNEEDED},
    {"snapshot-catchup-entries", OWN_CHECKS, UNNEEDED},
    {"bootstrap-defrag-threshold-megabytes", OWN_CHECKS, UNNEEDED},
    {"downgrade-check-time", OWN_CHECKS, UNNEEDED},
    {"memory-mlock", OWN_CHECKS, UNNEEDED},
    {"max-learners", OWN_CHECKS, UNNEEDED},
    {"warning-*", OWN_CHECKS, UNNEEDED},
    {"feature-gates", OWN_CHECKS, UNNEEDED},
    {"*distributed-tracing*", OWN_CHECKS, UNNEEDED},
    {"experimental-*", OWN_CHECKS, UNNEEDED},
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
        if (table[i].handling == REFUSED) {
            return is_off(value) ? 1 : err_set(reterr, -EINVAL, "%s: %s", origin, table[i].why);
        }
        log_warn("%s is not needed and has no effect: %s", origin, table[i].why);
        return 1;
    }
    return 0;
}
