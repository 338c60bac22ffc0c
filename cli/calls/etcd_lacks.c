/* Once a command knows that its store is etcd, it sends none of these calls: each would try all
 * endpoints in vain, and wait for a dead member. */
#include "etcd_lacks.h"

#include "rpc.h"

static const char no_tokens[] =
    "only Decree's own store has tokens and a CA. On etcd, make the login of a host with decree "
    "hosts add, and that of a person with decree user add";

static const struct etcd_lack lacks[] = {
    {"/auth/ca", DECREE_ENO_CA, no_tokens},
    {"/auth/token/", DECREE_ENO_CA, no_tokens},
    {"/journal/", DECREE_EUNIMPLEMENTED,
        "only Decree's own store logs who has changed a key or a user. On etcd, see decree site "
        "log for the versions, and decree get --rev for an earlier value"},
    {"/site/", DECREE_EUNIMPLEMENTED, NULL},
    {RPC_MEMBER_FACTS, DECREE_EUNIMPLEMENTED, NULL},
    {V3_OVERVIEW, DECREE_EUNIMPLEMENTED,
        "only Decree's own store has a status page. On etcd, see decree hosts and decree site log"},
};

const struct etcd_lack *etcd_lack_of(const char *path)
{
    for (size_t i = 0; i < ARRAY_SIZE(lacks); i++) {
        if (bytes_starts_with(bytes_str(path), bytes_str(lacks[i].path))) {
            return &lacks[i];
        }
    }
    return NULL;
}
