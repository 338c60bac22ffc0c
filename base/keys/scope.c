/* Scopes: the keys visible to a template. "/app" covers "/app" and all keys below it, but not
 * "/apple". "/app/" covers only the keys below it. */
#include "scope.h"

#include "macros.h"

void scope_end(struct bytes scope, struct strbuf *ret_end)
{
    decree_assert(scope.len > 0);
    if (scope.data[scope.len - 1] == '/') {
        scope.len--;
    }
    strbuf_append_bytes(ret_end, scope);
    strbuf_append_char(ret_end, '/' + 1);
}

char *scope_below(const char *scope)
{
    size_t len = strlen(scope);

    return xasprintf("%s%s", scope, len > 0 && scope[len - 1] == '/' ? "" : "/");
}

bool scope_covers(struct bytes scope, struct bytes key)
{
    decree_assert(scope.len > 0);
    if (!bytes_starts_with(key, scope)) {
        return false;
    }
    return scope.data[scope.len - 1] == '/' || key.len == scope.len || key.data[scope.len] == '/';
}

bool scopes_cover(char *const *scopes, size_t n, struct bytes key)
{
    for (size_t i = 0; i < n; i++) {
        if (scope_covers(bytes_str(scopes[i]), key)) {
            return true;
        }
    }
    return false;
}

/* A slash comes before all other bytes, so each scope stands directly before the scopes within it:
 * "/a", "/a/x", "/a-b". */
static int by_tree(const void *a, const void *b)
{
    const char *x = *(char *const *)a, *y = *(char *const *)b;

    while (*x != '\0' && *x == *y) {
        x++;
        y++;
    }
    if (*x == '/' || *y == '/') {
        return *x == '\0' || *y == '\0' ? (*x != '\0') - (*y != '\0') : (*y == '/') - (*x == '/');
    }
    return (uint8_t)*x - (uint8_t)*y;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

size_t scopes_reduce(char **scopes, size_t n)
{
    size_t kept = 0;

    qsort(scopes, n, sizeof(*scopes), by_tree);
    for (size_t i = 0; i < n; i++) {
        if (kept > 0 && scope_covers(bytes_str(scopes[kept - 1]), bytes_str(scopes[i]))) {
            free(scopes[i]);
        } else {
            scopes[kept++] = scopes[i];
        }
    }
    qsort(scopes, kept, sizeof(*scopes), by_text);
    return kept;
}
