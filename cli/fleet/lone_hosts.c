/* One pass counts the living hosts of each cohort. Only a service that is alone in its cohort is
 * then compared with its namesakes. A silent host is no canary, and does not count. */
#include "lone_hosts.h"

#include "scope.h"

enum { NAMESAKES_MAX = 100 }; /* bounds the work that a single record can cause */

static bool covers_any(struct texts scopes, struct texts keys)
{
    for (size_t i = 0; i < keys.n; i++) {
        if (scopes_cover(scopes.items, scopes.n, bytes_str(keys.items[i]))) {
            return true;
        }
    }
    return false;
}

/* namesakes: pairs of the positions of a host and of its line. */
static const char *find_namesake(
    const struct fleet *f, const json_t *namesakes, const struct service_line *s)
{
    for (size_t i = 0; i < MIN(json_array_size(namesakes), (size_t)NAMESAKES_MAX); i++) {
        const json_t *pair = json_array_get(namesakes, i);
        const struct host_record *host = f->all[json_integer_value(json_array_get(pair, 0))];
        const struct service_line *other =
            &host->services[json_integer_value(json_array_get(pair, 1))];

        if (other != s && (covers_any(s->keys, other->keys) || covers_any(other->keys, s->keys))) {
            return host->head.name;
        }
    }
    return "";
}

static void add_namesake(json_t *names, const char *name, size_t host, size_t line)
{
    if (json_object_get(names, name) == NULL) {
        (void)json_object_set_new(names, name, json_array());
    }
    (void)json_array_append_new(
        json_object_get(names, name), json_pack("[I, I]", (json_int_t)host, (json_int_t)line));
}

void lone_hosts_mark(const struct fleet *f)
{
    json_auto_t *sizes = json_object(), *names = json_object();

    for (size_t i = 0; i < f->n_all; i++) {
        host_record_for_each (s, f->all[i]) {
            (void)json_object_set_new(sizes, s->cohort,
                json_integer(field_count(sizes, s->cohort) + f->all[i]->is_alive));
            if (f->all[i]->is_alive) {
                add_namesake(names, s->name, i, (size_t)(s - f->all[i]->services));
            }
        }
    }
    for (size_t i = 0; i < f->n; i++) {
        host_record_for_each (s, f->hosts[i]) {
            if (f->hosts[i]->is_alive && s->cohort[0] != '\0' &&
                field_count(sizes, s->cohort) == 1) {
                s->apart_from = find_namesake(f, json_object_get(names, s->name), s);
            }
        }
    }
}
