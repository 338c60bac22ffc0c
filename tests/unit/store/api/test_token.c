/* Login tokens: who can make them, and what ends them. */
#include <string.h>

#include "token.h"
#include "unit.h"

static struct auth *make_auth(const char *secret)
{
    struct auth *a = auth_new();

    assert_int_equal(auth_user_add(a, "u.\xc3\xbc", "hash"), 0);
    assert_int_equal(auth_set_secret(a, bytes_str(secret)), 0);
    return a;
}

static int check(const struct auth *a, struct bytes token)
{
    _cleanup_strbuf_ struct strbuf user = {0};
    uint64_t end_s = 0;
    int err = token_read(a, token, &user, &end_s);

    if (err == 0) {
        assert_string_equal(strbuf_cstr(&user), "u.\xc3\xbc");
        assert_int_equal(end_s, 1234);
    }
    return err;
}

TEST(token, names_its_user_on_each_member_with_the_secret)
{
    struct auth *a = make_auth("s"), *same = make_auth("s"), *other = make_auth("t");
    _cleanup_strbuf_ struct strbuf token = {0};

    token_make(a, "u.\xc3\xbc", 1234, &token);
    assert_int_equal(check(a, strbuf_bytes(&token)), 0);
    assert_int_equal(check(same, strbuf_bytes(&token)), 0);
    assert_int_equal(check(other, strbuf_bytes(&token)), DECREE_EINVALID_TOKEN);
    auth_free(a);
    auth_free(same);
    auth_free(other);
}

TEST(token, each_changed_missing_or_added_byte_makes_it_invalid)
{
    struct auth *a = make_auth("s");
    _cleanup_strbuf_ struct strbuf token = {0};

    token_make(a, "u.\xc3\xbc", 1234, &token);
    for (size_t i = 0; i < token.len; i++) {
        token.data[i] ^= 1;
        assert_int_equal(check(a, strbuf_bytes(&token)), DECREE_EINVALID_TOKEN);
        token.data[i] ^= 1;
        assert_int_equal(check(a, bytes_make(token.data, i)), DECREE_EINVALID_TOKEN);
    }
    strbuf_append_char(&token, '0');
    assert_int_equal(check(a, strbuf_bytes(&token)), DECREE_EINVALID_TOKEN);
    auth_free(a);
}

TEST(token, ends_with_the_password_the_user_and_authentication)
{
    struct auth *a = make_auth("s");
    _cleanup_strbuf_ struct strbuf token = {0};

    token_make(a, "u.\xc3\xbc", 1234, &token);
    assert_int_equal(auth_user_set_hash(a, "u.\xc3\xbc", "new"), 0);
    assert_int_equal(check(a, strbuf_bytes(&token)), DECREE_EINVALID_TOKEN);
    assert_int_equal(auth_user_set_hash(a, "u.\xc3\xbc", "hash"), 0);
    assert_int_equal(check(a, strbuf_bytes(&token)), 0);
    assert_int_equal(auth_user_add(a, "root", "h"), 0);
    assert_int_equal(auth_user_grant(a, "root", "root"), 0);
    assert_int_equal(auth_enable(a), 0);
    assert_int_equal(auth_disable(a), 0);
    assert_int_equal(check(a, strbuf_bytes(&token)), DECREE_EINVALID_TOKEN);
    auth_free(a);
}

TEST_MAIN(UNIT(token, names_its_user_on_each_member_with_the_secret),
    UNIT(token, each_changed_missing_or_added_byte_makes_it_invalid),
    UNIT(token, ends_with_the_password_the_user_and_authentication))
