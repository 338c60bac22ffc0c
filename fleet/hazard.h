/* A hazard is a danger in a file that only the host can see, because it depends on the host's disk.
 * For example, a package has installed /etc/app.conf for all users to read, and the new template
 * adds a password.
 *
 * A host reports its hazards in its answer to a plan, and the exposed secrets also in its record.
 * cli/changeset/stops.h decides whether they stop an apply. */
#ifndef DECREE_FLEET_HAZARD_H
#define DECREE_FLEET_HAZARD_H

#include "fleet_json.h"

enum hazard_kind {
    HAZARD_PUBLIC_SECRET, /* all users may read the file, and its section names no mode */
    HAZARD_SECRET_IN_UNIT,
    HAZARD_LOST_EDIT,
    HAZARD_NONE,
};

struct hazard {
    enum hazard_kind kind;
    const char *service, *path;
    bool is_old; /* the change leaves the contents of this file as they are */
};

enum { HAZARDS_MAX = 20 }; /* a list keeps so many old and so many new hazards of each kind */

/* Begin with {0}. The list and its texts lie in an arena. */
struct hazards {
    struct hazard *all;
    size_t n;
};

/* Adds a hazard with copies of its texts, unless the list has HAZARDS_MAX like it. */
void hazards_add(struct arena *a, struct hazards *list, struct hazard h);
/* Returns the list in the field "hazards" of the object. Unknown kinds are skipped. */
struct hazards hazards_read(struct arena *a, const json_t *object);
void hazards_write(struct hazards list, json_t *object);

/* Names the file and the harm. The caller frees the text. */
char *hazard_describe(const struct hazard *h);
/* Returns a static sentence with advice for the operator, without its full stop. */
const char *hazard_remedy(enum hazard_kind kind);

#endif
