/* A copy has the struct, the list of groups and all texts in one block. */
#include "host_facts.h"

#include "alloc.h"

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static size_t texts_size(const struct host_facts *h)
{
    size_t size = strlen(or_empty(h->name)) + strlen(or_empty(h->address)) +
        strlen(or_empty(h->labels)) + strlen(or_empty(h->datacenter)) + 4;

    for (size_t i = 0; i < h->n_groups; i++) {
        size += strlen(h->groups[i]) + 1;
    }
    return size;
}

static const char *append(char **at, const char *text)
{
    char *start = *at;

    *at = stpcpy(start, or_empty(text)) + 1;
    return start;
}

struct host_facts *host_facts_copy(const struct host_facts *h)
{
    struct host_facts *copy = xmalloc(sizeof(*h) + h->n_groups * sizeof(char *) + texts_size(h));
    const char **groups = (const char **)(copy + 1);
    char *at = (char *)(groups + h->n_groups);

    copy->name = append(&at, h->name);
    copy->address = append(&at, h->address);
    copy->labels = append(&at, h->labels);
    copy->datacenter = append(&at, h->datacenter);
    for (size_t i = 0; i < h->n_groups; i++) {
        groups[i] = append(&at, h->groups[i]);
    }
    copy->stamp_key = or_empty(h->stamp_key);
    copy->state_dir = h->state_dir;
    copy->groups = groups;
    copy->n_groups = h->n_groups;
    return copy;
}

uint64_t host_facts_hash(const struct host_facts *h)
{
    return bytes_hash(bytes_make(h->name, texts_size(h)));
}
