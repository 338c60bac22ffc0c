/* The fields of records. A host may write anything, so a field of another type reads as absent. */
#ifndef DECREE_FLEET_FLEET_JSON_H
#define DECREE_FLEET_FLEET_JSON_H

#include <jansson.h>

#include "arena.h"

/* A borrowed list. */
struct texts {
    char *const *items;
    size_t n;
};

bool texts_have(struct texts texts, const char *text);

/* The texts lie in the arena. An absent text is "". */
const char *field_text(struct arena *a, const json_t *object, const char *name);
struct texts field_texts(struct arena *a, const json_t *object, const char *name);
/* From base64. */
struct bytes field_bytes(struct arena *a, const json_t *object, const char *name);
/* Never negative, and a caller may add 1. */
int64_t field_count(const json_t *object, const char *name);
bool field_flag(const json_t *object, const char *name);

/* Accepts any bytes, and NULL for "": a command may print anything, but JSON takes only UTF-8. */
json_t *text_json(const char *text);
json_t *texts_json(struct texts texts);
json_t *bytes_json(struct bytes bytes);
/* Both leave out an empty or false field. */
void field_set_text(json_t *object, const char *name, const char *text);
void field_set_flag(json_t *object, const char *name, bool flag);
/* The compact text, the caller's. */
char *json_take_text(json_t *json_consume);

#endif
