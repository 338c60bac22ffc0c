/* Takes any text as each answer of HAProxy's socket, and as a map that HAProxy shows again. */
#include "fuzz.h"

#include "haproxy_answers.h"
#include "haproxy_entries.h"

/* The names go into commands, which have a single line. */
static void try_table(const char *answer)
{
    _cleanup_(haproxy_table_deinit) struct haproxy_table t = haproxy_table_parse(answer);

    for (size_t i = 0; i < t.n; i++) {
        const struct haproxy_row *found = haproxy_table_find(&t, t.rows[i].name);

        decree_assert(found != NULL && strcmp(found->name, t.rows[i].name) == 0);
        decree_assert(strpbrk(found->name, " \n") == NULL);
    }
}

static void try_paths(const char *answer, struct str_list (*parse)(const char *answer))
{
    _cleanup_str_list_ struct str_list paths = parse(answer);

    for (size_t i = 0; i < paths.n; i++) {
        decree_assert(strstr(answer, paths.items[i]) != NULL);
        decree_assert(strchr(paths.items[i], '\n') == NULL);
    }
}

/* Only the whole list confirms a file. */
static void try_entries(struct bytes file, bool is_map)
{
    _cleanup_strbuf_ struct strbuf shown = {0};
    _cleanup_free_ char *shorter = NULL;
    struct bytes rest = file, key, value;
    size_t last_line_at = 0;

    while (haproxy_next_entry(&rest, is_map, &key, &value)) {
        last_line_at = shown.len;
        strbuf_append_str(&shown, "0x1 ");
        strbuf_append_bytes(&shown, key);
        strbuf_append_str(&shown, is_map ? " " : "");
        strbuf_append_bytes(&shown, value);
        strbuf_append_char(&shown, '\n');
    }
    decree_assert(haproxy_shows_entries(strbuf_cstr(&shown), file, is_map));
    shorter = xstrndup(strbuf_cstr(&shown), last_line_at);
    decree_assert(shown.len == 0 || !haproxy_shows_entries(shorter, file, is_map));
    strbuf_append_str(&shown, "0x2 extra\n");
    decree_assert(!haproxy_shows_entries(strbuf_cstr(&shown), file, is_map));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_free_ char *text = xstrndup((const char *)data, size);

    try_table(text);
    try_paths(text, haproxy_config_paths);
    try_paths(text, haproxy_pattern_paths);
    try_entries(bytes_str(text), true);
    try_entries(bytes_str(text), false);
    if (haproxy_shows_entries(text, BYTES_LITERAL("shop web\n"), true)) {
        decree_assert(strstr(text, " shop web") != NULL);
    }
    if (haproxy_number_after(text, "\nPid: ") != 0) {
        decree_assert(strstr(text, "Pid") != NULL);
    }
    return 0;
}
