/* A change may harm what it does not name: another service of the host, or the way to the store. So
 * a canary tests these before it touches a file, and again and again afterwards. */
#ifndef DECREE_AGENT_BYSTANDERS_H
#define DECREE_AGENT_BYSTANDERS_H

#include "service_set.h"

enum { BYSTANDERS_MAX = 64 }; /* their commands run all at once */

struct bystanders {
    /* Given. `find` returns the runner that has the service now, or NULL. */
    const struct service_set *set;
    const struct runner *(*find)(struct bystanders *b, const char *name);
    void (*on_news)(struct bystanders *b);

    /* Found. */
    struct finding failure; /* a test has passed before, and has now failed for its whole timeout */
    const char *service;    /* of the failure; "" for the way to the store */

    /* Private. */
    struct bystander *all[BYSTANDERS_MAX + 1];
    size_t n;
};

/* name "": a new connection to the store. Unless is_sound, its first test is the control. */
void bystanders_add(struct bystanders *b, const char *name, bool is_sound);
/* Each is to be tested once more. */
void bystanders_doubt(struct bystanders *b);
/* Starts the due tests. Returns whether none is in doubt. */
bool bystanders_step(struct bystanders *b, uint64_t now_ms);
/* A test that has passed before fails now, and is being repeated. */
bool bystanders_are_failing(const struct bystanders *b);
/* Ends the tests, and forgets all. Returns false while a command has not ended; call it again. */
bool bystanders_clear(struct bystanders *b);

#endif
