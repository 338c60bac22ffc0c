#include "unit.h"

#include "seal.h"

TEST(seal, only_the_key_opens_an_intact_message)
{
    static const uint8_t zero[SEAL_KEY_BYTES];
    _cleanup_strbuf_ struct strbuf sealed = {0}, opened = {0};
    struct bytes message = BYTES_LITERAL("message");
    struct seal_keys keys, other;

    assert_true(seal_keys_make(&keys) && seal_keys_make(&other));
    assert_false(seal_close(message, message, &sealed));
    assert_false(seal_close(bytes_make(zero, sizeof(zero)), message, &sealed));
    assert_true(seal_close(bytes_make(keys.public_key, SEAL_KEY_BYTES), message, &sealed));
    assert_false(seal_open(&other, strbuf_bytes(&sealed), &opened));
    for (size_t i = 0; i < sealed.len; i++) {
        assert_false(seal_open(&keys, bytes_make(sealed.data, i), &opened));
        sealed.data[i] ^= 1;
        assert_false(seal_open(&keys, strbuf_bytes(&sealed), &opened));
        sealed.data[i] ^= 1;
    }
    assert_true(seal_open(&keys, strbuf_bytes(&sealed), &opened));
    assert_string_equal(strbuf_cstr(&opened), "message");
}

TEST_MAIN(UNIT(seal, only_the_key_opens_an_intact_message))
