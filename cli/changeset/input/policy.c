/* Picks a column of the table in policy.h. */
#include "policy.h"

enum column {
    COLUMN_APPLY,
    COLUMN_PLAN,
    COLUMN_ROLLBACK,
    COLUMN_FORCED,
    COLUMN_ONLY,
    COLUMN_RESTART
};

static enum column column_of(const struct apply_options *o)
{
    switch (o->kind) {
    case APPLY_REVERTS:
        if (o->undoes_alone) {
            return COLUMN_ONLY;
        }
        return o->writes_first ? COLUMN_FORCED : COLUMN_ROLLBACK;
    case APPLY_RESTARTS:
        return COLUMN_RESTART;
    default:
        return o->is_dry_run ? COLUMN_PLAN : COLUMN_APPLY;
    }
}

struct policy policy_of(const struct apply_options *options)
{
    const enum column column = column_of(options);
    struct policy p = {
#define X(name, ...) .name = (const bool[]){__VA_ARGS__}[column],
        POLICY_RULES(X)
#undef X
    };

    if (options->is_dry_run) {
        p.writes = p.has_turns = p.overtakes = false;
    }
    if (options->writes_first) {
        p.has_turns = p.has_waves = false;
    }
    /* The automatic rollback and the acceptance of a restored store are no emergency, so they
     * wait for a running apply. */
    if (options->own_version != 0 || options->accepts_store) {
        p.overtakes = false;
    }
    return p;
}
