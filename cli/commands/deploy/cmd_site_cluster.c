/* site cluster: shows, sets or removes the name of the cluster. */
#include <errno.h>

#include "cluster_keys.h"
#include "cluster_name.h"
#include "deploy_commands.h"

static int show(struct cli *cli)
{
    _cleanup_err_ struct err e = {0};
    struct cluster_name name;
    int r = cluster_name_read(cli->rpc, &name, &e);

    if (r == 0 && name.text[0] == '\0') {
        r = err_set(
            &e, CMD_SAID_NO, "this cluster has no name; root sets it: decree site cluster NAME");
    }
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    return cmd_say(cli, json_pack("{s:s}", "cluster", name.text), "%s\n", name.text);
}

/* An empty name removes the key. */
static int write_name(struct rpc *rpc, const char *name, struct err *reterr)
{
    json_auto_t *request = v3_keys(BYTES_LITERAL(CLUSTER_NAME_KEY), (struct bytes){0});
    const int r = rpc_call(rpc, V3_READ, "/auth/user/list", json_object(), NULL, reterr);

    if (r == V3_REFUSED) {
        err_prefix(reterr, "only root can change the name of the cluster");
    }
    if (r != 0) {
        return r;
    }
    if (name[0] == '\0') {
        return rpc_call(rpc, V3_WRITE, "/kv/deleterange", json_incref(request), NULL, reterr);
    }
    (void)json_object_set_new(request, "value", v3_from_bytes(bytes_str(name)));
    return rpc_call(rpc, V3_WRITE, "/kv/put", json_incref(request), NULL, reterr);
}

static int run_cluster(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    const bool removes = args_has(args, FLAG_REMOVE_NAME);
    const char *name = args->n_words > 0 ? args->words[0] : "";
    struct cluster_name old = {0};
    int r;

    if (args->n_words == 0 && !removes) {
        return show(cli);
    }
    if (args->n_words > 0 && removes) {
        return cmd_fail(err_set(&e, -EINVAL, "give either a name or --remove"), &e);
    }
    r = removes ? 0 : cluster_name_check(name, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = cluster_name_read(cli->rpc, &old, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    r = write_name(cli->rpc, name, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (old.text[0] != '\0' && strcmp(old.text, name) != 0) {
        (void)fprintf(stderr, "Until now, this cluster was %s.\n", old.text);
    }
    if (removes) {
        return cmd_say(cli, json_pack("{s:n}", "cluster"), "This cluster has no name.\n");
    }
    return cmd_say(cli, json_pack("{s:s}", "cluster", name),
        "This cluster is %s. It takes only sites that list it in site.conf: clusters = %s\n", name,
        name);
}

const struct command cmd_site_cluster = {
    .name = "site cluster",
    .usage = "[NAME]",
    .summary = "show or set the name of this cluster, such as staging",
    .details = "A cluster with a name takes only sites that list it as 'clusters' in site.conf.\n"
               "It gets the values of clusters/NAME.yaml, and --to NAME chooses its login.\n"
               "Only root can change the name. Exits with 1 if there is no name to show.\n",
    .flags = {FLAG(REMOVE_NAME)},
    .run = run_cluster,
};
