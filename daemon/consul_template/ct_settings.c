/* Flags, variables and files all give texts. Each text is checked here, by the kind of its row, and
 * keeps its origin for later messages. */
#include "ct_settings.h"

#include <errno.h>
#include <fnmatch.h>
#include <strings.h>

#include "duration.h"
#include "ini_file.h"
#include "log.h"
#include "options.h"
#include "program.h"
#include "suggest.h"

const struct ct_name ct_names[CT_END] = {
#define X(id, kind, ...) {CT_KIND_##kind, __VA_ARGS__},
    CT_NAMES(X)
#undef X
};

bool ct_is_spelling(const char *spellings, const char *name)
{
    _cleanup_str_list_ struct str_list all = str_list_split(spellings);

    for (size_t i = 0; i < all.n; i++) {
        if (fnmatch(all.items[i], name, FNM_CASEFOLD) == 0) {
            return true;
        }
    }
    return false;
}

char *ct_suggest(const char *name, int begin, int end, bool is_flag)
{
    _cleanup_arena_ struct arena candidates = {0};
    struct suggestion near = {0};

    for (int id = begin; id < end; id++) {
        const char *first = is_flag ? ct_names[id].flags : ct_names[id].in_files;

        for (size_t len = strcspn(first, " "); len > 0; len--) {
            if (strchr(". ", first[len]) != NULL) { /* the name, and the blocks around it */
                suggestion_offer(&near, name,
                    (const char *)arena_copy(&candidates, bytes_make(first, len)).data);
            }
        }
    }
    return near.best != NULL ? xasprintf(", did you mean %s%s?", is_flag ? "-" : "", near.best)
                             : xstrdup("");
}

/* ---- kinds ---- */

static int parse_level(const char *text)
{
    return ct_is_spelling("trace debug", text) ? LOG_LEVEL_DEBUG
        : ct_is_spelling("info", text)         ? LOG_LEVEL_INFO
        : ct_is_spelling("warn warning", text) ? LOG_LEVEL_WARN
        : ct_is_spelling("err error", text)    ? LOG_LEVEL_ERROR
                                               : -EINVAL;
}

static int parse_mode(const char *text)
{
    unsigned long mode = strtoul(text, NULL, 8);

    return text[strspn(text, "01234567")] == '\0' && mode <= 0777 ? (int)mode : -EINVAL;
}

static int take_number(struct ct_value *v, int number, const char *expected, struct err *reterr)
{
    v->number = (uint64_t)number;
    return number >= 0 ? 0 : err_set(reterr, -EINVAL, "\"%s\" is not %s", v->text, expected);
}

static int parse(enum ct_kind kind, struct ct_value *v, struct err *reterr)
{
    static const struct duration_rule rule = {.max_ms = UINT64_C(365) * 24 * 60 * 60 * 1000};

    switch (kind) {
    case CT_KIND_BOOL:
        return take_number(
            v, MAX(option_parse_flag(v->text), ini_boolean(v->text)), "true or false", reterr);
    case CT_KIND_DURATION:
        return duration_parse(v->text, &rule, &v->number, reterr);
    case CT_KIND_SIGNAL:
        return take_number(v, program_parse_signal(v->text), "a signal, such as SIGHUP", reterr);
    case CT_KIND_LEVEL:
        return take_number(v, parse_level(v->text), "debug, info, warn or err", reterr);
    case CT_KIND_MODE:
        return take_number(v, parse_mode(v->text), "an octal mode up to 0777", reterr);
    default:
        return 0;
    }
}

/* ---- values ---- */

static const char *keep(struct ct_settings *s, struct bytes text)
{
    return (const char *)arena_copy(&s->arena, text).data;
}

static int set_pair(struct ct_settings *s, struct ct_block *b, enum ct_id id, struct ct_value value,
    struct err *reterr)
{
    struct bytes rest = bytes_str(value.text);

    value.text = keep(s, bytes_cut(&rest, ':'));
    b->values[id + 2] = NULL;
    if (ct_set(s, b, id + 1, value, reterr) < 0) {
        return -EINVAL;
    }
    value.text = keep(s, rest);
    return rest.len > 0 ? ct_set(s, b, id + 2, value, reterr) : 0;
}

int ct_set(struct ct_settings *s, struct ct_block *b, enum ct_id id, struct ct_value value,
    struct err *reterr)
{
    enum ct_kind kind = ct_names[id].kind;
    struct ct_value **slot = &b->values[id];

    if (kind == CT_KIND_PAIR) {
        return set_pair(s, b, id, value, reterr);
    }
    if (parse(kind, &value, reterr) < 0) {
        err_prefix(reterr, "%s", value.origin);
        return -EINVAL;
    }
    for (int n = 1; *slot != NULL && (kind == CT_KIND_LIST || kind == CT_KIND_COMMAND); n++) {
        if (n == CT_LIST_MAX) {
            return err_set(reterr, -EINVAL, "%s: more than %d values", value.origin, CT_LIST_MAX);
        }
        slot = &(*slot)->next;
    }
    value.origin = keep(s, bytes_str(value.origin));
    value.text = keep(s, bytes_str(value.text));
    *slot = arena_alloc(&s->arena, sizeof(value));
    **slot = value;
    return 0;
}

struct ct_block *ct_add_template(struct ct_settings *s, const char *origin, struct err *reterr)
{
    if (s->n_templates == CT_TEMPLATES_MAX) {
        (void)err_set(reterr, -EINVAL, "%s: more than %d templates", origin, CT_TEMPLATES_MAX);
        return NULL;
    }
    LIST_ADD(s->templates, s->n_templates) =
        (struct ct_block){.origin = keep(s, bytes_str(origin))};
    return &s->templates[s->n_templates - 1];
}

const char *ct_text(const struct ct_block *b, enum ct_id id, const char *otherwise)
{
    return b->values[id] != NULL && b->values[id]->text[0] != '\0' ? b->values[id]->text
                                                                   : otherwise;
}

uint64_t ct_number(const struct ct_block *b, enum ct_id id, uint64_t otherwise)
{
    return b->values[id] != NULL ? b->values[id]->number : otherwise;
}

void ct_settings_deinit(struct ct_settings *s)
{
    free(s->templates);
    arena_deinit(&s->arena);
    *s = (struct ct_settings){0};
}
