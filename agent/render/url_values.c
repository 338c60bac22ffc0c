/* A value is read as a template would read it, with its layers and its references.
 *
 * Messages show the URL, so it takes no secret. Live and unsigned keys change without a test or a
 * signature, so they must not choose the page that judges them. */
#include "url_values.h"

#include <errno.h>

#include "argv.h"
#include "page_urls.h"

static int get_value(void *data, const char *key, struct strbuf *out, struct err *reterr)
{
    _cleanup_(view_deinit) struct view v = *(const struct view *)data;
    _cleanup_free_ char *source = xasprintf("{{value \"%s\"}}", key);
    struct service_file all = {
        .prefix = (char[]){""}, .scopes = v.s->parts.fixed.scopes, .n_scopes = v.s->parts.fixed.n};
    const size_t n_stand_ins = v.result->n_stand_ins;
    struct template_env env;
    int rc = template_parse("URL", bytes_str(source), &all.template, reterr);

    if (rc < 0) {
        return rc;
    }
    v.f = &all;
    v.seeks_free_keys = true;
    env = view_env(&v);
    rc = template_render(all.template, &env, &(struct template_limits){0}, out, reterr);
    template_free(all.template);
    if (v.is_secret || v.has_free_key || v.result->n_stand_ins > n_stand_ins) {
        return err_set(reterr, -EINVAL,
            "%s comes from a secret, a live key or an unsigned key; give the URL an ordinary value",
            key);
    }
    return rc;
}

int url_values_render(struct view given, struct err *reterr)
{
    _cleanup_(layer_shapes_deinit) struct layer_shapes shapes = {0};
    char *const *written = given.s->verify.argv;
    char **urls = xcalloc(PAGE_URLS_MAX + 1, sizeof(*urls));

    given.shapes = &shapes;
    for (size_t i = 0; written[i] != NULL; i++) {
        urls[i] = page_url_fill(written[i], get_value, &given, reterr);
        if (urls[i] == NULL) {
            err_prefix(reterr, "%s: verify", given.s->name);
            (void)argv_free(urls);
            return -EINVAL;
        }
    }
    given.result->urls = urls;
    return 0;
}

char **url_values_fill(
    const struct service *s, const struct mirror *m, struct bytes marks, struct err *reterr)
{
    _cleanup_(readset_deinit) struct readset reads = {.marks = marks};
    _cleanup_(rendered_deinit) struct rendered result = {0};

    (void)url_values_render(
        (struct view){.s = s, .m = m, .reads = &reads, .result = &result}, reterr);
    return TAKE_PTR(result.urls);
}
