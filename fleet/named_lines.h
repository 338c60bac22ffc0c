/* Lines of the form "NAME VALUE" in a fixed order: the text of statements and pins. The texts of a
 * reader lie in its arena. */
#ifndef DECREE_FLEET_NAMED_LINES_H
#define DECREE_FLEET_NAMED_LINES_H

#include "buf.h"
#include "fleet_json.h"

/* A map of words to texts, in the order of its lines. */
struct pairs {
    struct texts keys, values;
};

void pairs_add(struct arena *a, struct pairs *p, const char *key, const char *value);
/* NULL if the key is absent. */
const char *pairs_get(struct pairs p, const char *key);
bool pairs_have_same_keys(struct pairs a, struct pairs b);

/* Removes the first line if it has this name and no control character. Returns its value, or "". */
const char *lines_take(struct arena *a, struct bytes *rest, const char *name);
struct texts lines_take_all(struct arena *a, struct bytes *rest, const char *name);
struct pairs lines_take_pairs(struct arena *a, struct bytes *rest, const char *name);
/* 0 unless the line has a number to which a caller may add. */
int64_t lines_take_serial(struct arena *a, struct bytes *rest, const char *name);
/* Leaves out an empty value. */
void lines_append(struct strbuf *out, const char *name, const char *value);
void lines_append_all(struct strbuf *out, const char *name, struct texts values);
void lines_append_pairs(struct strbuf *out, const char *name, struct pairs pairs);

#endif
