/* A service is named after its directory, or after its file without the extension. If the name is
 * taken, it grows: /etc/shop/config.yml gives config, config-yml, shop-config-yml, and then
 * numbers. */
#include "adoption_name.h"

#include <ctype.h>
#include <errno.h>

#include "service.h"
#include "services_config.h"

enum { NAME_BYTES_MAX = 100 }; /* of a service or a section, which also name files */

char *adoption_plain_name(struct bytes text)
{
    struct strbuf name = {0};

    for (size_t i = 0; i < text.len && name.len < NAME_BYTES_MAX; i++) {
        if (isascii(text.data[i]) && isalnum(text.data[i])) {
            strbuf_append(&name, &text.data[i], 1);
        } else if (name.len > 0 && name.data[name.len - 1] != '-') {
            strbuf_append_char(&name, '-');
        }
    }
    strbuf_append_str(&name, name.len == 0 ? "file" : "");
    return strbuf_take_cstr(&name);
}

static char *usual_name(const struct originals *o)
{
    const char *name = place_name(o->top), *dot = strrchr(name, '.');
    const bool has_extension = o->top_dir == NULL && dot != NULL && dot != name;

    return adoption_plain_name(
        bytes_make(name, has_extension ? (size_t)(dot - name) : strlen(name)));
}

/* From the last parts of the path; with a number if the path has too few. */
static char *longer_name(const char *path, int n_parts)
{
    _cleanup_free_ char *last = adoption_plain_name(bytes_str(place_name(path)));

    for (size_t at = strlen(path); at-- > 0;) {
        if (path[at] == '/' && --n_parts == 0) {
            return adoption_plain_name(bytes_str(path + at));
        }
    }
    return xasprintf("%s-%d", last, n_parts + 1);
}

static bool has_service(const char *directory, const char *name)
{
    _cleanup_free_ char *conf = xasprintf("conf.d/%s.conf", name);

    return file_exists(directory, conf);
}

static bool has_copies(const char *directory, const char *name)
{
    _cleanup_free_ char *copies = xasprintf(SITE_FILES_DIRECTORY "/%s", name);

    return file_exists(directory, copies);
}

static bool has_tree_at(const struct site_group *g, const char *name, const char *top)
{
    _cleanup_free_ char *dest = xasprintf("%s/", top);

    for (size_t i = 0; g != NULL && i < g->config->n; i++) {
        const struct service *s = g->config->services[i];

        if (strcmp(s->name, name) != 0) {
            continue;
        }
        for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
            if (strcmp(service_file_pattern(f), dest) == 0) {
                return true;
            }
        }
    }
    return false;
}

char *adoption_choose_name(const struct originals *o, const char *directory,
    const struct site_group *g, struct err *reterr)
{
    _cleanup_free_ char *usual = usual_name(o);
    /* A service with templates, such as the example of `decree init`, may have the usual name. */
    const bool is_of_templates = has_service(directory, usual) && !has_copies(directory, usual);
    _cleanup_free_ char *name = xasprintf("%s%s", usual, is_of_templates ? "-files" : "");

    for (int n_parts = 1; has_service(directory, name) || has_copies(directory, name); n_parts++) {
        if (has_tree_at(g, name, o->top)) {
            (void)err_set(reterr, -EINVAL,
                "%s/conf.d/%s.conf exists, and has this directory. To fetch its changes, run "
                "decree adopt; or name a single new file, or another --group",
                directory, name);
            return NULL;
        }
        free(name);
        name = longer_name(o->top, n_parts);
    }
    return TAKE_PTR(name);
}

char *adoption_choose_cron_name(const char *path, const char *directory)
{
    _cleanup_free_ char *plain = adoption_plain_name(bytes_str(place_name(path)));
    char *name = xasprintf("cron-%s", plain);

    for (int n = 2; has_service(directory, name) || has_copies(directory, name); n++) {
        free(name);
        name = xasprintf("cron-%s-%d", plain, n);
    }
    return name;
}
