/* An apply stops where it would lose work, undo somebody's change or reveal a secret. For example,
 * Bob has not pulled Ann's fix, so his apply would take it off the hosts.
 *
 * No stage fails the apply by itself. Each adds its cause to a list, and so do the hosts' answers
 * to the plan. The user then gets all causes in one run, and stop_effect decides the effect of
 * each. */
#ifndef DECREE_CLI_STOPS_H
#define DECREE_CLI_STOPS_H

#include "diagnostic.h"
#include "hazard.h"

struct changeset;

/* The causes of a stop, in the order in which they are printed and asked about. */
enum stop_kind {
    STOP_PUBLIC_SECRET,
    STOP_SECRET_IN_UNIT,
    STOP_PLACEHOLDER,
    STOP_SHARED_PREFIX, /* on etcd: another group could read a proposed secret in the history */
    STOP_SKIPPED_TIME,  /* daylight saving skips the time of a new job */
    STOP_STALE_CHECKOUT,
    STOP_LEFT_SERVICE,
    STOP_RETURN, /* the version brings back a change that a rollback has undone */
    STOP_OLD_SECRET,
    STOP_LOST_EDIT,
    STOP_KINDS
};
extern const char *const stop_kind_names[STOP_KINDS];

/* Both texts are single lines without a full stop, and may have any bytes of the user. */
struct stop {
    enum stop_kind kind;
    const char *cause;  /* the fault */
    const char *remedy; /* the harmless way first, and then the way to go on */
    bool is_old; /* the live version has this fault too, and the new version keeps it as is */
    struct source_place at; /* if the fault lies in a single line of the site */
};

/* Returns the cause with its place, which the caller frees. */
char *stop_describe(const struct stop *s);

enum stop_effect {
    EFFECT_NONE,  /* the user has allowed it with a flag */
    EFFECT_NAMED, /* the command names it, and goes on */
    EFFECT_ASKS,
    EFFECT_STOPS,
};

/* Adds a cause, with copies of its texts. */
void stops_add(struct changeset *c, struct stop s);
/* Adds a hazard reported by hosts. `hosts` has their names, for the message. */
void stops_add_hazard(struct changeset *c, const struct hazard *h, const char *hosts);

/* Returns the effect of this cause. --overwrite allows a stale checkout and an old secret. The
 * command only warns if the live version has the fault too, if site.conf allows it, or if this is a
 * rollback. If the cause has a question, a person at the terminal is asked, unless this is a dry
 * run. All other causes stop the apply. */
enum stop_effect stop_effect(const struct changeset *c, const struct stop *s);
/* Returns the question at a terminal, without its question mark, or NULL if no yes lifts such a
 * stop. */
const char *stop_question(enum stop_kind kind);
/* --prune also deletes secrets. Returns their keys if it is the flag for this kind of stop. */
struct texts stop_side_effects(const struct changeset *c, enum stop_kind kind, struct arena *a);

#endif
