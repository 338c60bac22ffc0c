#include "model_signer.h"

#include "fixed_keys.h"
#include "site_pack.h"

static unsigned key_of(struct bytes name)
{
    return (unsigned)(name.data[0] - 'a') % TEST_KEYS;
}

void model_signer_list(struct bytes names, struct strbuf *out)
{
    while (names.len > 0) {
        const struct bytes name = bytes_cut(&names, ' ');

        test_key_append_public(key_of(name), out);
        strbuf_printf(out, " %.*s\n", (int)name.len, (const char *)name.data);
    }
}

struct statement model_signer_sign(struct changeset *c, const char *name)
{
    const struct signing *s = &c->signing;
    const unsigned key = key_of(bytes_str(name));
    struct statement statement = {.cluster = s->trust.cluster,
        .serial = signed_store_serial(&s->store, s->trust, c->store->time_ms),
        .purpose = STATEMENT_FOR_APPLY,
        .site = site_statement_digest(&c->memory, &c->site),
        .signers = c->site.signers,
        .from = s->from};
    _cleanup_strbuf_ struct strbuf text = {0};

    if (pairs_get(s->usable, test_key_fingerprint(key)) == NULL) {
        return (struct statement){0};
    }
    for (const struct site_group *g = c->site.groups; g < c->site.groups + c->site.n_groups; g++) {
        pairs_add(&c->memory, &statement.bundles, g->name,
            statement_digest(&c->memory, strbuf_bytes(&g->bundle.whole)));
    }
    statement_format(&statement, &text);
    test_key_sign(key, &text);
    statement = statement_read(&c->memory, arena_copy(&c->memory, strbuf_bytes(&text)));
    decree_assert(statement.serial != 0);
    return statement;
}

void model_signer_say(const struct changeset *c, struct strbuf *out)
{
    const struct signing *s = &c->signing;

    for (size_t i = 0; i < s->unverified.n; i++) {
        strbuf_printf(out, "must read %s\n", (const char *)s->unverified.all[i].k.key.data);
    }
    if (s->is_irreversible) {
        strbuf_append_str(out, "no rollback can undo it\n");
    }
    for (size_t i = 0; i < s->questions.n; i++) {
        const struct bytes question = bytes_str(s->questions.items[i]);
        const size_t fingerprint = bytes_find(question, BYTES_LITERAL(" (SHA256:"), 0);

        strbuf_printf(out, "asks: %.*s\n", (int)fingerprint, s->questions.items[i]);
    }
}
