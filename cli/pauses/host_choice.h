/* The hosts that `decree pause`, `decree unpause` and `decree reboot` mean: the named hosts and
 * those of --group, or else this host. */
#ifndef DECREE_CLI_HOST_CHOICE_H
#define DECREE_CLI_HOST_CHOICE_H

#include "commands.h"

static inline bool host_choice_is_this_host(const struct args *args)
{
    return args->n_words == 0 && !args_has(args, FLAG_ONLY_GROUP);
}

/* Adds HOST: [GROUP, …] to the object for each chosen host. Outcomes as rpc_call, or -EINVAL. */
int host_choice_read(struct cli *cli, const struct args *args, json_t *ret, struct err *reterr);

#endif
