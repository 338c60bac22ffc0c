/* Each render of a signed service passes the gate, wherever its keys come from: the store, a saved
 * mirror, a plan, or kept values.
 *
 * A wrong key matters only if a template asks for it. So it stops no other service with the same
 * scope, and kept values need not have the secrets that their files do without. */
#include "signed_render.h"

#include <errno.h>

#include "service_inputs.h"
#include "signed_values.h"

static int check_lists(
    const struct service *s, const struct gated *g, struct readset *reads, struct err *reterr)
{
    const char *host_list = s->signed_values->host_list;

    if (s->signed_values->is_unusable) {
        return err_set(reterr, -EINVAL,
            "this host has no signed values for this service; let a signer apply the site");
    }
    if (!g->lacks_list) {
        return 0;
    }
    (void)readset_add_key(reads, bytes_str(host_list)); /* its return wakes the service */
    return err_set(reterr, -EINVAL,
        "%s, with the values of this host, is missing or differs from the signed site; apply the "
        "site again",
        host_list);
}

static int check_secrets(const struct gated *g, const struct readset *reads, struct err *reterr)
{
    for (size_t i = 0; i < g->missing.n; i++) {
        const struct bytes key = g->missing.entries[i].key;

        if (service_render_reads(reads, key)) {
            return err_set(reterr, -EINVAL,
                "the secret %s is missing or differs from the signed site; apply it with "
                "--secrets, or declare it unsigned",
                (const char *)key.data);
        }
    }
    return 0;
}

static int render_signed(const struct service *s, struct render_source from, struct readset *reads,
    struct rendered *ret, struct err *reterr)
{
    _cleanup_gated_ struct gated g = service_gate(s, from.m);
    struct mirror *m;
    int rc;

    if (check_lists(s, &g, reads, reterr) < 0) {
        *ret = (struct rendered){.is_undecided = s->when != NULL};
        return -EINVAL;
    }
    from.m = m = service_mirror(s, g.values);
    rc = service_render_ungated(s, from, reads, ret, reterr);
    (void)mirror_free(m);
    if (check_secrets(&g, reads, reterr) < 0) {
        rendered_deinit(ret);
        ret->is_undecided = s->when != NULL;
        return -EINVAL;
    }
    return rc;
}

int service_render(const struct service *s, struct render_source from, struct readset *reads,
    struct rendered *ret, struct err *reterr)
{
    _cleanup_(readset_deinit) struct readset own = {0};

    if (s->signed_values == NULL) {
        return service_render_ungated(s, from, reads, ret, reterr);
    }
    return render_signed(s, from, reads != NULL ? reads : &own, ret, reterr);
}

struct tree signed_render_ignored(
    const struct service *s, const struct mirror *m, const struct readset *reads)
{
    _cleanup_gated_ struct gated g = {0};
    struct tree keys = {0};

    if (s->signed_values == NULL) {
        return keys;
    }
    g = service_gate(s, m);
    for (size_t i = 0; i < g.ignored.n; i++) {
        if (service_render_reads(reads, g.ignored.entries[i].key)) {
            tree_add(&keys, g.ignored.entries[i]);
        }
    }
    return keys;
}
