/* Lines of "KEY VALUE" below CATALOG_KEYS go into a view. Each instance that passes is safe for a
 * configuration file, and survives another encoding. */
#include "fuzz.h"

#include "catalog.h"

static void check(const struct catalog_instance *x)
{
    const char *words[] = {x->service, x->node, x->id, catalog_instance_address(x)};
    _cleanup_strbuf_ struct strbuf first = {0}, second = {0};
    _cleanup_free_ char *key = catalog_instance_key(x);
    _cleanup_arena_ struct arena arena = {0};
    struct catalog_instance again;

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        decree_assert(words[i][0] != '\0' && strpbrk(words[i], " \t\r\n;#{}\"'\\$") == NULL);
    }
    for (size_t i = 0; i < x->n_tags; i++) {
        decree_assert(strpbrk(x->tags[i], "\r\n") == NULL);
    }
    decree_assert(bytes_is(catalog_key_node(bytes_str(key)), x->host->name));
    decree_assert(catalog_instance_encode(x, &first, NULL) == 0);
    decree_assert(
        catalog_instance_decode(bytes_str(key), strbuf_bytes(&first), &arena, &again, NULL) == 0);
    decree_assert(catalog_instance_encode(&again, &second, NULL) == 0);
    decree_assert(bytes_eq(strbuf_bytes(&first), strbuf_bytes(&second)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_make(data, MIN(size, (size_t)CATALOG_RECORD_BYTES_MAX / 4));
    _cleanup_(catalog_view_deinit) struct catalog_view view = {0};

    while (input.len != 0) {
        struct bytes line = bytes_cut(&input, '\n');
        _cleanup_strbuf_ struct strbuf key = {0};
        _cleanup_err_ struct err e = {0};
        int r;

        strbuf_append_str(&key, CATALOG_KEYS);
        strbuf_append_bytes(&key, bytes_cut(&line, ' '));
        r = catalog_view_add(&view, strbuf_bytes(&key), line, (struct catalog_revisions){1, 1}, &e);
        decree_assert((r < 0) == (e.text != NULL));
    }
    catalog_view_finish(&view);
    for (size_t i = 0; i < view.n_instances; i++) {
        check(&view.instances[i]);
    }
    return 0;
}
