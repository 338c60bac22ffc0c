/* Two groups of a host must not claim the same service or file. */
#include "group_overlap.h"

#include "commands.h"

/* owners: {"service nginx": GROUP, "dest /etc/motd": GROUP} */
static int claim(
    json_t *owners, json_t *group, const char *kind, const char *name, struct err *reterr)
{
    _cleanup_free_ char *item = xasprintf("%s %s", kind, name);
    const json_t *owner = json_object_get(owners, item);

    if (owner != NULL && !json_equal(owner, group)) {
        return err_set(reterr, CMD_SAID_NO,
            "the groups %s and %s both have the %s. Change it in a group, or keep the groups on "
            "different hosts",
            json_string_value(owner), json_string_value(group), item);
    }
    (void)json_object_set(owners, item, group);
    return 0;
}

static int check_groups(const json_t *groups, const json_t *current, struct err *reterr)
{
    json_auto_t *owners = json_object();
    const char *name;
    json_t *dests;

    v3_for_each (group, groups) {
        json_t *services =
            json_object_get(json_object_get(current, json_string_value(group)), "services");

        json_object_foreach(services, name, dests)
        {
            int r = claim(owners, group, "service", name, reterr);

            if (r != 0) {
                return r;
            }
            v3_for_each (dest, dests) {
                if (!json_is_string(dest)) {
                    continue;
                }
                r = claim(owners, group, "dest", json_string_value(dest), reterr);
                if (r != 0) {
                    return r;
                }
            }
        }
    }
    return 0;
}

int groups_check_overlap(const json_t *hosts, const json_t *current, struct err *reterr)
{
    json_auto_t *all = json_deep_copy(hosts); /* jansson walks no constant object */
    const char *host;
    json_t *groups;

    json_object_foreach(all, host, groups)
    {
        if (json_array_size(groups) > 1 && check_groups(groups, current, reterr) != 0) {
            err_prefix(reterr, "%s", host);
            return CMD_SAID_NO;
        }
    }
    return 0;
}
