/* Equal entries are equal lines, so a comparison needs no parser of JSON. */
#include "key_list.h"

#include "alloc.h"
#include "base64.h"

/* ---- writing ---- */

static bool is_text(struct bytes b)
{
    for (size_t at = 0, len; at < b.len; at += len) {
        len = bytes_utf8_len(b, at);
        if (len == 0 || b.data[at] == '\0') {
            return false;
        }
    }
    return true;
}

static void append_escaped(struct strbuf *out, struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.data[i];

        if (c == '"' || c == '\\') {
            strbuf_printf(out, "\\%c", c);
        } else if (c == '\n') {
            strbuf_append_str(out, "\\n");
        } else if (c < ' ') {
            strbuf_printf(out, "\\u%04x", c);
        } else {
            strbuf_append_char(out, (char)c);
        }
    }
}

/* Returns the length of the text between the quotes. */
static size_t append_field(struct strbuf *out, const char *name, struct bytes value)
{
    const bool is_plain = is_text(value);
    size_t start;

    strbuf_printf(out, "\"%s%s\": \"", name, is_plain ? "" : "_base64");
    start = out->len;
    (is_plain ? append_escaped : base64_encode)(out, value);
    strbuf_append_char(out, '"');
    return out->len - 1 - start;
}

static void begin_entry(struct strbuf *list)
{
    strbuf_append_str(list, list->len == 0 ? "[\n" : ",\n");
}

struct bytes key_list_add(struct strbuf *list, struct bytes key, struct bytes value)
{
    size_t len;

    begin_entry(list);
    strbuf_append_char(list, '{');
    (void)append_field(list, "key", key);
    strbuf_append_str(list, ", ");
    len = append_field(list, "value", value);
    strbuf_append_char(list, '}');
    return bytes_make(list->data + list->len - strlen("\"}") - len, len);
}

void key_list_finish(struct strbuf *list)
{
    strbuf_append_str(list, list->len == 0 ? "[\n]\n" : "\n]\n");
}

/* ---- comparing ---- */

enum origin { OF_BEFORE, OF_NOW, OF_PENDING, ORIGINS };

struct entry {
    struct bytes line; /* without its comma */
    struct bytes head; /* up to the end of its key */
    enum origin origin;
};

struct entries {
    struct entry *items;
    size_t n;
};

/* The key ends at the fourth quote without a backslash. Returns no bytes for any other line. */
static struct bytes head_of(struct bytes line)
{
    unsigned n_quotes = 0;

    for (size_t i = 0; i < line.len; i++) {
        if (line.data[i] == '\\') {
            i++;
        } else if (line.data[i] == '"' && ++n_quotes == 4) {
            return bytes_make(line.data, i + 1);
        }
    }
    return (struct bytes){0};
}

static void add_entries(struct entries *all, struct bytes list, enum origin origin)
{
    while (list.len > 0) {
        struct bytes line = bytes_cut(&list, '\n');
        const struct bytes head = head_of(line);

        if (head.len > 0) {
            line.len -= line.data[line.len - 1] == ',';
            LIST_ADD(all->items, all->n) = (struct entry){line, head, origin};
        }
    }
}

static int by_head(const void *a, const void *b)
{
    return bytes_cmp(((const struct entry *)a)->head, ((const struct entry *)b)->head);
}

static void add_if_changed(struct strbuf *out, struct bytes head, const struct bytes lines[ORIGINS])
{
    if (lines[OF_PENDING].len == 0 && bytes_eq(lines[OF_BEFORE], lines[OF_NOW])) {
        return;
    }
    begin_entry(out);
    if (lines[OF_NOW].len > 0) {
        strbuf_append_bytes(out, lines[OF_NOW]);
    } else {
        strbuf_append_bytes(out, head);
        strbuf_append_str(out, ", \"deleted\": true}");
    }
}

void key_list_compare(struct key_lists all, struct strbuf *ret)
{
    struct entries e = {0};

    add_entries(&e, all.before, OF_BEFORE);
    add_entries(&e, all.now, OF_NOW);
    add_entries(&e, all.pending, OF_PENDING);
    if (e.n > 0) {
        qsort(e.items, e.n, sizeof(*e.items), by_head);
    }
    for (size_t i = 0; i < e.n;) {
        const struct bytes head = e.items[i].head;
        struct bytes lines[ORIGINS] = {0};

        for (; i < e.n && bytes_eq(e.items[i].head, head); i++) {
            lines[e.items[i].origin] = e.items[i].line;
        }
        add_if_changed(ret, head, lines);
    }
    key_list_finish(ret);
    free(e.items);
}
