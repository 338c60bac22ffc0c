/* The text of a statement:
 *
 *     decree-site 1
 *     cluster production
 *     serial 1798768800000
 *     for apply
 *     site HEX
 *     bundle web HEX
 *     signer SHA256:… ann          or, in a revert: from SHA256:… */
#include "statement.h"

#include <inttypes.h>

#include "cert.h"
#include "sshsig.h"

static const char *const purpose_names[] = {"plan", "apply", "off"};
static const struct statement no_statement = {.cluster = "", .site = "", .key = "", .digest = ""};

const char *statement_digest(struct arena *a, struct bytes bytes)
{
    const struct digest digest = cert_digest(bytes);
    _cleanup_strbuf_ struct strbuf text = {0};

    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        strbuf_printf(&text, "%02x", digest.data[i]);
    }
    return text_keep(a, strbuf_cstr(&text));
}

void statement_format(const struct statement *s, struct strbuf *out)
{
    strbuf_printf(out, "decree-site 1\ncluster %s\nserial %" PRId64 "\nfor %s\n", s->cluster,
        s->serial, purpose_names[s->purpose]);
    lines_append(out, "site", s->site);
    lines_append_pairs(out, "bundle", s->bundles);
    lines_append_pairs(out, "signer", s->signers);
    lines_append_all(out, "from", s->from);
}

static bool is_complete(const struct statement *s)
{
    const bool is_apply = s->signers.keys.n > 0, is_revert = s->from.n > 0;

    if (s->serial == 0 || s->cluster[0] == '\0') {
        return false;
    }
    if (s->purpose == STATEMENT_FOR_OFF) {
        return !is_apply && !is_revert;
    }
    return s->site[0] != '\0' && is_apply != is_revert;
}

bool statement_parse(struct arena *a, struct bytes text, struct statement *ret)
{
    _cleanup_strbuf_ struct strbuf again = {0};
    struct bytes rest = text;
    int purpose;

    *ret = no_statement;
    (void)lines_take(a, &rest, "decree-site");
    ret->cluster = lines_take(a, &rest, "cluster");
    ret->serial = lines_take_serial(a, &rest, "serial");
    purpose = names_find(purpose_names, ARRAY_SIZE(purpose_names), lines_take(a, &rest, "for"));
    ret->purpose = purpose >= 0 ? (enum statement_purpose)purpose : STATEMENT_FOR_PLAN;
    ret->site = lines_take(a, &rest, "site");
    ret->bundles = lines_take_pairs(a, &rest, "bundle");
    ret->signers = lines_take_pairs(a, &rest, "signer");
    ret->from = lines_take_all(a, &rest, "from");
    ret->digest = statement_digest(a, text);
    statement_format(ret, &again);
    return bytes_eq(strbuf_bytes(&again), text) && is_complete(ret);
}

struct statement statement_read(struct arena *a, struct bytes stored)
{
    const size_t len = bytes_find(stored, BYTES_LITERAL("\n" SSHSIG_BEGIN), 0) + 1;
    const struct bytes text = bytes_make(stored.data, len);
    struct ssh_fingerprint key;
    struct statement s;

    if (len > stored.len || stored.len > STATEMENT_BYTES_MAX || !statement_parse(a, text, &s)) {
        return no_statement;
    }
    if (!sshsig_verify((struct sshsig){STATEMENT_NAMESPACE, text, bytes_skip(stored, len)}, &key)) {
        return no_statement;
    }
    s.key = text_keep(a, key.text);
    s.stored = arena_copy(a, stored);
    return s;
}

bool statement_is_by(const struct statement *s, struct pairs signers)
{
    for (size_t i = 0; i < s->from.n; i++) {
        if (!texts_have(signers.keys, s->from.items[i])) {
            return false;
        }
    }
    return s->serial != 0 && texts_have(signers.keys, s->key);
}

/* ---- lists ---- */

void statements_add(struct arena *a, struct statements *all, struct bytes stored)
{
    struct statement s;

    for (size_t i = 0; i < all->n; i++) {
        if (bytes_eq(all->items[i].stored, stored)) {
            return;
        }
    }
    s = statement_read(a, stored);
    if (s.serial == 0) {
        return;
    }
    LIST_ADD(all->items, all->n) = s;
    for (size_t i = all->n - 1; i > 0 && all->items[i - 1].serial > s.serial; i--) {
        all->items[i] = all->items[i - 1];
        all->items[i - 1] = s;
    }
}

const struct statement *statements_newest(const struct statements *all)
{
    return all->n > 0 ? &all->items[all->n - 1] : &no_statement;
}

void statements_deinit(struct statements *all)
{
    free(all->items);
    *all = (struct statements){0};
}
