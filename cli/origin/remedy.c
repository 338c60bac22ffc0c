/* A rollback changes all hosts, so it is the last remedy. The version is the likely cause only if
 * the service fails on most hosts, and nothing else has changed since. */
#include "remedy.h"

static bool is_down(const struct evidence *e)
{
    return service_state_coarse(e->state) == HOST_DOWN;
}

static bool works_on_most_hosts(const struct evidence *e)
{
    return e->n_working > 0 && e->n_working >= e->n_failing;
}

static bool blames_write(const struct evidence *e)
{
    if (!e->has_later_write) {
        return false;
    }
    /* A refusal concerns the write itself, also if a single host has seen the write. */
    return !is_down(e) || !works_on_most_hosts(e);
}

static bool blames_version(const struct evidence *e)
{
    if (!e->knows_version || !e->has_read_keys || works_on_most_hosts(e)) {
        return false;
    }
    /* A broken service was failing before the version. */
    if (e->state == SERVICE_BROKEN) {
        return false;
    }
    /* Once a host has accepted the version, its refusal concerns a later change. */
    return is_down(e) || !e->has_had_version;
}

enum remedy remedy_choose(const struct evidence *e)
{
    if (e->is_host_defect || e->state == SERVICE_DENIED) {
        return REMEDY_NONE;
    }
    if (e->is_new && e->n_working > 0) {
        return is_down(e) || service_state_has(e->state, TRAIT_REFUSAL) ? REMEDY_SETUP
                                                                        : REMEDY_NONE;
    }
    /* The live version and its keys have worked until that apply. */
    if (e->is_left_down) {
        return REMEDY_START;
    }
    if (blames_write(e)) {
        return REMEDY_REVERT;
    }
    if (blames_version(e)) {
        return e->state == SERVICE_UNHEALTHY ? REMEDY_START_OR_ROLLBACK : REMEDY_ROLLBACK;
    }
    if (!is_down(e)) {
        return REMEDY_NONE;
    }
    return e->is_new ? REMEDY_SETUP : REMEDY_START;
}
