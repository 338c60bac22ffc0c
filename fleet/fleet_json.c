/* Readers copy each text into an arena, so a record needs no JSON once it is read. */
#include "fleet_json.h"

#include "base64.h"
#include "name_map.h"

static char *copy_text(struct arena *a, const json_t *string)
{
    size_t size = json_string_length(string) + 1;

    return memcpy(arena_alloc(a, size), json_string_value(string), size);
}

const char *field_text(struct arena *a, const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return json_string_length(value) > 0 ? copy_text(a, value) : "";
}

struct texts field_texts(struct arena *a, const json_t *object, const char *name)
{
    const json_t *array = json_object_get(object, name);
    size_t size = json_array_size(array), n = 0;
    char **items = size > 0 ? arena_calloc(a, size, sizeof(*items)) : NULL;

    for (size_t i = 0; i < size; i++) {
        if (json_string_length(json_array_get(array, i)) > 0) {
            items[n++] = copy_text(a, json_array_get(array, i));
        }
    }
    return (struct texts){items, n};
}

int64_t field_count(const json_t *object, const char *name)
{
    json_int_t n = json_integer_value(json_object_get(object, name));

    return n > 0 && n < INT64_MAX ? n : 0;
}

bool field_flag(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

json_t *text_json(const char *text)
{
    json_t *json = json_string(text != NULL ? text : "");

    if (json == NULL) {
        _cleanup_free_ char *ascii = xstrdup(text);

        for (char *c = ascii; *c != '\0'; c++) {
            if ((*c & 0x80) != 0) {
                *c = '?';
            }
        }
        json = json_string(ascii);
    }
    return json;
}

json_t *texts_json(struct texts texts)
{
    json_t *array = json_array();

    for (size_t i = 0; i < texts.n; i++) {
        (void)json_array_append_new(array, text_json(texts.items[i]));
    }
    return array;
}

void field_set_text(json_t *object, const char *name, const char *text)
{
    if (text != NULL && text[0] != '\0') {
        (void)json_object_set_new(object, name, text_json(text));
    }
}

void field_set_texts(json_t *object, const char *name, struct texts texts)
{
    if (texts.n > 0) {
        (void)json_object_set_new(object, name, texts_json(texts));
    }
}

void field_set_count(json_t *object, const char *name, int64_t count)
{
    if (count != 0) {
        (void)json_object_set_new(object, name, json_integer(count));
    }
}

void field_set_flag(json_t *object, const char *name, bool flag)
{
    if (flag) {
        (void)json_object_set_new(object, name, json_true());
    }
}

char *json_take_text(json_t *json_consume)
{
    char *text = json_dumps(json_consume, JSON_COMPACT);

    if (text == NULL) {
        decree_fatal("a record cannot be written as JSON");
    }
    json_decref(json_consume);
    return text;
}

bool texts_have(struct texts texts, const char *text)
{
    return names_find((const char *const *)texts.items, texts.n, text) >= 0;
}

bool texts_meet(struct texts a, struct texts b)
{
    for (size_t i = 0; i < a.n; i++) {
        if (texts_have(b, a.items[i])) {
            return true;
        }
    }
    return false;
}

struct texts texts_without(struct arena *a, struct texts all, struct texts gone)
{
    struct texts rest = {0};

    for (size_t i = 0; i < all.n; i++) {
        if (!texts_have(gone, all.items[i])) {
            texts_add(a, &rest, all.items[i]);
        }
    }
    return rest;
}

const char *text_keep(struct arena *a, const char *text)
{
    return (const char *)arena_copy(a, bytes_str(text)).data;
}

/* The list stores no capacity. It gets a larger array whenever its length is 0 or a power of
 * two. */
void texts_add(struct arena *a, struct texts *texts, const char *text)
{
    char **items = (char **)texts->items;

    if ((texts->n & (texts->n - 1)) == 0) {
        items = arena_calloc(a, 2 * texts->n + 1, sizeof(*items));
        for (size_t i = 0; i < texts->n; i++) {
            items[i] = texts->items[i];
        }
    }
    items[texts->n] = (char *)text_keep(a, text);
    *texts = (struct texts){items, texts->n + 1};
}

json_t *json_of_text(struct bytes text)
{
    return json_loadb((const char *)text.data, text.len, 0, NULL);
}

struct bytes field_bytes(struct arena *a, const json_t *object, const char *name)
{
    _cleanup_strbuf_ struct strbuf bytes = {0};

    return base64_decode(&bytes, bytes_str(field_text(a, object, name))) >= 0
        ? arena_copy(a, strbuf_bytes(&bytes))
        : (struct bytes){0};
}

json_t *bytes_json(struct bytes bytes)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    base64_encode(&text, bytes);
    return json_string_nocheck(strbuf_cstr(&text));
}

char *names_brief(const json_t *names)
{
    const size_t n = json_array_size(names);
    const char *first[NAMES_SHOWN_MAX] = {0};

    for (size_t i = 0; i < n && i < NAMES_SHOWN_MAX; i++) {
        first[i] = json_string_value(json_array_get(names, i));
    }
    return names_shorten(first, n);
}

char *texts_brief(struct texts names)
{
    json_t *list = texts_json(names);
    char *text = names_brief(list);

    json_decref(list);
    return text;
}
