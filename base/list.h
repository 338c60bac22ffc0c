/* Intrusive doubly linked list: the caller embeds the link in its objects. Nothing is allocated. */
#ifndef DECREE_BASE_LIST_H
#define DECREE_BASE_LIST_H

#include <stdbool.h>

#include "macros.h"

struct list {
    struct list *prev, *next; /* an empty head points at itself, and so does an unlinked node */
};

/* struct list todo = LIST_EMPTY_AT(todo); */
#define LIST_EMPTY_AT(head) ((struct list){&(head), &(head)})

static inline void list_init(struct list *l)
{
    l->prev = l->next = l;
}

static inline bool list_empty(const struct list *head)
{
    return head->next == head;
}

static inline void list_add_tail(struct list *head, struct list *node)
{
    node->prev = head->prev;
    node->next = head;
    head->prev->next = node;
    head->prev = node;
}

static inline void list_add_head(struct list *head, struct list *node)
{
    list_add_tail(head->next, node);
}

/* Unlinks node. A second call does nothing. */
static inline void list_del(struct list *node)
{
    node->prev->next = node->next;
    node->next->prev = node->prev;
    list_init(node);
}

/* Moves all nodes of `from` to the end of `to`. */
static inline void list_splice_tail(struct list *to, struct list *from)
{
    if (!list_empty(from)) {
        from->next->prev = to->prev;
        to->prev->next = from->next;
        from->prev->next = to;
        to->prev = from->prev;
        list_init(from);
    }
}

/* Moves all nodes of `from` to the beginning of `to`. */
static inline void list_splice_head(struct list *to, struct list *from)
{
    list_splice_tail(to->next, from);
}

/* Moves the nodes that match behind all others. Both groups keep their order. */
static inline void list_send_to_back(
    struct list *head, bool (*matches)(struct list *node, const void *data), const void *data)
{
    struct list moved = LIST_EMPTY_AT(moved);

    for (struct list *it = head->next, *next; it != head; it = next) {
        next = it->next;
        if (matches(it, data)) {
            list_del(it);
            list_add_tail(&moved, it);
        }
    }
    list_splice_tail(head, &moved);
}

static inline size_t list_count(const struct list *head)
{
    size_t n = 0;

    for (const struct list *it = head->next; it != head; it = it->next) {
        n++;
    }
    return n;
}

#define list_entry(node, type, member) container_of(node, type, member)

#define list_for_each(it, head) for (struct list *it = (head)->next; it != (head); it = it->next)

/* The body may unlink or free `it`. */
#define list_for_each_safe(it, head)                                                               \
    for (struct list *it = (head)->next, *it##_next = it->next; it != (head);                      \
         it = it##_next, it##_next = it->next)

/* Declares `type *x` for each entry with the member `link`. The body must not remove it. */
#define list_for_each_entry(x, head, type)                                                         \
    for (struct type *x = list_entry((head)->next, struct type, link); &x->link != (head);         \
         x = list_entry(x->link.next, struct type, link))

#endif
