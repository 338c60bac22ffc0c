/* The agent's copy of the marks of secret keys (secret_keys.h). */
#ifndef DECREE_AGENT_MARKS_H
#define DECREE_AGENT_MARKS_H

#include "list.h"
#include "v3.h"

struct marks;

/* Begin with {0}. */
struct marks_waiter {
    struct list link;
    void (*done)(struct marks_waiter *w); /* NULL: it does not wait */
    bool has_failed;                      /* the store did not answer */
};

/* Begins with the marks of the last run, from state_dir. Both arguments are borrowed. */
struct marks *marks_new(struct v3_client *client, const char *state_dir);
/* Nobody may wait. NULL is accepted; returns NULL. */
struct marks *marks_free(struct marks *m);
/* The last known marks, valid until the loop runs. None for NULL. */
struct bytes marks_known(const struct marks *m);
/* Takes the marks that an apply has read. m may be NULL. */
void marks_set(struct marks *m, const char *text);
/* Calls done, later, when the marks are at least as new as this call. */
void marks_refresh(struct marks *m, struct marks_waiter *w, void (*done)(struct marks_waiter *w));
/* Also accepts a waiter that does not wait. */
void marks_cancel(struct marks_waiter *w);

#endif
