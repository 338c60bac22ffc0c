/* The keys of a service with its layers merged: the first layer with a key hides the rest. */
#ifndef DECREE_AGENT_SETTINGS_H
#define DECREE_AGENT_SETTINGS_H

#include "mirror.h"
#include "service.h"

struct settings {
    const struct service *s;
    const struct mirror *m;
    struct service_scopes scopes; /* borrowed: the visible settings */
    bool is_exact;                /* keys as the store has them, not cleaned */
};

/* Fills out with the key of a setting in a layer, and returns it. The layer s->layers.n has the
 * keys for all hosts. */
struct bytes settings_key(
    const struct service *s, size_t layer, struct bytes setting, struct strbuf *out);
/* NULL if there is none. */
const struct mirror_entry *settings_get(const struct settings *all, struct bytes setting);
/* Calls visit for each setting from `from` on, ascending, until it returns false. */
void settings_walk(const struct settings *all, struct bytes from,
    bool (*visit)(void *arg, struct bytes setting, const struct mirror_entry *e), void *arg);

#endif
