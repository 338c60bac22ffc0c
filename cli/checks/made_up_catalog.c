/* The records come from the agent's own encoder, so templates see the fields that they would get.
 */
#include "made_up_catalog.h"

#include "site_derived.h"
#include "v3.h"

static void add_instances(
    const struct site_group *g, const char *host, const char *address, struct tree *ret)
{
    for (size_t i = 0; g != NULL && i < g->config->n; i++) {
        const struct announce_spec *spec = &g->config->services[i]->announce;
        const char *own_address = spec->texts[ANNOUNCE_ADDRESS];
        _cleanup_strbuf_ struct strbuf record = {0};
        _cleanup_free_ char *key = NULL;

        if (spec->texts[ANNOUNCE_SERVICE] == NULL) {
            continue;
        }
        if (announce_spec_encode(spec, host, own_address != NULL ? own_address : address, NULL,
                &key, &record, NULL) == 0) {
            tree_add(
                ret, (struct tree_entry){.key = bytes_str(key), .value = strbuf_bytes(&record)});
        }
    }
}

void made_up_catalog_add(struct offline *o, const json_t *hosts)
{
    _cleanup_tree_ struct tree instances = {0};
    const struct site *site = &o->site;

    for (size_t i = 0; i < site->n_groups && hosts == NULL; i++) {
        add_instances(&site->groups[i], SITE_ANY_MEMBER, OFFLINE_ADDRESS, &instances);
    }
    v3_for_each (host, json_object_get(hosts, "hosts")) {
        const char *address = v3_text(host, "address");

        v3_for_each (group, json_object_get(host, "groups")) {
            add_instances(
                json_is_string(group) ? site_find_group(site, json_string_value(group)) : NULL,
                v3_text(host, "host"), address[0] != '\0' ? address : OFFLINE_ADDRESS, &instances);
        }
    }
    (void)tree_sort(&instances);
    tree_add_all(&o->keys, &instances);
    o->has_made_up_catalog = true;
}
