/* Reads and writes the list, for both the command and the agent. A line only allows a removal: a
 * host touches no path without a record (path_work.h). */
#include "given_up.h"

#include <inttypes.h>

#include "fleet_json.h"
#include "set_names.h"

static const char *const words[] = {
    "file", "kept", "moved", "off", "back", "gone", "attrs", "claimed", "lost"};
static_assert(ARRAY_SIZE(words) == GIVEN_UP_LOST + 1, "each kind has a word");

static bool has_dest(enum given_up_kind kind)
{
    return kind != GIVEN_UP_BACK && kind != GIVEN_UP_LOST;
}

static bool has_revision(enum given_up_kind kind)
{
    return kind == GIVEN_UP_KEPT || !has_dest(kind);
}

static bool parse_line(char *text, struct given_up_line *ret)
{
    const int kind = names_find(words, ARRAY_SIZE(words), strsep(&text, " "));

    if (kind < 0 || text == NULL) {
        return false;
    }
    ret->kind = (enum given_up_kind)kind;
    if (has_revision(ret->kind)) {
        ret->revision = strtoll(strsep(&text, " "), NULL, 10);
    }
    ret->dest = text != NULL ? text : "";
    return ret->dest[0] == (has_dest(ret->kind) ? '/' : '\0');
}

void given_up_parse(struct given_up *list, const char *group, struct bytes text)
{
    char *rest = (char *)arena_copy(&list->memory, text).data;
    const size_t first = list->n;
    int64_t reverts_to = 0;

    group = text_keep(&list->memory, group);
    while (rest != NULL) {
        struct given_up_line line = {.group = group};

        if (!parse_line(strsep(&rest, "\n"), &line)) {
            continue;
        }
        if (line.kind != GIVEN_UP_GONE) {
            LIST_ADD(list->lines, list->n) = line;
        } else if (list->n > first && strcmp(list->lines[list->n - 1].dest, line.dest) == 0) {
            list->lines[list->n - 1].is_gone = true;
        }
    }
    for (size_t i = list->n; i-- > first;) {
        if (list->lines[i].kind == GIVEN_UP_BACK && reverts_to == 0) {
            reverts_to = list->lines[i].revision;
        }
        list->lines[i].reverts_to = reverts_to;
    }
}

void given_up_format(const struct given_up_line *line, struct strbuf *out)
{
    strbuf_append_str(out, words[line->kind]);
    if (has_revision(line->kind)) {
        strbuf_printf(out, " %" PRId64, line->revision);
    }
    strbuf_printf(out, "%s%s\n", line->dest[0] != '\0' ? " " : "", line->dest);
    if (line->is_gone) {
        strbuf_printf(out, "%s %s\n", words[GIVEN_UP_GONE], line->dest);
    }
}

void given_up_deinit(struct given_up *list)
{
    free(list->lines);
    arena_deinit(&list->memory);
}

const struct given_up_line *given_up_find(
    const struct given_up *list, enum given_up_kind kind, const char *path)
{
    for (size_t i = list->n; i-- > 0;) {
        if (list->lines[i].kind == kind && pattern_matches(list->lines[i].dest, path)) {
            return &list->lines[i];
        }
    }
    return NULL;
}
