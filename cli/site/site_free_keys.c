/* The keys that a signed site leaves to the store: unsigned keys, live keys and the catalog. */
#include "replace.h"
#include "scope.h"
#include "services_config.h"
#include "site.h"
#include "value_list.h"

bool site_is_unsigned_key(const struct site *s, struct bytes key)
{
    return value_list_is_unsigned(strbuf_bytes(&s->unsigned_scopes), key);
}

static bool covers(const struct service_scopes *list, struct bytes key)
{
    for (size_t i = 0; i < list->n; i++) {
        _cleanup_free_ char *scope = text_replace(list->scopes[i], SITE_ANY_HOST, SITE_HOST_WORD);

        if (site_scope_covers(scope, key)) {
            return true;
        }
    }
    return false;
}

bool site_signs_key(const struct site *s, struct bytes key)
{
    bool is_read = false;

    for (const struct site_group *g = s->groups; g < s->groups + s->n_groups; g++) {
        for (size_t i = 0; i < g->config->n; i++) {
            if (covers(&g->config->services[i]->live, key)) {
                return false;
            }
            is_read = is_read || covers(&g->config->services[i]->parts.fixed, key);
        }
    }
    return is_read && !site_is_unsigned_key(s, key);
}

/* ---- notes ---- */

/* An unsigned scope that the file can read, or nothing. */
static struct bytes find_unsigned_scope(const struct site *s, const struct service_file *f)
{
    for (struct bytes rest = strbuf_bytes(&s->unsigned_scopes); rest.len > 0;) {
        const struct bytes scope = bytes_cut(&rest, '\n');

        for (size_t i = 0; i < f->n_scopes; i++) {
            if (scope_covers(scope, bytes_str(f->scopes[i])) ||
                scope_covers(bytes_str(f->scopes[i]), scope)) {
                return scope;
            }
        }
    }
    return (struct bytes){0};
}

/* Hosts check the names, ids and addresses of instances, but not these fields. */
static bool names_free_field(const struct site *s, const struct service_file *f)
{
    static const char *const fields[] = {"Meta", "Tags", "Checks", "byTag"};
    const struct tree_entry *template =
        f->src != NULL ? tree_find(&s->files, bytes_str(f->src)) : NULL;

    for (size_t i = 0; i < ARRAY_SIZE(fields) && template != NULL; i++) {
        if (strstr((const char *)template->value.data, fields[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static void note_file(struct site *s, const struct service *service, const struct service_file *f)
{
    struct bytes source = find_unsigned_scope(s, f);

    if (source.len == 0 && service->parts.catalog.n > 0 && names_free_field(s, f)) {
        source = BYTES_LITERAL("tags and metadata of the catalog");
    }
    if (source.len > 0 && f->kind == FILE_TEMPLATE) {
        _cleanup_free_ char *conf = service_site_path(service);

        (void)diagnostics_add(&s->notes, AT_LINE(conf, f->line),
            "this section can read %.*s, which no signature covers. So the store can write any "
            "text into its file; make sure that no program takes that text as a directive",
            (int)source.len, (const char *)source.data);
    }
}

void site_note_free_text(struct site *s)
{
    for (size_t g = 0; g < s->n_groups && site_is_signed(s); g++) {
        for (size_t i = 0; i < s->groups[g].config->n; i++) {
            const struct service *service = s->groups[g].config->services[i];

            for (size_t k = 0; k < service->n_files; k++) {
                note_file(s, service, &service->files[k]);
            }
        }
    }
}
