/* A program names the place of a mistake first, and its main file afterwards, as nginx does. So the
 * first managed path in the output decides. A warning has failed no check, and does not count. */
#include "foreign_path.h"

#include "escape.h"

#define AROUND_PATHS " \t\r\"'`:,;()[]<>"

static const struct wanted_path *find_owner(
    const struct wanted_paths *paths, const char *path, const char *service)
{
    const struct wanted_path *owner = wanted_paths_find(paths, path, service);

    for (size_t i = 0; owner == NULL && i < paths->n_patterns; i++) {
        owner = pattern_matches(paths->patterns[i].dest, path) ? &paths->patterns[i] : NULL;
    }
    return owner;
}

/* Returns whether the line has a managed path. */
static bool explain_line(
    const struct wanted_paths *paths, const char *service, char *line, struct strbuf *out)
{
    for (const char *word; (word = strsep(&line, AROUND_PATHS)) != NULL;) {
        const struct wanted_path *owner = word[0] == '/' ? find_owner(paths, word, service) : NULL;

        if (owner == NULL) {
            continue;
        }
        /* The name of a file in a set may be a secret, so only the dest is shown. */
        if (owner->service[0] != '\0' && strcmp(owner->service, service) != 0) {
            strbuf_append_str(out, ", and names ");
            text_escape(out, bytes_str(owner->dest));
            strbuf_printf(out, " of the service %s", owner->service);
        }
        return true;
    }
    return false;
}

void foreign_path_explain(
    const struct wanted_paths *paths, const char *service, struct bytes output, struct strbuf *out)
{
    while (output.len > 0) {
        const struct bytes text = bytes_cut(&output, '\n');
        _cleanup_free_ char *line = xstrndup((const char *)text.data, text.len);

        if (strcasestr(line, "warn") == NULL && explain_line(paths, service, line, out)) {
            return;
        }
    }
}
