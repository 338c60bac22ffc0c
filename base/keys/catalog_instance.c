/* Questions about a single instance of a view, and its copy. */
#include "catalog.h"

#include <strings.h>

bool catalog_instance_has_tag(const struct catalog_instance *x, const char *tag)
{
    for (size_t i = 0; i < x->n_tags; i++) {
        if (strcasecmp(x->tags[i], tag) == 0) {
            return true;
        }
    }
    return false;
}

const char *catalog_instance_address(const struct catalog_instance *x)
{
    return x->address[0] != '\0' ? x->address : x->host->address;
}

char *catalog_instance_address_port(const struct catalog_instance *x)
{
    const char *address = catalog_instance_address(x);
    bool needs_brackets = strchr(address, ':') != NULL && address[0] != '[';

    return xasprintf(needs_brackets ? "[%s]:%u" : "%s:%u", address, x->port);
}

bool catalog_instance_is_in_maintenance(const struct catalog_instance *x)
{
    for (size_t i = 0; i < x->n_checks + x->host->n_checks; i++) {
        struct bytes id =
            bytes_str(i < x->n_checks ? x->checks[i].id : x->host->checks[i - x->n_checks].id);

        if (bytes_starts_with(id, BYTES_LITERAL("_service_maintenance:")) ||
            bytes_starts_with(id, BYTES_LITERAL("_node_maintenance"))) {
            return true;
        }
    }
    return false;
}

/* ---- the copy ---- */

static void own_text(struct arena *a, const char **text)
{
    *text = (*text)[0] != '\0' ? (const char *)arena_copy(a, bytes_str(*text)).data : "";
}

static void *copy_list(struct arena *a, const void *list, size_t n, size_t size)
{
    return n > 0 ? memcpy(arena_alloc(a, n * size), list, n * size) : NULL;
}

static const struct catalog_pair *copy_meta(
    struct arena *a, const struct catalog_pair *from, size_t n)
{
    struct catalog_pair *meta = copy_list(a, from, n, sizeof(*from));

    for (size_t i = 0; i < n; i++) {
        own_text(a, &meta[i].key);
        own_text(a, &meta[i].value);
    }
    return meta;
}

static const struct catalog_check *copy_checks(
    struct arena *a, const struct catalog_check *from, size_t n)
{
    struct catalog_check *checks = copy_list(a, from, n, sizeof(*from));

    for (size_t i = 0; i < n; i++) {
        own_text(a, &checks[i].id);
        own_text(a, &checks[i].name);
        own_text(a, &checks[i].type);
        own_text(a, &checks[i].notes);
        own_text(a, &checks[i].output);
    }
    return checks;
}

static const struct catalog_node *copy_node(struct arena *a, const struct catalog_node *from)
{
    struct catalog_node *node = copy_list(a, from, 1, sizeof(*from));

    own_text(a, &node->name);
    own_text(a, &node->address);
    own_text(a, &node->id);
    node->meta = copy_meta(a, from->meta, from->n_meta);
    node->checks = copy_checks(a, from->checks, from->n_checks);
    return node;
}

struct catalog_instance catalog_instance_copy(const struct catalog_instance *x, struct arena *arena)
{
    struct catalog_instance copy = *x;
    const char **tags = copy_list(arena, x->tags, x->n_tags, sizeof(*tags));
    struct catalog_address *addresses =
        copy_list(arena, x->addresses, x->n_addresses, sizeof(*addresses));

    own_text(arena, &copy.service);
    own_text(arena, &copy.node);
    own_text(arena, &copy.id);
    own_text(arena, &copy.address);
    for (size_t i = 0; i < x->n_tags; i++) {
        own_text(arena, &tags[i]);
    }
    for (size_t i = 0; i < x->n_addresses; i++) {
        own_text(arena, &addresses[i].tag);
        own_text(arena, &addresses[i].address);
    }
    copy.tags = tags;
    copy.addresses = addresses;
    copy.meta = copy_meta(arena, x->meta, x->n_meta);
    copy.checks = copy_checks(arena, x->checks, x->n_checks);
    copy.host = copy_node(arena, x->host);
    return copy;
}
