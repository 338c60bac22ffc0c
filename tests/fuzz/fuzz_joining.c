/* Everything that a joining host and its cluster read from each other. The same bytes are a token,
 * a name, a certificate, a public key, and the value of each change of trust.h. */
#include "fuzz.h"

#include <openssl/err.h>

#include "cert.h"
#include "trust.h"

static void read_texts(const char *text)
{
    _cleanup_join_token_ struct join_token token = {0}, again = {0};
    _cleanup_free_ char *written = NULL, *found = NULL;
    uint64_t id = join_member_id(text);
    struct cert_facts facts;

    if (join_token_parse(text, &token, NULL) == 0) {
        written = join_token_format(&token);
        decree_assert(join_token_parse(written, &again, NULL) == 0);
        decree_assert(strcmp(again.endpoints, token.endpoints) == 0);
        decree_assert(
            token.relays == NULL ? again.relays == NULL : strcmp(again.relays, token.relays) == 0);
    }
    decree_assert(
        id == 0 || (strcmp(join_member_name(id).text, text) == 0 && !join_name_is_valid(text)));
    if (cert_read(text, &facts)) {
        found = cert_find(text, &facts.key);
        decree_assert(found != NULL);
    }
    free(cert_first(text, 2));
}

static void apply_changes(struct bytes value, const char *text)
{
    const char *const names[] = {"host:a", AUTH_ROOT, text};
    _cleanup_strbuf_ struct strbuf ca = {0}, saved = {0};
    struct auth *a = auth_new();
    struct trust_token t = {0};

    trust_ca_encode(&(struct trust_ca){1, "", "", ""}, &ca);
    (void)auth_apply(a, &(struct auth_change){.action = AUTH_CA_SET, .secret = strbuf_bytes(&ca)});
    (void)auth_apply(a, &(struct auth_change){.action = AUTH_CA_SET, .secret = value});
    (void)auth_apply(a, &(struct auth_change){.action = AUTH_TOKEN_ADD, .secret = value});
    (void)trust_token_decode(value, &t);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        (void)auth_apply(a,
            &(struct auth_change){.action = AUTH_REGISTER,
                .name = names[i],
                .hash = digest_id(&t.secret).text,
                .secret = digest_bytes(&t.secret)});
    }
    auth_save(a, &saved);
    auth_free(a);
    a = auth_load(strbuf_bytes(&saved));
    decree_assert(a != NULL && trust_ca(a).generation != 0);
    auth_free(a);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *text = xstrndup(size > 0 ? (const char *)data : "", size);

    read_texts(text);
    (void)cert_key_is_public(bytes_make(data, size));
    apply_changes(bytes_make(data, size), text);
    ERR_clear_error();
    return 0;
}
