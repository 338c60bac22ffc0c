#include "local_values.h"

#include <ctype.h>
#include <unistd.h>

#include "file.h"
#include "path_clean.h"
#include "tree_yaml.h"

static void read_environment(struct tree *t)
{
    for (char **e = environ; *e != NULL; e++) {
        size_t len = strcspn(*e, "=");
        _cleanup_free_ char *key = xasprintf("/%.*s", (int)len, *e);
        const char *value = (*e)[len] == '=' ? *e + len + 1 : "";

        for (char *c = key; *c != '\0'; c++) {
            *c = *c == '_' ? '/' : (char)tolower((unsigned char)*c);
        }
        tree_add(t, (struct tree_entry){.key = bytes_str(key), .value = bytes_str(value)});
    }
}

static int read_file(const char *path, struct tree *t, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    int rc = file_read(path, LOCAL_VALUES_FILE_MAX, &text, reterr);

    rc = rc < 0 ? rc : tree_yaml_read(t, strbuf_bytes(&text), path, TREE_YAML_CONFD, reterr);
    for (size_t i = 0; i < t->n; i++) { /* confd joins the names with path.Join */
        strbuf_clear(&text);
        path_clean(&text, t->entries[i].key);
        if (text.len != t->entries[i].key.len) {
            t->entries[i].key = arena_copy(&t->memory, strbuf_bytes(&text));
        }
    }
    return rc;
}

static void load(const struct tree *t, struct mirror *m, int64_t revision)
{
    mirror_load_begin(m);
    for (size_t i = 0; i < t->n; i++) {
        mirror_load_add(m, t->entries[i].key, t->entries[i].value, revision);
    }
    for (size_t g = 0; g < mirror_n_regions(m); g++) {
        mirror_load_commit(m, g, revision);
    }
}

int local_values_load(const char *path, struct mirror *m, int64_t revision, struct err *reterr)
{
    _cleanup_tree_ struct tree t = {0};
    int rc = 0;

    if (path[0] != '\0') {
        rc = read_file(path, &t, reterr);
    } else {
        read_environment(&t);
    }
    if (rc == 0) {
        (void)tree_sort(&t);
        load(&t, m, revision);
    }
    return rc;
}
