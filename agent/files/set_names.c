/* All places of a pattern have the same name, so the length of the path tells its length. */
#include "set_names.h"

#include "replace.h"

char *set_name_in(const char *pattern, const char *path)
{
    const char *first = strstr(pattern, SERVICE_SET_NAME);
    _cleanup_free_ char *fixed = NULL, *name = NULL, *whole = NULL;
    size_t n_places;

    if (first == NULL || strncmp(pattern, path, (size_t)(first - pattern)) != 0) {
        return NULL;
    }
    fixed = text_replace(pattern, SERVICE_SET_NAME, "");
    n_places = (strlen(pattern) - strlen(fixed)) / strlen(SERVICE_SET_NAME);
    if (n_places == 0 || strlen(path) <= strlen(fixed)) {
        return NULL;
    }
    name = xstrndup(path + (first - pattern), (strlen(path) - strlen(fixed)) / n_places);
    whole = text_replace(pattern, SERVICE_SET_NAME, name);
    return strchr(name, '/') == NULL && strcmp(whole, path) == 0 ? TAKE_PTR(name) : NULL;
}

bool pattern_matches(const char *pattern, const char *path)
{
    _cleanup_free_ char *name = set_name_in(pattern, path);
    const size_t len = strlen(pattern);

    if (len > 0 && pattern[len - 1] == '/') {
        return strncmp(pattern, path, len) == 0;
    }
    return name != NULL || strcmp(pattern, path) == 0;
}
