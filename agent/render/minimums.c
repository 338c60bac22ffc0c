/* Counts keys at any depth, up to the least number. The mirror also holds the keys of other
 * services, which do not count. */
#include "minimums.h"

#include <errno.h>

#include "scope.h"
#include "settings.h"

struct count {
    const struct service *s;
    const struct service_minimum *minimum;
    unsigned n;
};

static bool count_key(void *arg, struct bytes setting, const struct mirror_entry *e _unused_)
{
    struct count *c = arg;

    c->n += scopes_cover(c->s->scopes, c->s->n_scopes, setting);
    return c->n < c->minimum->n_keys;
}

int minimums_check(const struct service *s, const struct mirror *m, struct err *reterr)
{
    for (size_t i = 0; i < s->n_minimums; i++) {
        const struct settings all = {.s = s, .m = m, .scopes = {&s->minimums[i].scope, 1}};
        struct count c = {s, &s->minimums[i], 0};
        const char *scope = c.minimum->scope;

        settings_walk(&all, bytes_str(scope), count_key, &c);
        if (c.n < c.minimum->n_keys) {
            return err_set(reterr, -ENODATA,
                "keys below %s: %u, and the service needs %u. Put the keys, or set min_keys = %s "
                "%u",
                scope, c.n, c.minimum->n_keys, scope, c.n);
        }
    }
    return 0;
}
