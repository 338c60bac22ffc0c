/* Fixed Ed25519 keys with the numbers below TEST_KEYS. They sign as ssh-keygen does. */
#ifndef DECREE_TESTS_FIXED_KEYS_H
#define DECREE_TESTS_FIXED_KEYS_H

#include "buf.h"

enum { TEST_KEYS = 32 };

/* As in a .pub file, without a comment. */
void test_key_append_public(unsigned number, struct strbuf *out);
/* Appends the signature of the text to it. */
void test_key_sign(unsigned number, struct strbuf *text);
const char *test_key_fingerprint(unsigned key);

#endif
