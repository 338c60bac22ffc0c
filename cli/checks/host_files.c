/* Renders each service of a host, and finds its files by their dests. An entry of `dests` has the
 * position of the service as its revision, and the position of the file as its line. */
#include "host_files.h"

#include "diff.h"

enum { DIFF_INPUT_BYTES_MAX = 1024 * 1024 }; /* the time of a diff grows faster than its input */

static void render_service(struct host_files *h, struct offline *site, size_t position)
{
    struct service *s = h->config.services[position];
    struct rendered *r = &h->services[position];
    _cleanup_err_ struct err e = {0};
    bool is_guess;
    const int rc = offline_render(site, s, r, &is_guess, &e);

    if (rc < 0 || r->n_left_out > 0) {
        _cleanup_diagnostic_ struct diagnostic error =
            rc < 0 ? diagnostic_copy(e.parts) : rendered_diagnose_left_out(r);

        tree_add(&h->failed,
            (struct tree_entry){.key = bytes_str(s->name),
                .revision = (int64_t)h->errors.n,
                .is_skipped = is_guess});
        (void)diagnostics_add_copy(&h->errors, &error);
    }
    for (size_t i = 0; i < r->n; i++) {
        tree_add(&h->dests,
            (struct tree_entry){.key = bytes_str(r->files[i].dest),
                .revision = (int64_t)position,
                .line = (uint32_t)i});
    }
}

void host_files_init(struct host_files *h, struct offline *site, const struct host_facts *host)
{
    *h = (struct host_files){.site = site};
    offline_load(site, host, NULL, &h->config);
    h->services = xcalloc(h->config.n + 1, sizeof(*h->services));
    for (size_t i = 0; i < h->config.n; i++) {
        render_service(h, site, i);
    }
    (void)tree_sort(&h->dests);
    (void)tree_sort(&h->failed);
}

void host_files_deinit(struct host_files *h)
{
    for (size_t i = 0; i < h->config.n; i++) {
        rendered_deinit(&h->services[i]);
    }
    free(h->services);
    services_config_deinit(&h->config);
    tree_deinit(&h->dests);
    tree_deinit(&h->failed);
    diagnostics_deinit(&h->errors);
}

struct host_file host_files_find(const struct host_files *h, struct bytes dest)
{
    const struct tree_entry *e = tree_find(&h->dests, dest);

    if (e == NULL) {
        return (struct host_file){0};
    }
    return (struct host_file){
        h->config.services[e->revision], &h->services[e->revision].files[e->line]};
}

void host_files_fill_mask(const struct host_files *h, struct mask *mask)
{
    for (size_t i = 0; i < h->config.n; i++) {
        offline_fill_mask(h->site, h->config.services[i], mask);
    }
}

/* ---- the text of a difference ---- */

static struct bytes contents_of(struct host_file v)
{
    return v.f != NULL ? strbuf_bytes(&v.f->contents) : (struct bytes){0};
}

/* The caller's. */
static char *describe_kind(struct host_file v)
{
    if (v.f == NULL) {
        return xstrdup("not managed");
    }
    if (v.f->file->kind > FILE_COPY) {
        return xstrdup(v.f->file->kind == FILE_LINK ? "a link" : "absent");
    }
    return v.f->attrs.mode == (mode_t)-1 ? xstrdup("a file")
                                         : xasprintf("a file with mode %04o", v.f->attrs.mode);
}

static bool has_zero_byte(struct bytes text)
{
    return text.len > 0 && memchr(text.data, 0, text.len) != NULL;
}

/* NULL if its lines may be shown. */
static const char *why_hidden(struct host_file v)
{
    const struct bytes text = contents_of(v);

    if (v.f != NULL && !v.f->is_secret && secret_has_private_key(text)) {
        return "has a private key";
    }
    return text.len > DIFF_INPUT_BYTES_MAX || has_zero_byte(text) ? "is large or binary" : NULL;
}

void host_file_hunks(struct host_file before, struct host_file after, struct strbuf *out)
{
    const char *why = why_hidden(before) != NULL ? why_hidden(before) : why_hidden(after);
    _cleanup_strbuf_ struct strbuf diff = {0};
    struct bytes lines;

    if (bytes_eq(contents_of(before), contents_of(after))) {
        return;
    }
    if (why != NULL) {
        strbuf_printf(out, "# it %s: %zu bytes become %zu\n", why, contents_of(before).len,
            contents_of(after).len);
        return;
    }
    diff_unified((struct diff_side){"", contents_of(before)},
        (struct diff_side){"", contents_of(after)}, &diff);
    lines = strbuf_bytes(&diff);
    (void)bytes_cut(&lines, '\n'); /* the labels */
    (void)bytes_cut(&lines, '\n');
    mask_private_keys(lines, contents_of(before), contents_of(after), out);
}

void host_file_diff(struct host_file before, struct host_file after, struct strbuf *out)
{
    _cleanup_free_ char *old_kind = describe_kind(before), *new_kind = describe_kind(after);

    if (strcmp(old_kind, new_kind) != 0) {
        strbuf_printf(out, "# it was %s, and is %s\n", old_kind, new_kind);
    }
    if (after.f != NULL) {
        host_file_hunks(before, after, out);
    }
}
