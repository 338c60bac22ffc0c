/* Counts keys at any depth, up to the least number. The mirror also holds the keys of other
 * services, which do not count. */
#include "minimums.h"

#include <errno.h>

#include "scope.h"

struct count {
    const struct service *s;
    const struct service_minimum *minimum;
    unsigned n;
};

static bool count_key(void *arg, const struct mirror_entry *e)
{
    struct count *c = arg;

    c->n += scope_covers(bytes_str(c->minimum->scope), mirror_key(e)) &&
        scopes_cover(c->s->scopes, c->s->n_scopes, mirror_key(e));
    return c->n < c->minimum->n_keys;
}

int minimums_check(const struct service *s, const struct mirror *m, struct err *reterr)
{
    for (size_t i = 0; i < s->n_minimums; i++) {
        _cleanup_strbuf_ struct strbuf end = {0};
        struct count c = {s, &s->minimums[i], 0};
        const char *scope = c.minimum->scope;

        scope_end(bytes_str(scope), &end);
        mirror_walk(m, bytes_str(scope), strbuf_bytes(&end), count_key, &c);
        if (c.n < c.minimum->n_keys) {
            return err_set(reterr, -ENODATA,
                "keys below %s: %u, and the service needs %u. Put the keys, or set min_keys = %s "
                "%u",
                scope, c.n, c.minimum->n_keys, scope, c.n);
        }
    }
    return 0;
}
