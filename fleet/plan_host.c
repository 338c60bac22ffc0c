/* Questions about the hosts of a plan, which several rules share. */
#include "plan_host.h"

#include "scope.h"

bool plan_host_is_absent(const struct plan_host *h)
{
    if (h->is_awaited) {
        return true;
    }
    if (h->answer.n_lines == 0) {
        return false;
    }
    return h->answer.lines[0].result == PLAN_PAUSED || h->answer.lines[0].result == PLAN_SILENT;
}

const struct plan_line *plan_hosts_find_change(
    struct plan_hosts hosts, const char *group, const char *service)
{
    plan_hosts_for_each (h, hosts) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            const struct plan_line *line = &h->answer.lines[i];
            const bool is_of_group =
                line->canary.group != nullptr && strcmp(line->canary.group, group) == 0;

            if (is_of_group && strcmp(line->service, service) == 0) {
                return line;
            }
        }
    }
    return nullptr;
}

bool plan_concerns_scope(const struct tree *proposal, const char *scope)
{
    for (size_t i = 0; i < proposal->n && scope[0] == '/'; i++) {
        if (scope_covers(bytes_str(scope), proposal->entries[i].key)) {
            return true;
        }
    }
    return false;
}

bool plan_concerns_service(const struct tree *proposal, const struct service_line *s)
{
    for (size_t i = 0; i < s->keys.n; i++) {
        if (plan_concerns_scope(proposal, s->keys.items[i])) {
            return true;
        }
    }
    return false;
}
