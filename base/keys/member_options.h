/* The options of the store that all members of a cluster should share. A new member gets them with
 * its token, and a restored member from its backup. The remaining options describe one machine: its
 * name, addresses, paths and user, and how it has entered the cluster. */
#ifndef DECREE_BASE_MEMBER_OPTIONS_H
#define DECREE_BASE_MEMBER_OPTIONS_H

#include <string.h>

/* name: as in decree.conf. */
static inline bool member_option_is_shared(const char *name)
{
    static const char *const names[] = {"auth-token", "auth-token-ttl", "auto-compaction-mode",
        "auto-compaction-retention", "auto-tls", "backup-hook", "backup-keep", "backup-recipient",
        "backup-unencrypted", "bcrypt-cost", "cert-ttl", "cipher-suites",
        "client-cert-allowed-hostname", "client-cert-auth", "consul-datacenter", "dns-name",
        "election-timeout", "enable-consul", "enable-v2", "heartbeat-interval", "host-whitelist",
        "journal-bytes", "log-level", "max-request-bytes", "max-txn-ops", "password-min-length",
        "peer-auto-tls", "peer-cert-allowed-cn", "peer-cert-allowed-hostname",
        "peer-client-cert-auth", "peer-skip-client-san-verification", "quota-backend-bytes",
        "snapshot-count", "tls-min-version", "watch-progress-notify-interval"};

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

#endif
