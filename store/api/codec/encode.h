/* From the store's replies to protobuf messages. The JSON gateway turns the same messages into text
 * (json_proto.h), so each reply has a single encoder. */
#ifndef DECREE_STORE_API_ENCODE_H
#define DECREE_STORE_API_ENCODE_H

#include "proto_write.h"
#include "store.h"

/* Writes the response message for a call of this kind in front of w's content. If lists of the
 * reply came in parts, w must have gaps for them (pbw_set_gaps). */
void encode_reply(struct pbw *w, enum store_kind kind, const struct store_reply *reply);
/* Estimated size of that message, never more than a quarter too small. */
size_t encode_reply_estimate(enum store_kind kind, const struct store_reply *reply);

/* Writes the first field of a response. */
void encode_header(struct pbw *w, const struct store_header *h);

/* Field numbers of the lists which may come in parts. */
enum {
    ENCODE_KVS = 2,        /* of RangeResponse */
    ENCODE_PREV_KVS = 3,   /* of DeleteRangeResponse */
    ENCODE_LEASE_KEYS = 5, /* of LeaseTimeToLiveResponse */
    ENCODE_LEASES = 2,     /* of LeaseLeasesResponse */
    ENCODE_AUTH_ITEMS = 2, /* of the responses with users, roles or permissions */
    ENCODE_EVENTS = 11,    /* of WatchResponse */
};
/* Number of lists in the reply with in_parts set. */
size_t encode_gaps(enum store_kind kind, const struct store_reply *reply);
/* Writes elements of such a list. */
void encode_kvs(struct pbw *w, unsigned field, const struct kv *list, size_t n);
size_t encode_kvs_estimate(const struct kv *list, size_t n);
/* Writes the elements in a part of the reply to a call of this kind. */
void encode_part(
    struct pbw *w, enum store_kind kind, unsigned field, const struct store_part *part);
/* Estimates `about` elements from the mean size of the elements in the part. */
size_t encode_part_estimate(const struct store_part *part, size_t about);

void encode_event_fields(struct pbw *w, const struct watch_event *e, bool prev_kv);
/* An event as an element of WatchResponse.events: tag, length and message. Responses are made by
 * putting such elements in a row. Returns a new reference. */
struct buf *encode_event(const struct watch_event *e, bool prev_kv);

struct snapshot_response {
    struct store_header header;
    uint64_t remaining_bytes;
    struct bytes blob;
};
void encode_snapshot_response(struct pbw *w, const struct snapshot_response *r);

struct watch_response {
    struct store_header header;
    int64_t watch_id;
    bool created, canceled, fragment;
    int64_t compact_revision;
    const char *cancel_reason; /* NULL: none */
};
/* Writes everything except the events, which follow on the wire. */
void encode_watch_response(struct pbw *w, const struct watch_response *r);

/* The field `perm` of a role. */
void encode_permissions(struct pbw *w, const struct auth_permission *list, size_t n);

#endif
