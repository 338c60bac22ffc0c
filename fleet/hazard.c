/* A stolen host may write any JSON, so a reader skips unknown kinds, and keeps a list short. */
#include "hazard.h"

static const char *const kind_names[HAZARD_NONE] = {"public secret", "secret in unit", "lost edit"};

enum { LIST_MAX = 2 * HAZARDS_MAX * HAZARD_NONE };

/* Counts the hazards with the same `kind` and is_old. Each combination has its own limit, so that
 * many old hazards cannot push a new hazard out of the list. */
static size_t count_alike(const struct hazards *list, struct hazard h)
{
    size_t n = 0;

    for (size_t i = 0; i < list->n; i++) {
        n += list->all[i].kind == h.kind && list->all[i].is_old == h.is_old;
    }
    return n;
}

void hazards_add(struct arena *a, struct hazards *list, struct hazard h)
{
    if (count_alike(list, h) >= HAZARDS_MAX) {
        return;
    }
    if (list->all == NULL) {
        list->all = arena_calloc(a, LIST_MAX, sizeof(*list->all));
    }
    h.service = text_keep(a, h.service);
    h.path = text_keep(a, h.path);
    list->all[list->n++] = h;
}

struct hazards hazards_read(struct arena *a, const json_t *object)
{
    const json_t *array = json_object_get(object, "hazards");
    struct hazards list = {0};

    for (size_t i = 0; i < MIN(json_array_size(array), (size_t)LIST_MAX); i++) {
        const json_t *h = json_array_get(array, i);
        const int kind = names_find(kind_names, HAZARD_NONE, field_text(a, h, "kind"));

        if (kind >= 0) {
            hazards_add(a, &list,
                (struct hazard){(enum hazard_kind)kind, field_text(a, h, "service"),
                    field_text(a, h, "path"), field_flag(h, "old")});
        }
    }
    return list;
}

void hazards_write(struct hazards list, json_t *object)
{
    json_auto_t *array = json_array();

    for (size_t i = 0; i < list.n; i++) {
        const struct hazard *h = &list.all[i];
        json_t *json = json_pack("{s:s, s:o, s:o}", "kind", kind_names[h->kind], "service",
            text_json(h->service), "path", text_json(h->path));

        field_set_flag(json, "old", h->is_old);
        (void)json_array_append_new(array, json);
    }
    if (list.n > 0) {
        (void)json_object_set(object, "hazards", array);
    }
}

char *hazard_describe(const struct hazard *h)
{
    static const char *const harms[HAZARD_NONE][2] = {
        [HAZARD_PUBLIC_SECRET] = {"would have a secret, and each user can read it",
            "has a secret, and each user can read it"},
        [HAZARD_SECRET_IN_UNIT] = {"would have a secret, and systemd shows a unit to each user",
            "has a secret, and systemd shows a unit to each user"},
        [HAZARD_LOST_EDIT] = {"was edited by hand, and would lose that edit", "was edited by hand"},
    };

    return xasprintf("%s of the service %s %s", h->path, h->service, harms[h->kind][h->is_old]);
}

const char *hazard_remedy(enum hazard_kind kind)
{
    static const char *const remedies[HAZARD_NONE] = {
        [HAZARD_PUBLIC_SECRET] =
            "Add mode = 0600 to the file's section, with an owner if the "
            "program runs as another user. To keep it public, write mode = 0644",
        [HAZARD_SECRET_IN_UNIT] =
            "Move the secret into a [file], and name that in the unit with EnvironmentFile=",
        [HAZARD_LOST_EDIT] =
            "To keep an edit, copy it into the site, or fetch it with decree adopt "
            "HOST:PATH; --diff HOST shows it. To overwrite it, add --repair",
    };

    return remedies[kind];
}
