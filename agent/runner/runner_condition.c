/* A service whose condition (`when`) is false is switched off. The stored definition, the version
 * of a tryout and the installed files may differ in this, so the runner remembers it for each. */
#include "log.h"
#include "runner_impl.h"

bool runner_is_off(const struct runner *r)
{
    return runner_has_terms(r) ? r->conditions.is_tried_off : r->conditions.is_stored_off;
}

bool runner_is_stored_off(const struct runner *r)
{
    return r->conditions.is_stored_off;
}

bool runner_is_installed_off(const struct runner *r)
{
    return r->conditions.is_installed_off;
}

void runner_note_condition(struct runner *r, bool is_off)
{
    if (runner_is_off(r) == is_off) {
        return;
    }
    if (runner_has_terms(r)) {
        r->conditions.is_tried_off = is_off;
    } else {
        r->conditions.is_stored_off = is_off;
    }
    if (!runner_has_terms(r) && r->installed == r->s) {
        r->conditions.is_installed_off = is_off;
    }
    if (is_off) {
        log_info("its condition is false, so its files stay as they are service=%s", r->s->name);
    }
    r->env->on_condition(r->data);
}

void runner_load_condition(struct runner *r)
{
    _cleanup_record_set_ struct record_set record = record_store_service(r->env->dir, r->s->name);

    if (runner_is_off(r)) {
        runner_note_condition(r, record.revision == 0 || record.is_off);
    }
}
