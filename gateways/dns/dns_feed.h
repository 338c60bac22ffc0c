/* The keys below a prefix, for a source of records: a mirror that follows the store, and a copy in
 * the state directory for a start without the store. */
#ifndef DECREE_DNS_FEED_H
#define DECREE_DNS_FEED_H

#include "dns_server.h"
#include "mirror.h"

/* Embedded by the source, which sets the first four members. */
struct dns_feed {
    struct dns_server *server; /* forgets its replies after each change */
    /* A key may have changed; entry is NULL if it is gone. May be NULL. */
    void (*on_key)(void *data, struct bytes key, const struct mirror_entry *entry, int64_t lease);
    void (*on_settled)(void *data); /* after the keys of a change; may be NULL */
    void *data;

    struct mirror *mirror; /* owned */
    bool was_read;         /* from the store; the saved copy knows no leases */
    char *trouble;         /* owned; NULL while it follows the store */
    struct sync *sync;     /* owned */
    struct saver *saver;   /* owned */
    json_t *changed;       /* owned; keys for on_key, with their leases */
};

/* Keeps the pointer `file`. */
void dns_feed_start(struct dns_feed *f, struct gateway *g, const char *prefix, const char *file);
/* A zeroed feed is accepted. */
void dns_feed_stop(struct dns_feed *f);

/* 0 until it has keys from the store or from the copy. */
static inline int64_t dns_feed_revision(const struct dns_feed *f)
{
    return mirror_revision(f->mirror, 0);
}

#endif
