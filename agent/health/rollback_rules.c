/* A rollback is typed in an outage, so a guard against new mistakes must not block it. The world
 * has moved on since the target was current: its URLs may have retired, and its verify may call a
 * program that is gone. Canaries, later hosts and late hosts all follow these rules. */
#include "rollback_rules.h"

#include <stddef.h>

#include "argv.h"

enum rollback_kind rollback_kind_of(bool is_rollback, bool is_forced)
{
    if (!is_rollback) {
        return ROLLBACK_NONE;
    }
    return is_forced ? ROLLBACK_FORCED : ROLLBACK_TESTED;
}

struct excuses rollback_excuses(const struct rollback_facts *f)
{
    const bool is_forced = f->kind == ROLLBACK_FORCED;
    struct excuses ret = {.instance = is_forced || !f->had_instance,
        .dependents = is_forced,
        .jobs = true,
        .unshared_pages = true};

    if (f->kind == ROLLBACK_NONE) {
        return (struct excuses){0};
    }
    ret.crashes = is_forced || !f->was_up;
    if (is_forced || !(f->was_up || f->had_page)) {
        ret.verify = true;
    } else if (f->verify == NULL) {
        ret.verify = f->target_verify != NULL;
    } else {
        ret.either_verify = !argv_equal(f->verify, f->target_verify);
    }
    return ret;
}
