/* Signed statements and pins need a text form that people can read, with a single text for each
 * meaning. They consist of lines "NAME VALUE" in a fixed order, such as "cluster production".
 * These functions read and write such lines. Readers return copies in the arena. */
#ifndef DECREE_FLEET_NAMED_LINES_H
#define DECREE_FLEET_NAMED_LINES_H

#include "buf.h"
#include "fleet_json.h"

/* A map of words to texts, in the order of its lines. */
struct pairs {
    struct texts keys, values;
};

void pairs_add(struct arena *a, struct pairs *p, const char *key, const char *value);
/* Returns the value of the key, or NULL if it is absent. */
const char *pairs_get(struct pairs p, const char *key);
/* Returns whether both have the same keys, in any order. */
bool pairs_have_same_keys(struct pairs a, struct pairs b);

/* Removes the first line if it has this name and no control character. Returns its value, or "". */
const char *lines_take(struct arena *a, struct bytes *rest, const char *name);
struct texts lines_take_all(struct arena *a, struct bytes *rest, const char *name);
struct pairs lines_take_pairs(struct arena *a, struct bytes *rest, const char *name);
/* Takes a line as lines_take does, and returns its number. Returns 0 unless the number is
 * positive and so small that adding to it cannot overflow. */
int64_t lines_take_serial(struct arena *a, struct bytes *rest, const char *name);
/* Appends the line "NAME VALUE", or nothing if the value is empty. */
void lines_append(struct strbuf *out, const char *name, const char *value);
void lines_append_all(struct strbuf *out, const char *name, struct texts values);
void lines_append_pairs(struct strbuf *out, const char *name, struct pairs pairs);

#endif
