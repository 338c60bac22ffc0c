/* Helpers to read and write the fields of JSON records. A host may write anything, so no reader
 * fails: a field of the wrong type reads as absent. For example, field_count returns 0 for
 * {"plan": "x"}. */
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
/* Returns whether the lists have a text in common. */
bool texts_meet(struct texts a, struct texts b);
/* Appends a copy of the text. The list must have begun as {0}, and grown only by this function. */
void texts_add(struct arena *a, struct texts *texts, const char *text);
/* Returns a new list in the arena, with the texts of `all` that are not in `gone`. */
struct texts texts_without(struct arena *a, struct texts all, struct texts gone);
/* Returns a copy of the text in the arena. */
const char *text_keep(struct arena *a, const char *text);

/* Returns the parsed JSON, which the caller owns, or NULL unless the text is an object or an
 * array. */
json_t *json_of_text(struct bytes text);

/* These return copies in the arena. An absent field gives "" or an empty list. */
const char *field_text(struct arena *a, const json_t *object, const char *name);
struct texts field_texts(struct arena *a, const json_t *object, const char *name);
/* Returns the bytes of a field in base64, or no bytes if it is invalid. */
struct bytes field_bytes(struct arena *a, const json_t *object, const char *name);
/* Returns the number, or 0 if it is absent, negative or INT64_MAX. So a caller may safely add 1. */
int64_t field_count(const json_t *object, const char *name);
bool field_flag(const json_t *object, const char *name);

/* Returns a new JSON string; NULL gives "". A command may print anything, but JSON takes only
 * UTF-8, so in an invalid text each byte outside ASCII becomes "?". */
json_t *text_json(const char *text);
json_t *texts_json(struct texts texts);
json_t *bytes_json(struct bytes bytes);
/* These leave out a field that is empty, 0 or false. */
void field_set_texts(json_t *object, const char *name, struct texts texts);
void field_set_count(json_t *object, const char *name, int64_t count);
void field_set_text(json_t *object, const char *name, const char *text);
void field_set_flag(json_t *object, const char *name, bool flag);
/* Releases the JSON, and returns it as compact text, which the caller frees. */
char *json_take_text(json_t *json_consume);

/* These return "web1, web2" or "web1, web2 and 48 more", which the caller frees. `names` of
 * names_brief is an array, or NULL. */
char *names_brief(const json_t *names);
char *texts_brief(struct texts names);

#endif
