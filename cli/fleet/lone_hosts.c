/* One pass counts the living hosts of each cohort. Only a service that is alone in its cohort is
 * then compared with its namesakes. A silent host is no canary, and does not count. */
#include "lone_hosts.h"

#include "v3.h"

#include "scope.h"

enum { NAMESAKES_MAX = 100 }; /* bounds the work that a single record can cause */

static bool shares_keys(const struct service_line *s, const json_t *keys)
{
    v3_for_each (key, keys) {
        const struct bytes other = bytes_str(json_string_value(key));

        for (size_t i = 0; i < s->keys.n; i++) {
            const struct bytes own = bytes_str(s->keys.items[i]);

            if (scope_covers(own, other) || scope_covers(other, own)) {
                return true;
            }
        }
    }
    return false;
}

static const char *find_namesake(
    const struct lone_hosts *l, const char *host, const struct service_line *s)
{
    v3_for_each (pair, json_object_get(l->namesakes, s->name)) {
        const char *other = json_string_value(json_array_get(pair, 0));

        if (strcmp(other, host) != 0 && shares_keys(s, json_array_get(pair, 1))) {
            return other;
        }
    }
    return "";
}

static void add_namesake(struct lone_hosts *l, const char *host, const struct service_line *s)
{
    json_t *namesakes = json_object_get(l->namesakes, s->name);

    if (namesakes == NULL) {
        namesakes = json_array();
        (void)json_object_set_new(l->namesakes, s->name, namesakes);
    }
    if (json_array_size(namesakes) < NAMESAKES_MAX) {
        (void)json_array_append_new(
            namesakes, json_pack("[o, o]", json_string_nocheck(host), texts_json(s->keys)));
    }
}

void lone_hosts_count(struct lone_hosts *l, const struct host_record *host)
{
    if (l->sizes == NULL) {
        *l = (struct lone_hosts){json_object(), json_object()};
    }
    if (!host->is_alive) {
        return;
    }
    host_record_for_each (s, host) {
        (void)json_object_set_new(
            l->sizes, s->cohort, json_integer(field_count(l->sizes, s->cohort) + 1));
        add_namesake(l, host->head.name, s);
    }
}

static bool is_alone(const struct lone_hosts *l, const struct service_line *s)
{
    return s->cohort[0] != '\0' && field_count(l->sizes, s->cohort) == 1;
}

bool lone_hosts_is_alone(const struct lone_hosts *l, const struct host_record *host)
{
    host_record_for_each (s, host) {
        if (host->is_alive && is_alone(l, s)) {
            return true;
        }
    }
    return false;
}

void lone_hosts_mark(const struct lone_hosts *l, const struct host_record *host)
{
    host_record_for_each (s, host) {
        if (host->is_alive && is_alone(l, s)) {
            s->apart_from = find_namesake(l, host->head.name, s);
        }
    }
}

void lone_hosts_deinit(struct lone_hosts *l)
{
    json_decref(l->sizes);
    json_decref(l->namesakes);
}
