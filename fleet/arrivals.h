/* After a change is written, the command must say whether it has reached the hosts. This module
 * judges each host (verdict.h), and sums the verdicts up into an outcome, which gives the exit code
 * of `decree apply` and of --wait. The caller supplies the records and the time.
 *
 * The change has arrived once no host is waiting or held. Silent, paused and broken hosts do not
 * prevent that, unless is_strict is set. One refusal fails the change at once, and so does a
 * service that now works on none of its running hosts. A rollback first waits for all hosts, and
 * fails if it reaches none. For a rollback, a service with an edited or skipped file counts as
 * reached.
 *
 * If no host is waiting and some are held, the outcome becomes OUTCOME_HELD once the verdicts have
 * been stable for 0.5 s, or for 7 s if some hosts have the change.
 *
 * For example, web1 has the change and the agent of web2 is stopped. The outcome is
 * OUTCOME_ARRIVED. With is_strict it stays OUTCOME_OPEN, and at last becomes OUTCOME_TIMEOUT. */
#ifndef DECREE_FLEET_ARRIVALS_H
#define DECREE_FLEET_ARRIVALS_H

#include "host_models.h"
#include "site_host.h"
#include "verdict.h"

enum outcome { OUTCOME_ARRIVED, OUTCOME_REFUSED, OUTCOME_HELD, OUTCOME_TIMEOUT, OUTCOME_OPEN };

struct arrival_host {
    struct hmap_node node;
    char *name;                 /* owned */
    struct host_record *record; /* owned; or NULL */
    struct host_record *before; /* owned; NULL until it is needed */
    int64_t site_revision;      /* as in struct verdict_host */
    struct texts broken;
    bool is_alive, is_excused, is_mute, is_unchanged, is_redefined, has_passed, has_failed,
        has_news;
    bool has_pause_order; /* it is paused, although its record may not say so */
    /* The read in progress has not yet returned the host's record, or its key below FLEET_ALIVE. */
    bool has_old_record, has_old_sign;
    struct verdict verdict;
};

struct arrivals {
    /* The caller fills these members. */
    struct written_change *change; /* borrowed */
    bool is_strict;                /* silent, paused and broken hosts are waited for */
    /* Appends the text of the host's record at the write, if there was any. Returns false if the
     * text is unknown. */
    bool (*read_before)(void *data, const char *name, struct strbuf *ret);
    /* Is called when a host has got the change. It may be NULL. */
    void (*on_arrived)(void *data, const struct arrival_host *host);
    void *data;

    /* The functions below fill these members, and the caller reads them. */
    struct arrival_host **hosts; /* owned; also the hosts that the change does not concern */
    size_t n_hosts;
    size_t n_concerned, counts[ARRIVAL_STATES];
    size_t n_failed; /* how many hosts have failed before the write; they count as refusing */
    bool is_read;
    /* The name of a service that works on none of its running hosts, or NULL; owned. */
    char *lost_service;

    /* Private. */
    struct hmap by_name;
    struct host_models models;
    struct arrival_host **news; /* owned */
    size_t n_news;
    uint64_t moved_ms;
    bool has_site_hosts, is_reading;
};

void arrivals_deinit(struct arrivals *a);

/* Announces a host that must take the version of the site. */
void arrivals_expect(struct arrivals *a, const struct site_host *host);
/* Call these before and after a read of all records and signs of life (the keys below FLEET_ALIVE).
 * A record or a sign that the read does not return counts as deleted. The verdicts stay as they are
 * until the read ends; an interrupted read must begin again. */
void arrivals_begin_read(struct arrivals *a);
void arrivals_end_read(struct arrivals *a);
/* Replaces the record of a host. An empty text means that the record was deleted. */
void arrivals_set_record(struct arrivals *a, const char *name, struct bytes text);
/* Sets the record and the sign of life. */
void arrivals_take_host(struct arrivals *a, struct host_record *record_consume);
void arrivals_set_alive(struct arrivals *a, const char *name, bool is_alive);
/* Reports an order to pause the host. The order counts by itself, since a dead or hanging host
 * cannot confirm it. */
void arrivals_take_pause(struct arrivals *a, const char *name);

/* Judges each host with a changed record, and returns the outcome. OUTCOME_OPEN means that the
 * caller must go on waiting. is_over says that the timeout has passed. */
enum outcome arrivals_judge(struct arrivals *a, uint64_t now_ms, bool is_over);
/* Returns whether the version changes known hosts, and all of these are offline or paused. Hosts
 * that it does not change do not count. If nothing was written, returns whether all hosts of the
 * site are offline. Call it after arrivals_judge. */
bool arrivals_reach_no_host(struct arrivals *a);
/* Sorts `hosts` by name. */
void arrivals_sort(struct arrivals *a);

#endif
