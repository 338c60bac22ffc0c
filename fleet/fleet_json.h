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
/* Appends a copy of the text. The list must have begun as {0}, and grown only by this function. */
void texts_add(struct arena *a, struct texts *texts, const char *text);
/* A new list with the texts that `gone` lacks. */
struct texts texts_without(struct arena *a, struct texts all, struct texts gone);
/* A copy in the arena. */
const char *text_keep(struct arena *a, const char *text);

/* NULL unless the text is a JSON object or array. The caller's. */
json_t *json_of_text(struct bytes text);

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
/* These leave out a field that is empty, 0 or false. */
void field_set_texts(json_t *object, const char *name, struct texts texts);
void field_set_count(json_t *object, const char *name, int64_t count);
void field_set_text(json_t *object, const char *name, const char *text);
void field_set_flag(json_t *object, const char *name, bool flag);
/* The compact text, the caller's. */
char *json_take_text(json_t *json_consume);

/* "web1, web2", or "web1, web2 and 48 more"; the caller's. names: an array, or NULL. */
char *names_brief(const json_t *names);
char *texts_brief(struct texts names);

#endif
