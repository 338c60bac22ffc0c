/* Finds empty secrets, which a mask would hide, and mistyped marks, which would print a secret. */
#include <errno.h>

#include "site.h"
#include "suggest.h"
#include "table.h"

static bool marks_any(struct bytes mark, const struct tree *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (secret_is_marked(mark, t->entries[i].key)) {
            return true;
        }
    }
    return false;
}

/* Compares the mark with as many parts of the key. Returns these parts, the caller's, or NULL. */
static char *near_miss(const char *mark, struct bytes setting)
{
    enum { DISTANCE_MAX = 1 };
    _cleanup_free_ char *parts = NULL;
    struct suggestion near = {0};
    size_t n_slashes = 0, end = 0;

    for (const char *c = mark; c[0] != '\0' && c[1] != '\0'; c++) {
        n_slashes += *c == '/';
    }
    while (end < setting.len && (setting.data[end] != '/' || n_slashes-- > 0)) {
        end++;
    }
    parts = xstrndup(
        (const char *)setting.data, end + (end < setting.len && mark[strlen(mark) - 1] == '/'));
    suggestion_offer(&near, mark, parts);
    return strcasecmp(mark, parts) == 0 || (near.best != NULL && near.distance <= DISTANCE_MAX)
        ? TAKE_PTR(parts)
        : NULL;
}

int site_check_marks(
    const struct site *s, const struct tree *secrets, struct bytes known, struct err *reterr)
{
    struct bytes rest = strbuf_bytes(&s->marks);

    for (size_t i = 0; i < s->n_marks; i++) {
        const struct bytes mark = bytes_cut(&rest, '\n');
        _cleanup_free_ char *text = xstrndup((const char *)mark.data, mark.len);
        const bool is_idle = !secret_is_marked(known, mark) && !marks_any(mark, &s->values) &&
            !marks_any(mark, secrets);

        for (const struct tree_entry *e = s->values.entries;
             is_idle && e < s->values.entries + s->values.n; e++) {
            _cleanup_free_ char *meant = near_miss(text, layered_key_parse(e->key).setting);

            if (meant != NULL && !secret_is_marked(known, e->key) &&
                !secret_is_marked(strbuf_bytes(&s->marks), e->key)) {
                return err_set(reterr, -EINVAL,
                    SITE_CONF_FILE ":%d: %s marks no value, but %s has %s, which would be printed. "
                                   "Correct the mark; or give its values with --secrets",
                    s->mark_lines[i], text, e->source, meant);
            }
        }
    }
    return 0;
}

int site_check_blanks(const struct tree *values, struct bytes marks, struct err *reterr)
{
    for (const struct tree_entry *e = values->entries; e < values->entries + values->n; e++) {
        if (e->is_blank && secret_is_marked(marks, e->key)) {
            (void)text_refuse_key(reterr, e->key,
                "this secret is empty. Put quotes around a value that begins with #, or write \"\" "
                "if you mean it");
            err_prefix(reterr, "%s:%u", e->source, e->line);
            return -EINVAL;
        }
    }
    return 0;
}
