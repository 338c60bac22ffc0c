/* Reads corrupt users and roles from a snapshot. Accepted bytes must be saved in the same form. */
#include "fuzz.h"

#include "auth_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct auth *a = auth_load(bytes_make(data, size));
    _cleanup_strbuf_ struct strbuf saved = {0};

    if (a != NULL) {
        size_t n;
        const struct auth_user *users = auth_users(a, &n);

        for (size_t i = 0; i < n; i++) {
            while (!auth_prepare(a, users[i].name)) {
                decree_assert(auth_is_enabled(a));
            }
        }
        auth_save(a, &saved);
        auth_free(a);
        a = auth_load(strbuf_bytes(&saved));
        decree_assert(a != NULL);
    }
    auth_free(a);
    return 0;
}
