#include "host_choice.h"

#include <errno.h>

#include "groups.h"
#include "site_keys.h"

static int select_group(json_t *all, const char *group, json_t *ret, struct err *reterr)
{
    const size_t n_before = json_object_size(ret);
    const char *name;
    json_t *groups;

    json_object_foreach(all, name, groups)
    {
        if (groups_index(groups, group) >= 0) {
            json_object_set(ret, name, groups);
        }
    }
    if (json_object_size(ret) == n_before) {
        return err_set(reterr, -EINVAL, "no host is in the group \"%s\"; see decree group", group);
    }
    return 0;
}

int host_choice_read(struct cli *cli, const struct args *args, json_t *ret, struct err *reterr)
{
    json_auto_t *all = nullptr;
    int r = groups_read_hosts(cli->rpc, &all, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr,
            "a name needs the role root or " SITE_DEPLOY_ROLE " (for this host, give no name)");
    }
    if (r == 0 && args_has(args, FLAG_ONLY_GROUP)) {
        r = select_group(all, args->values[FLAG_ONLY_GROUP], ret, reterr);
    }
    for (int i = 0; i < args->n_words && r == 0; i++) {
        if (json_object_set(ret, args->words[i], json_object_get(all, args->words[i])) < 0) {
            r = err_set(reterr, -EINVAL,
                "no group has a host \"%s\"; see decree group. For a whole group, add --group. For "
                "a host without a group, run the command on the host itself, without a name",
                args->words[i]);
        }
    }
    return r;
}
