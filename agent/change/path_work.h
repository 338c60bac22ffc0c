/* Decides what becomes of a path that has a record, and that a service has not rendered. Pure. All
 * services of a host come to the same conclusion, so exactly one of them does the work. */
#ifndef DECREE_AGENT_PATH_WORK_H
#define DECREE_AGENT_PATH_WORK_H

#include "path_record.h"
#include "wanted_paths.h"

/* The view of the service that asks. All is borrowed. */
struct path_view {
    const struct service *s;
    bool is_retired;                        /* the site has lost the service */
    const struct service_file *const *sets; /* its sets and trees that are switched on */
    size_t n_sets;
    /* NULL if the rendered files are of an earlier version. Only their own sections count then. */
    const struct wanted_paths *wanted;
    int64_t revision; /* of the version with the wanted paths */
};

enum path_fate {
    FATE_NONE,
    FATE_HANDED_OVER, /* the path has belonged to this service, and another service has it now */
    FATE_KEPT,
    FATE_DELETED,  /* it has left its set or tree: the file goes, even if it was edited */
    FATE_GIVEN_UP, /* unless it was edited, the file goes or gives way to a saved file */
};

struct path_work {
    enum path_fate fate;
    const struct service_file *set; /* the set or tree that it has left; or NULL */
    bool is_unit;
    const struct saved_file *comes_back; /* with FATE_GIVEN_UP; in the record, or NULL */
    bool is_revert;                      /* a revert brings that file back */
    bool is_left_behind;                 /* FATE_KEPT, since the host has left the group */
    enum path_state state;               /* after the work; PATH_FORGOTTEN: it cannot be done */
};

struct path_work path_work_of(const struct path_view *v, const struct path_record *r);
/* Whether some version has kept the current file, even if the host has missed that version. wanted
 * may be NULL. */
bool path_was_kept(const struct wanted_paths *wanted, const struct path_record *r);
/* The revision in the last line `kept` about the path or its section; 0 without one. */
int64_t path_last_kept_at(const struct wanted_paths *wanted, const struct path_record *r);

#endif
