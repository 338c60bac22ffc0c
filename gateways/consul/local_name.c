/* The value has a random number from the state directory, which tells a successor from a second
 * gateway on the same host. It also has the address: hosts from one disk image share the number. */
#include "local_name.h"

#include <inttypes.h>

#include "file.h"

#define IDENTITY_FILE "identity"
enum { IDENTITY_DIGITS = 16 };

static int load_identity(int state_fd, struct strbuf *out, struct err *reterr)
{
    uint64_t number;
    int rc;

    if (file_read_at(state_fd, IDENTITY_FILE, IDENTITY_DIGITS, out, NULL) >= 0 &&
        strspn(strbuf_cstr(out), "0123456789abcdef") == IDENTITY_DIGITS) {
        return 0;
    }
    rc = uv_random(NULL, NULL, &number, sizeof(number), 0, NULL);
    if (rc < 0) {
        return err_because(reterr, rc, "cannot get a random number");
    }
    strbuf_clear(out);
    strbuf_printf(out, "%016" PRIx64, number);
    return file_replace_at(state_fd, IDENTITY_FILE, strbuf_bytes(out), &file_attrs_private, reterr);
}

int local_name_init(
    struct local_name *n, const struct registry_node *node, int state_fd, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf identity = {0};
    int rc = load_identity(state_fd, &identity, reterr);

    *n = (struct local_name){.key = xasprintf(CATALOG_ALIVE "%s", node->name),
        .value = xasprintf("%s %s", node->address, strbuf_cstr(&identity)),
        .trouble = xasprintf("another decree-consul has the name %s, so this one waits until that "
                             "one has ended; or give this host another --node",
            node->name)};
    return rc;
}

void local_name_deinit(struct local_name *n)
{
    free(n->key);
    free(n->value);
    free(n->trouble);
}

struct catalog_guard local_name_guard(const struct local_name *n)
{
    return (struct catalog_guard){n->key, n->value, n->trouble};
}
