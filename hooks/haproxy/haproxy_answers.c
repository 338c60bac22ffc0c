/* The answers are text for people, and differ between versions. So a line of an unknown form is
 * ignored, and the caller notices what is missing. */
#include "haproxy_answers.h"

#include "haproxy_entries.h"

/* Of `show servers state`, in HAProxy's management guide. */
enum { AT_BACKEND = 1, AT_NAME = 3, AT_ADDRESS = 4, AT_ADMIN = 6, AT_CHECK = 13, AT_PORT = 18 };
enum { ADMIN_FORCED_MAINTENANCE = 0x01, CHECK_ENABLED = 0x04 };

unsigned haproxy_number(const char *text)
{
    return (unsigned)strtoul(text, NULL, 10);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct haproxy_row *)a)->name, ((const struct haproxy_row *)b)->name);
}

struct haproxy_table haproxy_table_parse(const char *answer)
{
    _cleanup_free_ char *text = xstrdup(answer);
    struct haproxy_table t = {0};

    for (char *rest = text; rest != NULL;) {
        _cleanup_str_list_ struct str_list line = str_list_split(strsep(&rest, "\n"));
        const char **cells = line.items;

        if (line.n <= AT_PORT || cells[0][0] == '#') {
            continue;
        }
        LIST_ADD(t.rows, t.n) = (struct haproxy_row){
            .name = xasprintf("%s/%s", cells[AT_BACKEND], cells[AT_NAME]),
            .address = xstrdup(cells[AT_ADDRESS]),
            .port = haproxy_number(cells[AT_PORT]),
            .is_in_maintenance = (haproxy_number(cells[AT_ADMIN]) & ADMIN_FORCED_MAINTENANCE) != 0,
            .is_checked = (haproxy_number(cells[AT_CHECK]) & CHECK_ENABLED) != 0};
    }
    if (t.n > 0) {
        qsort(t.rows, t.n, sizeof(*t.rows), by_name);
    }
    return t;
}

void haproxy_table_deinit(struct haproxy_table *t)
{
    for (size_t i = 0; i < t->n; i++) {
        free(t->rows[i].name);
        free(t->rows[i].address);
    }
    free(t->rows);
}

static int compare_with_row(const void *name, const void *row)
{
    return strcmp(name, ((const struct haproxy_row *)row)->name);
}

struct haproxy_row *haproxy_table_find(const struct haproxy_table *t, const char *name)
{
    return t->n > 0 ? bsearch(name, t->rows, t->n, sizeof(*t->rows), compare_with_row) : NULL;
}

unsigned haproxy_number_after(const char *info, const char *label)
{
    const char *at = strstr(info, label);

    return at != NULL ? haproxy_number(at + strlen(label)) : 0;
}

struct str_list haproxy_config_paths(const char *answer)
{
    _cleanup_free_ char *text = xstrndup(answer, strcspn(answer, "\n"));
    struct str_list paths = {0};
    char *rest = text;

    (void)strsep(&rest, "=");
    while (rest != NULL) {
        LIST_ADD(paths.items, paths.n) = xstrdup(strsep(&rest, ";"));
    }
    return paths;
}

/* A line is "ID (PATH) pattern loaded from file …". */
struct str_list haproxy_pattern_paths(const char *answer)
{
    _cleanup_free_ char *text = xstrdup(answer);
    struct str_list paths = {0};

    for (char *rest = text; rest != NULL;) {
        const char *begin = strchr(strsep(&rest, "\n"), '(');
        const char *end = begin != NULL ? strstr(begin, ") pattern loaded from file") : NULL;

        if (end != NULL) {
            LIST_ADD(paths.items, paths.n) = xstrndup(begin + 1, (size_t)(end - begin) - 1);
        }
    }
    return paths;
}

/* A line of the answer is "ADDRESS KEY VALUE". */
bool haproxy_shows_entries(const char *answer, struct bytes file, bool is_map)
{
    struct bytes shown = bytes_str(answer), key, value;

    while (haproxy_next_entry(&file, is_map, &key, &value)) {
        struct bytes line = bytes_cut(&shown, '\n');

        (void)bytes_cut(&line, ' ');
        if (!bytes_eq(bytes_cut(&line, is_map ? ' ' : '\n'), key) || !bytes_eq(line, value)) {
            return false;
        }
    }
    return shown.len == 0;
}
