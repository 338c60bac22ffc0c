/* Commands cannot look into a host, so each agent reports its state in a record below
 * FLEET_HOSTS. The record consists of lines of JSON: the head, then a line for each service. For
 * example, the head of web1 counts one service as ok and one as check-failed, and the next line
 * has the reason. Troubled services come first, so a reader in a hurry can skip the rest. A
 * record has no value of any key.
 *
 * A reader gets "" for an absent text. A writer may also give NULL. */
#ifndef DECREE_FLEET_HOST_RECORD_H
#define DECREE_FLEET_HOST_RECORD_H

#include "buf.h"
#include "hazard.h"
#include "host_absence.h"
#include "operator_hold.h"
#include "pin.h"
#include "reason.h"
#include "reboot_record.h"
#include "service_state.h"
#include "update_counts.h"

/* A count with a name, such as the number of services in the state "ok". */
struct tally {
    const char *name;
    int64_t n;
};

struct tallies {
    const struct tally *items;
    size_t n;
};

enum { IGNORED_KEYS_MAX = 16 }; /* a line lists at most so many ignored keys */
#define IGNORED_KEY_FORMAT                                                                         \
    "%s is ignored, since the site is signed; apply it, or declare it unsigned"

struct service_line {
    const char *name;
    const char *dest; /* the path of its first file; "" if it was never configured correctly */
    struct texts more_dests;  /* the paths of its next files */
    int64_t n_unlisted_dests; /* the number of files beyond the room in more_dests */
    const char *from;         /* the group of a service from the store */
    const char *overrides;    /* the services from the store that this local service overrides */
    /* `keys` has all scopes of the service: the keys and prefixes that it follows. `live` has the
     * scopes with live keys, and `own` the scopes that belong to this host alone. */
    struct texts keys, live, own;
    struct texts ignored; /* keys that differ from the signed site */

    enum service_state state;
    /* The state as the agent has named it, even if this reader does not know it. */
    const char *state_name;
    struct reason reason;
    const char *cohort;    /* the cohort of its rollout; see fleet_keys.h */
    const char *waits_for; /* the host for which it waits in this rollout */

    int64_t revision;          /* the agent knows the values up to this revision */
    int64_t rendered_revision; /* the revision of the values in the files; 0 if it is unknown */
    /* If the service is not ok, the revision of its last tried values. */
    int64_t tried_revision;
    bool is_settled;    /* the agent has finished with `revision`, and the state is the result */
    bool is_redefined;  /* the files are not yet those of the newest definition */
    bool is_stale;      /* rendered from saved values, without the store */
    bool has_journal;   /* `decree why` gets the journal of its unit */
    bool has_run_setup; /* the `setup` of its newest definition has succeeded */
    /* The service is not ok, but its files have the live keys, or the own keys, of `revision`. */
    bool has_live, has_own;

    /* The number of keys below each prefix of the service, such as "/web/", and for each single key
     * that it may read. Only a service that is ok and has all known changes reports these counts;
     * otherwise `items` is NULL. */
    struct tallies key_counts;

    /* These times are milliseconds since 1970, or 0 if unknown. success_ms is when the service
     * was last ok, unless it is ok now. */
    int64_t since_ms, success_ms, file_changed_ms, reloaded_ms;
    struct update_counts updates;
    const char *why_reloaded; /* why the last update was replaced by a reload */
    /* A put has overwritten an edit by hand: the file and its copy, and the revision of the put. */
    const char *lost_edit;
    int64_t lost_edit_revision;

    /* Commands fill these members, and the agent never does. */
    bool is_behind;         /* it is ok, but the store has newer keys */
    const char *apart_from; /* a host that has this service, but in a different cohort */
};

#define LEFT_SETUP_TEXT                                                                            \
    "a rollback or a failed apply has left the live version's script for later. To run it, apply " \
    "a directory that equals the live version"

/* The setup that runs on a host. It may belong to an apply that has ended. */
struct host_setup {
    const char *service, *log_path;
    int64_t since_ms;
    int64_t group; /* the process group of the setup; 0 if no setup runs */
};

struct host_head {
    const char *name, *version;
    const char *address, *labels; /* as its templates see them; may be empty */
    const char *user; /* the user of a host without a token, while this user lacks a permission */
    struct tallies states; /* the services by the names of their states; a writer ignores it */
    struct update_counts updates; /* the sums over all services; a writer ignores this member */
    bool takes_site;
    bool is_beside_member; /* it reaches the store without the network */
    struct texts groups;
    int64_t site_revision; /* the revision at which the agent has last read the site */
    /* The serial of the host's site while the store has an older site; else 0. */
    int64_t held_serial;
    enum pin_result pin;      /* whether the host's pin accepts the site in the store */
    bool has_unpinned_groups; /* the host ignores groups that its pin does not list */
    /* The host has failed the live version, and keeps its previous files until it is asked to try
     * again. */
    bool has_failed_version;
    /* The last order to pause or unpause; is_set is false once the pause has expired. */
    struct operator_hold pause;
    bool is_pausing; /* a reload, a rollback or a drain still delays this order */
    struct reboot_status reboot, last_boot; /* as in struct reboot_state */
    struct host_absence absence;
    struct drain_gap drain_gap;
    struct host_setup setup;
    /* Services with a setup that a rollback or a failed apply postponed. */
    struct texts left_setups;
    struct hazards hazards; /* the exposed secrets in the files of its site */
};

/* The lines of a record. A host with thousands of services may not list them all. */
struct service_lines {
    struct service_line *items;
    size_t n;
};

struct host_record;

/* Makes the lines of a record without a text; see host_models.h. */
struct line_source {
    struct service_lines (*make)(const struct host_record *r, struct arena *memory);
    void (*unref)(struct line_source *source);
};

/* Most of a record are the lines of its services, and many readers need only the head. So the lines
 * stay text until host_record_lines asks for them. */
struct host_record {
    struct host_head head;
    bool is_alive;       /* found by commands: the key below FLEET_ALIVE exists */
    struct arena memory; /* holds the texts of the head */

    /* Private. */
    struct bytes text;           /* the unparsed lines; owned */
    struct line_source *source;  /* makes the lines if there is no text; a reference, or NULL */
    const int64_t *revisions;    /* the revisions that `source` puts into the lines */
    struct parsed_lines *parsed; /* owned; NULL until the lines are needed */
};

#define host_record_for_each(line, record)                                                         \
    for (struct service_line * (line) = host_record_lines(record).items,                           \
                               *line##_end =                                                       \
                                   (line) == NULL ? NULL : (line) + host_record_lines(record).n;   \
        (line) != line##_end; (line)++)

/* ---- reading ---- */

/* Returns the record, which the caller frees, or NULL if the text is no record. */
struct host_record *host_record_parse(struct bytes text);
/* Frees the record, and returns NULL. It accepts NULL. */
struct host_record *host_record_free(struct host_record *r);
/* Returns the lines of the services; r may be NULL. The first call parses them, and they live
 * until they are dropped or the record is freed. */
struct service_lines host_record_lines(const struct host_record *r);
/* Frees the parsed lines, which take more memory than their text. Members that a command has set in
 * them, such as is_behind, are lost. r may be NULL. */
void host_record_drop_lines(struct host_record *r);
/* These parse a single line, for a reader with limited time. They return false unless the line
 * is a JSON object. */
bool host_head_parse(struct arena *a, struct bytes line, struct host_head *ret);
bool service_line_parse(struct arena *a, struct bytes line, struct service_line *ret);

/* Returns the line of this service, or NULL if there is none. r may be NULL. */
const struct service_line *host_record_service(const struct host_record *r, const char *name);
/* Returns whether the host has services, and all are ok. It reads only the head. r may be NULL. */
bool host_record_is_ok(const struct host_record *r);
/* Like host_record_service, but returns NULL without parsing any line if all services of the host
 * are ok. */
const struct service_line *host_record_service_if_troubled(
    const struct host_record *r, const char *name);
/* Returns the tally with this name, or NULL. */
const struct tally *tallies_find(struct tallies all, const char *name);
uint64_t host_count_services(const struct host_head *head);
uint64_t host_count_in(const struct host_head *head, enum service_state state);
enum host_state service_line_coarse(const struct service_line *s);
/* Returns whether the service has installed its newest files. This is also true if it is down or
 * edited. */
bool service_line_has_newest_files(const struct service_line *s);
/* Returns the first service with the worst coarse state, or NULL if all services are ok. While the
 * agent runs, this state is also the state of the host. */
const struct service_line *host_record_worst(const struct host_record *r);

/* ---- for -o json ---- */

json_t *service_line_json(const struct service_line *s);
/* Returns the head as a new JSON object, with the further fields "services" and "alive". */
json_t *host_record_json(const struct host_record *r);

/* ---- writing ---- */

/* This size has room for several thousand services, and is far below the store's limit for a
 * request. The head counts all services, but lines beyond this size are left out, and a command
 * does not wait for their services. */
enum { HOST_RECORD_BYTES_MAX = 512 * 1024 };

/* Start with {0}, add the services, then take the text. */
struct host_record_writer {
    struct strbuf troubled, ok; /* the finished lines of the services */
    int64_t counts[SERVICE_STATE_COUNT];
    struct update_counts updates;
};

/* Caches the last line of a service, since most lines do not change between two records. Start
 * with {0}. */
struct service_line_memo {
    struct strbuf facts, line;
};

/* Adds the line of a service to the record. memo may be NULL. */
void host_record_add(
    struct host_record_writer *w, const struct service_line *s, struct service_line_memo *memo);
/* Returns the text of the record, which the caller frees, and frees the lines of the writer. */
char *host_record_take(struct host_record_writer *w, const struct host_head *head);
void service_line_memo_deinit(struct service_line_memo *memo);

#endif
