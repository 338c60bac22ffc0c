/* Refuses a version that needs Decree's own store. On etcd, its write would fail after the hosts
 * have tested it, or the hosts would lack a permission. */
#include "catalog_keys.h"
#include "quantity.h"
#include "stages.h"
#include "values_size.h"

static int check_key(struct changeset *c, const char *group, const char *service, const char *key)
{
    if (strstr(key, SITE_HOST_WORD) != NULL) {
        return refuse(c,
            "%s/conf.d/%s.conf: etcd cannot put the name of a host into the permission for %s. "
            "Nothing is written: use a key without " SITE_HOST_WORD ", and give each host its "
            "value in hosts/HOST.yaml",
            group, service, key);
    }
    if (bytes_starts_with(bytes_str(key), BYTES_LITERAL(CATALOG_ANNOUNCE))) {
        return refuse(c,
            "%s/conf.d/%s.conf: etcd cannot limit a host to its own instances in the catalog. "
            "Nothing is written: remove the announcement, and list the hosts of the group in your "
            "templates instead",
            group, service);
    }
    return 0;
}

static int check_keys(struct changeset *c, const struct site_group *g)
{
    const char *service;
    json_t *keys;

    json_object_foreach(g->keys, service, keys)
    {
        v3_for_each (key, keys) {
            const int r = check_key(c, g->name, service, json_string_value(key));

            if (r != 0) {
                return r;
            }
        }
    }
    return 0;
}

static int check_size(struct changeset *c)
{
    const size_t bytes = values_count_bytes(c);

    if (c->writes.n <= VALUES_TXN_ETCD_MAX && bytes <= VALUES_TXN_USUAL_BYTES_MAX) {
        return 0;
    }
    return err_set(&c->refusal, -EINVAL,
        "%zu values with %s would change, and a transaction of etcd has room for %d values with "
        "%s. Nothing is written: apply the change in several steps, or move bulk data into files",
        c->writes.n, text_size(bytes).text, VALUES_TXN_ETCD_MAX,
        text_size(VALUES_TXN_USUAL_BYTES_MAX).text);
}

int etcd_limits_check(struct changeset *c)
{
    if (!c->store->is_on_etcd) {
        return 0;
    }
    for (size_t i = 0; i < c->site.n_groups; i++) {
        const int r = check_keys(c, &c->site.groups[i]);

        if (r != 0) {
            return r;
        }
    }
    return check_size(c);
}
