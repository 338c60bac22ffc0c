/* The pin is on the disk before the host uses a version. Otherwise a store could bring an older
 * version, or a removed signer, back after a crash. */
#include "site_gate.h"

#include "log.h"
#include "pin_file.h"
#include "tree_pack.h"

static bool is_preview(const struct state_dir *dir)
{
    return dir->fd < 0;
}

struct pin site_gate_pin(struct arena *a, const struct state_dir *dir)
{
    return is_preview(dir) && access(dir->path, X_OK) < 0 ? (struct pin){0}
                                                          : pin_file_load(a, dir->path);
}

static struct pairs digest_bundles(struct arena *a, const struct host_site *site)
{
    _cleanup_strbuf_ struct strbuf empty = {0};
    struct pairs all = {0};

    tree_pack(&(struct tree){0}, &empty);
    for (size_t i = 0; i < site->n; i++) {
        const struct buf *b = site->bundles[i];
        const bool is_empty = b == NULL || bytes_eq(buf_bytes(b), strbuf_bytes(&empty));

        pairs_add(a, &all, site->groups[i], is_empty ? "" : statement_digest(a, buf_bytes(b)));
    }
    return all;
}

struct pin_verdict site_gate_judge(struct arena *a, const struct state_dir *dir,
    const struct host_site *site, struct pin_offer offer)
{
    const struct pin before = site_gate_pin(a, dir);
    _cleanup_err_ struct err e = {0};
    struct pin_verdict v;

    if (before.state == PIN_NONE && offer.written.n + offer.proposed.n == 0) {
        return (struct pin_verdict){0};
    }
    offer.bundles = digest_bundles(a, site);
    v = pin_judge(before, &offer);
    if (is_preview(dir) || (v.pin.state == before.state && v.pin.serial == before.serial)) {
        return v;
    }
    if (pin_file_save(dir->path, &v.pin, &e) < 0) {
        log_error("cannot save the pin: %s", e.text);
        v.result = PIN_UNREADABLE;
    } else if (v.pin.state == PIN_NONE) {
        log_warn("a signer has switched signing off, so this host takes any site now");
    } else if (!pairs_have_same_keys(before.signers, v.pin.signers)) {
        log_info(
            "takes only signed sites cluster=%s signers=%zu", v.pin.cluster, v.pin.signers.keys.n);
    }
    return v;
}
