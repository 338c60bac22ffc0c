/* One pass counts the living hosts of each cohort. Only a service that is alone in its cohort is
 * then compared with its namesakes. A silent host is no canary, and does not count. */
#include "lone_hosts.h"

#include "scope.h"

static bool covers_any(struct texts scopes, struct texts keys)
{
    for (size_t i = 0; i < keys.n; i++) {
        if (scopes_cover(scopes.items, scopes.n, bytes_str(keys.items[i]))) {
            return true;
        }
    }
    return false;
}

static const char *find_namesake(const struct fleet *f, const struct service_line *s)
{
    for (size_t i = 0; i < f->n_all; i++) {
        const struct service_line *other = host_record_service(f->all[i], s->name);

        if (f->all[i]->is_alive && other != NULL && other != s &&
            (covers_any(s->keys, other->keys) || covers_any(other->keys, s->keys))) {
            return f->all[i]->head.name;
        }
    }
    return "";
}

void lone_hosts_mark(const struct fleet *f)
{
    json_auto_t *sizes = json_object();

    for (size_t i = 0; i < f->n_all; i++) {
        host_record_for_each (s, f->all[i]) {
            (void)json_object_set_new(sizes, s->cohort,
                json_integer(field_count(sizes, s->cohort) + f->all[i]->is_alive));
        }
    }
    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            if (f->hosts[i]->is_alive && s->cohort[0] != '\0' &&
                field_count(sizes, s->cohort) == 1) {
                s->apart_from = find_namesake(f, s);
            }
        }
    }
}
