/* A new member runs its backup-hook as root. So the options come from this member's own
 * configuration, and never from a key. */
#include "member_call.h"

#include "login.h"
#include "rpc_impl.h"

enum { FIELD_OPTIONS = 9, FIELD_CA_REFUSALS = 10 }; /* of TrustResponse */

static void write_options(const struct api_options *o, struct pbw *w)
{
    _cleanup_strbuf_ struct strbuf list = {0};

    if (o->list_shared != NULL) {
        o->list_shared(o->list_shared_data, &list);
    }
    for (struct bytes rest = strbuf_bytes(&list); rest.len > 0;) {
        pbw_bytes_item(w, FIELD_OPTIONS, bytes_cut(&rest, '\0'));
    }
}

static void write_refusals(const struct http_server *server, struct pbw *w)
{
    for (size_t i = 0; i < CA_REFUSALS_MAX; i++) {
        const struct ca_refusal *r = &server->ca_refusals.all[i];

        if (ca_refusal_lasts(r, uv_now(server->loop))) {
            pbw_bytes_item(w, FIELD_CA_REFUSALS, bytes_str(r->address));
        }
    }
}

void member_call(struct exchange *ex)
{
    /* While the member reads its log again, authentication may still look off. */
    const int err =
        store_has_caught_up(api_store(ex)) ? login_check(ex, RIGHT_ROOT) : DECREE_ENO_LEADER;
    struct pbw w;

    intake_set_phase(ex, PHASE_REPLYING);
    if (err < 0) {
        rpc_fail(ex, err);
        return;
    }
    pbw_init(&w, 0);
    if (api_options(ex)->has_own_ca) {
        write_refusals(ex->server, &w);
    }
    write_options(api_options(ex), &w);
    rpc_send(ex, &w);
}
