/* Local values need no store, and their client sends nothing. */
#include "store_link.h"

int store_link_open(
    struct store_login *l, uv_loop_t *loop, const struct agent_options *o, struct err *reterr)
{
    const struct store_login_spec spec = {.state_dir = o->state_dir,
        .options = {.endpoints = o->endpoints,
            .tls = o->tls,
            .user = o->user,
            .password = o->password},
        .endpoints_are_default = o->endpoints_are_default,
        .member_dir = o->once ? NULL : o->member_dir,
        .join = {.token = o->token, .name = o->name},
        .is_read_only = o->preview != PREVIEW_NONE,
        .is_public = o->preview == PREVIEW_NONE && !o->once};
    int rc = o->values != NULL ? v3_client_new(loop, &spec.options, &l->client, reterr)
                               : store_login_open(l, loop, &spec, reterr);

    if (rc < 0 && rc != DECREE_EINVALID_CONFIG) {
        err_prefix(reterr, "this host has not joined");
    }
    return rc;
}
