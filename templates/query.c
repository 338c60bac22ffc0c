/* A query is cut at its signs, the last part first. Decree measures no distances, so ~near keeps
 * the usual order. */
#include "query.h"

#include <ctype.h>

#include "catalog.h"

static bool is_word(struct bytes s, const char *signs)
{
    for (size_t i = 0; i < s.len; i++) {
        if (s.data[i] == 0 || (!isalnum(s.data[i]) && strchr(signs, s.data[i]) == NULL)) {
            return false;
        }
    }
    return true;
}

bool query_parse_service(struct bytes text, struct query *ret)
{
    struct bytes near = bytes_cut(&text, '|');
    struct bytes datacenter = bytes_cut(&near, '~');
    struct bytes name = bytes_cut(&datacenter, '@');
    const uint8_t *dot = name.len > 0 ? memrchr(name.data, '.', name.len) : NULL;

    *ret = (struct query){.name = name, .datacenter = datacenter, .statuses = text};
    /* A name of the catalog may end with a dot, and must not break a loop over all services. */
    if (dot != NULL && dot + 1 < name.data + name.len) {
        ret->tag = bytes_make(name.data, (size_t)(dot - name.data));
        ret->name = bytes_skip(name, ret->tag.len + 1);
    }
    return ret->name.len > 0 && is_word(ret->name, "_-.") && is_word(ret->tag, "_-.=:") &&
        is_word(datacenter, "_-.") && is_word(near, "_-.") && is_word(text, ",");
}

char *query_service_prefix(const struct query *q)
{
    _cleanup_free_ char *name = xstrndup((const char *)q->name.data, q->name.len);

    return catalog_service_prefix(name);
}

struct query query_parse_name(struct bytes text)
{
    struct bytes name = bytes_cut(&text, '@');

    return (struct query){
        .name = bytes_starts_with(name, BYTES_LITERAL("/")) ? bytes_skip(name, 1) : name,
        .datacenter = text};
}

const char *query_own_datacenter(const struct render *r)
{
    return r->env->datacenter != NULL ? r->env->datacenter : "dc1";
}

bool query_is_local(struct render *r, const struct query *q)
{
    return q->datacenter.len == 0 || bytes_is(q->datacenter, query_own_datacenter(r)) ||
        call_fail(r, "the agent reads only its own datacenter, %s; remove the part from @ on",
            query_own_datacenter(r));
}
