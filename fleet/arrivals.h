/* The verdicts on all hosts for a written change, and the outcome that follows from them. The exit
 * codes of `decree apply` and of --wait are this outcome. The caller has the clock. */
#ifndef DECREE_FLEET_ARRIVALS_H
#define DECREE_FLEET_ARRIVALS_H

#include "host_models.h"
#include "verdict.h"

enum outcome { OUTCOME_ARRIVED, OUTCOME_REFUSED, OUTCOME_HELD, OUTCOME_TIMEOUT, OUTCOME_OPEN };

/* A host in a group of the site. */
struct site_host {
    const char *name;
    int64_t revision;  /* of the last version for any of its groups */
    bool is_excused;   /* nobody waits for it: it was mute, or the version leaves it alone */
    bool is_unchanged; /* the plan has found nothing to do there */
    /* Not NULL: it has failed before the write, in this service, and keeps its previous files. */
    const char *failure, *service;
    struct texts broken; /* borrowed; these services have failed without the version too */
};

struct arrival_host {
    struct hmap_node node;
    char *name;                 /* owned */
    struct host_record *record; /* owned; or NULL */
    struct host_record *before; /* owned; NULL until it is needed */
    int64_t site_revision;      /* as in struct verdict_host */
    struct texts broken;
    bool is_alive, is_excused, is_unchanged, has_failed, has_news;
    bool has_old_record, has_old_sign; /* the present read has not brought them yet */
    struct verdict verdict;
};

struct arrivals {
    /* Given. */
    struct written_change *change; /* borrowed */
    bool is_strict;                /* silent, paused and broken hosts are waited for */
    /* Appends the text of a host's record at the write, if there was any. False: it is unknown. */
    bool (*read_before)(void *data, const char *name, struct strbuf *ret);
    /* A host has got the change. May be NULL. */
    void (*on_arrived)(void *data, const struct arrival_host *host);
    void *data;

    /* Found. */
    struct arrival_host **hosts; /* owned; also the hosts that the change does not concern */
    size_t n_hosts;
    size_t n_concerned, counts[ARRIVAL_STATES];
    size_t n_failed; /* refused hosts with a failure before the write */
    bool is_read;
    char *lost_service; /* owned; works on none of its running hosts; or NULL */

    /* Private. */
    struct hmap by_name;
    struct host_models models;
    struct arrival_host **news; /* owned */
    size_t n_news;
    uint64_t moved_ms;
    bool has_site_hosts, is_reading;
};

void arrivals_deinit(struct arrivals *a);

void arrivals_expect(struct arrivals *a, const struct site_host *host);
/* All records and signs of life follow anew. The verdicts stay as they are until the read ends; a
 * read that breaks off must begin again. */
void arrivals_begin_read(struct arrivals *a);
void arrivals_end_read(struct arrivals *a);
/* An empty text: the record is gone. */
void arrivals_set_record(struct arrivals *a, const char *name, struct bytes text);
/* Sets the record and the sign of life. */
void arrivals_take_host(struct arrivals *a, struct host_record *record_consume);
void arrivals_set_alive(struct arrivals *a, const char *name, bool is_alive);

/* Judges the hosts with news. is_over: the time to wait has passed. */
enum outcome arrivals_judge(struct arrivals *a, uint64_t now_ms, bool is_over);
/* Sorts `hosts` by name. */
void arrivals_sort(struct arrivals *a);

#endif
