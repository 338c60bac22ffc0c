/* Shared by the files of the verdict: the record (history.c) and, during a verdict, indexes of the
 * truth and of all times for lookups in O(log n). history.h lists the files. */
#ifndef DECREE_TESTS_SIM_HISTORY_INTERNAL_H
#define DECREE_TESTS_SIM_HISTORY_INTERNAL_H

#include "arena.h"
#include "history.h"
#include "hmap.h"

#define HISTORY_NONE SIZE_MAX

/* ---- the record ---- */

struct history_change_rec {
    int64_t revision;
    int64_t lease;
    size_t key; /* the key's number */
    struct bytes value;
    bool is_delete, is_foreign;
};

struct history_call_rec {
    struct history_call c;
    struct history_reply r;
    uint64_t begin, end; /* end: UINT64_MAX until it ends */
    size_t key;
    bool ended;
};

enum history_message_kind {
    HISTORY_MESSAGE_CREATED,
    HISTORY_MESSAGE_EVENTS,
    HISTORY_MESSAGE_PROGRESS,
    HISTORY_MESSAGE_COMPACTED,
    HISTORY_MESSAGE_SETTLED,
};

struct history_message_rec {
    enum history_message_kind kind;
    size_t watch;
    uint64_t time; /* created, events */
    int64_t revision;
    size_t first, n;     /* events: in h->events */
    size_t next_message; /* of the same watch, HISTORY_NONE at the end */
};

struct history_watch_rec {
    struct bytes key, range_end;
    int64_t start_revision;
    uint64_t begin;
    size_t first_message, last_message;
};

struct history_key {
    struct hmap_node node;
    struct bytes bytes;
    size_t number;
};

/* A growing array of T. */
#define HISTORY_ARRAY(T)                                                                           \
    struct {                                                                                       \
        T *v; /* owned */                                                                          \
        size_t n, cap;                                                                             \
    }

struct history {
    struct arena arena; /* all bytes and keys */
    struct hmap keys;   /* struct history_key */
    HISTORY_ARRAY(struct history_key *) key_list;
    HISTORY_ARRAY(struct history_change_rec) truth;
    HISTORY_ARRAY(struct history_change_rec) events; /* of all batches, one after the other */
    HISTORY_ARRAY(struct history_call_rec) calls;
    HISTORY_ARRAY(struct history_watch_rec) watches;
    HISTORY_ARRAY(struct history_message_rec) messages;
};

/* ---- when which revision was seen ---- */

/* A client saw a revision: in the reply of a call, or in a message of a watch. */
struct history_sight {
    uint64_t time;
    int64_t revision;
    size_t call, watch; /* numbers; one of them is HISTORY_NONE */
};

/* All sights, sorted by time and sorted by revision. Answers two questions: which is the newest
 * revision seen before a time, and when was a revision first seen? */
struct history_clock {
    struct history_sight *by_time;     /* owned, n */
    size_t *highest;                   /* owned, n: [i] = newest revision in by_time[0..i] */
    struct history_sight *by_revision; /* owned, n */
    size_t *earliest;                  /* owned, n: [i] = earliest time in by_revision[i..n) */
    size_t n;
};

/* Takes over sights, an array of n elements from malloc. */
void history_clock_init(struct history_clock *c, struct history_sight *sights_consume, size_t n);
void history_clock_deinit(struct history_clock *c);
/* The sight of the newest revision before time; NULL = no sight before time. */
const struct history_sight *history_clock_before(const struct history_clock *c, uint64_t time);
/* The first sight of revision or a newer revision; NULL = never seen. */
const struct history_sight *history_clock_first(const struct history_clock *c, int64_t revision);

/* ---- one verdict ---- */

struct history_check {
    const struct history *h;
    const struct history_rules *rules;
    struct err *err;
    struct arena words;
    /* the truth */
    int64_t last;        /* its newest revision; 1 when it is empty */
    size_t *first;       /* owned: first change of revision r at [r - 2], one more at the end */
    size_t *key_first;   /* owned: [key] = its first place in key_changes; one more at the end */
    size_t *key_changes; /* owned: changes by key, ascending */
    size_t *key_order;   /* owned: numbers of the keys in order of their bytes */
    struct history_clock clock;
    /* [call] = the revision written by it; 0 = none, or not known yet. */
    int64_t *wrote; /* owned */
    /* [r - 2] = the call behind revision r; HISTORY_NONE = none, or not known yet. */
    size_t *writer; /* owned */
};

/* Makes the indexes of the truth. A gap in the truth is a violation. */
int history_truth_index(struct history_check *x);
/* The changes of revision r, which is in [2, last]. */
static inline size_t history_group(const struct history_check *x, int64_t r, size_t *ret_n)
{
    size_t first = x->first[r - 2];

    *ret_n = x->first[r - 1] - first;
    return first;
}
/* The newest change of the key up to revision r, a put or a delete; NULL = no change. */
const struct history_change_rec *history_last_change(
    const struct history_check *x, size_t key, int64_t r);
/* The key's mod_revision at r; 0 = the key does not exist. */
int64_t history_mod_revision(const struct history_check *x, size_t key, int64_t r);

/* Walks through the changes of a key range from a revision on, in the order of the truth. */
struct history_cursor {
    const struct history_check *x;
    struct history_cursor_key {
        size_t at, end; /* in key_changes */
    } * heap;           /* owned; the least change on top */
    size_t n;
};

void history_cursor_init(struct history_cursor *c, const struct history_check *x, struct bytes key,
    struct bytes range_end, int64_t start_revision);
void history_cursor_deinit(struct history_cursor *c);
#define _cleanup_history_cursor_ _cleanup_(history_cursor_deinit)
/* The next change; NULL at the end. */
const struct history_change_rec *history_cursor_peek(const struct history_cursor *c);
void history_cursor_next(struct history_cursor *c);

/* The parts of the verdict. They return 0, DECREE_ECORRUPT for a violation, or -EINVAL for a value
 * written twice. history_check_calls must run first: it fills `wrote` and `writer`. */
int history_check_calls(struct history_check *x);
int history_check_leases(struct history_check *x);
int history_check_watches(struct history_check *x);

static inline bool history_is_write(const struct history_call_rec *c)
{
    return c->r.outcome == HISTORY_OK &&
        (c->c.kind == HISTORY_PUT || (c->c.kind == HISTORY_DELETE && c->r.found) ||
            (c->c.kind == HISTORY_CAS && c->r.succeeded));
}

/* Could the call have written revision r? Not if r was seen before the call began. */
bool history_may_write(const struct history_check *x, size_t call, int64_t r);

/* ---- text of violations ---- */

/* Describe a violation by a call, a watch or a revision: "call 7 (get "a", 10..20): …". They return
 * DECREE_ECORRUPT. */
_printf_(3, 4) int history_blame_call(struct history_check *x, size_t call, const char *fmt, ...);
_printf_(3, 4) int history_blame_watch(struct history_check *x, size_t watch, const char *fmt, ...);
_printf_(3, 4) int history_blame_revision(
    struct history_check *x, int64_t revision, const char *fmt, ...);

/* Texts for these functions. They live until the verdict is over. */
const char *history_show_bytes(struct history_check *x, struct bytes b);
const char *history_show_call(struct history_check *x, size_t call);
const char *history_show_change(struct history_check *x, const struct history_change_rec *c);
const char *history_show_sight(struct history_check *x, const struct history_sight *s);

#endif
