/* Each tree must come back exactly from its YAML, and from its JSON unless JSON refuses it. The
 * input makes two trees: as a text, and as keys and values with the byte 1 between them. */
#include "fuzz.h"

#include "changes.h"
#include "log.h"
#include "shape.h"
#include "tree_text.h"
#include "tree_yaml.h"

static void check_text(const struct tree *t, const struct strbuf *text)
{
    _cleanup_tree_ struct tree back = {0};
    _cleanup_changes_ struct changes c = {0};

    decree_assert(tree_text_read(&back, strbuf_bytes(text), "text", NULL) == 0);
    c = changes_between((struct selection){"", true}, t, &back, true);
    decree_assert(c.n == 0);
}

static void check_round_trip(const struct tree *t)
{
    _cleanup_strbuf_ struct strbuf yaml = {0}, json = {0};

    tree_text_yaml(t, &yaml);
    check_text(t, &yaml);
    if (tree_text_json(t, &json, NULL) == 0) {
        check_text(t, &json);
    }
}

/* The shapes of a site's values survive the store. */
static void check_shapes(struct bytes text)
{
    enum { VALUES_MAX = 1000, BYTES_MAX = 1 << 20 };
    _cleanup_tree_ struct tree values = {0}, shapes = {0}, back = {0};
    _cleanup_strbuf_ struct strbuf packed = {0}, yaml = {0};

    (void)shapes_unpack(&back, text, (char *[]){"/a"}, 1);
    tree_deinit(&back);
    if (tree_text_read_shaped(&values, text, "input",
            &(struct tree_shaping){&shapes, VALUES_MAX, BYTES_MAX}, NULL) < 0) {
        return;
    }
    (void)tree_sort(&shapes);
    shapes_pack(&shapes, &packed);
    decree_assert(shapes_unpack(&back, strbuf_bytes(&packed), (char *[]){""}, 1) && back.n == shapes.n);
    tree_text_yaml_shaped(&values, &shapes, &yaml);
}

static struct bytes next_field(struct bytes *rest)
{
    const uint8_t *end = memchr(rest->data, 1, rest->len);
    struct bytes field =
        bytes_make(rest->data, end != NULL ? (size_t)(end - rest->data) : rest->len);
    size_t used = field.len + (end != NULL);

    *rest = bytes_make(rest->data + used, rest->len - used);
    return field;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_tree_ struct tree parsed = {0}, pairs = {0}, values = {0};
    struct bytes rest = bytes_make(data, size);

    log_set_level(LOG_LEVEL_ERROR);
    (void)tree_yaml_read(&values, rest, "input", TREE_YAML_CONFD, NULL);
    check_shapes(rest);
    if (tree_text_read(&parsed, rest, "input", NULL) == 0) {
        check_round_trip(&parsed);
    }
    while (rest.len != 0) {
        struct bytes key = next_field(&rest);

        tree_add(&pairs, (struct tree_entry){.key = key, .value = next_field(&rest)});
    }
    (void)tree_sort(&pairs);
    check_round_trip(&pairs);
    return 0;
}
