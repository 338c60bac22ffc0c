/* Parses services (INI). Any bytes must give a service with its invariants, or an error with a
 * text. */
#include "service.h"

#include <string.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct service_origin origin = {.template_dir = "/t"};

static void check_file(const struct service_file *f)
{
    const char *name = strstr(f->dest, SERVICE_SET_NAME);

    decree_assert(f->dest[0] == '/');
    if (f->kind == FILE_LINK) {
        decree_assert(f->src != NULL && S_ISLNK(f->attrs.mode));
    } else {
        decree_assert(f->src[0] == (f->kind == FILE_ABSENT ? '\0' : '/'));
        decree_assert(f->attrs.mode <= 0777 || f->attrs.mode == (mode_t)-1);
    }
    decree_assert(f->prefix != NULL);
    decree_assert((f->each != NULL) == (name != NULL));
    for (size_t i = 0; i < f->n_scopes; i++) {
        decree_assert(f->scopes[i][0] == '/');
        decree_assert(i == 0 || strcmp(f->scopes[i - 1], f->scopes[i]) < 0);
    }
    decree_assert(f->check.argv == NULL || f->check.argv[0] != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_err_ struct err e = {0};
    struct service *s = NULL;

    if (size > SERVICE_TEXT_MAX) {
        return 0;
    }
    if (service_parse_ini("fuzz", "/fuzz.conf", bytes_make(data, size), &origin, &s, &e) < 0) {
        decree_assert(e.text != NULL && s == NULL);
        return 0;
    }
    decree_assert(s->n_files > 0 && s->delays.quiet_min_ms <= s->delays.quiet_max_ms);
    decree_assert(s->shrink_max_percent <= 100);
    for (size_t i = 0; i < s->n_files; i++) {
        check_file(&s->files[i]);
    }
    service_free(s);
    return 0;
}
