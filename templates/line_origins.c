/* A line of the output belongs to the node that has written its first character other than a blank.
 *
 * An include renders into a buffer of its own, and functions such as `indent` change that text. If
 * the action prints as many lines as the include has made, they keep the include's origins. */
#include "line_origins.h"

#include "gotext.h"
#include "render.h"

void line_origins_deinit(struct line_origins *o)
{
    for (size_t i = 0; i < o->n; i++) {
        str_list_deinit(&o->lines[i].keys);
    }
    free(o->lines);
    str_list_deinit(&o->keys);
}

struct bytes text_line(struct bytes text, size_t number)
{
    struct bytes line = {0};

    for (; number > 0 && text.len > 0; number--) {
        line = bytes_cut(&text, '\n');
    }
    if (line.len > 0 && line.data[line.len - 1] == '\r') {
        line.len--;
    }
    return number == 0 ? line : (struct bytes){0};
}

static bool is_blank(struct bytes text)
{
    while (text.len > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
        text = bytes_skip(text, 1);
    }
    return text.len == 0;
}

/* piece: a part of a single line. */
static void add_piece(struct line_origins *o, struct bytes piece, const struct line_origin *from)
{
    struct line_origin *line;

    if (!o->is_open) {
        LIST_ADD(o->lines, o->n) = (struct line_origin){0};
        o->is_open = o->is_blank = true;
    }
    line = &o->lines[o->n - 1];
    if (o->is_blank) {
        *line = (struct line_origin){from->file, from->source, from->line, line->keys};
        o->is_blank = is_blank(piece);
    }
    str_list_put_all(&line->keys, &from->keys);
}

static size_t count_pieces(struct bytes text)
{
    return bytes_count_byte(text, '\n') + (text.len > 0 && text.data[text.len - 1] != '\n');
}

/* The other pieces come from the include. nindent puts a line break before them. */
static size_t count_own_pieces(struct bytes text, size_t n_included)
{
    const size_t n = count_pieces(text);

    if (n == n_included) {
        return 0;
    }
    return n == n_included + 1 && text.data[0] == '\n' ? 1 : n;
}

void line_origins_add(struct line_origins *o, const struct render *r, const struct node *n,
    size_t start, const struct line_origins *inner)
{
    struct bytes rest = bytes_skip(strbuf_bytes(r->out), start);
    struct line_origin own = {r->t->name, r->t->source, n->line, inner->keys};
    const size_t n_pieces = count_pieces(rest);
    const size_t n_own = count_own_pieces(rest, inner->n);

    o->out = o->out != NULL ? o->out : r->out;
    if (o->out != r->out) { /* an include within a condition */
        return;
    }
    for (size_t i = 0; i < n_pieces; i++) {
        const size_t len = rest.len;
        const struct bytes piece = bytes_cut(&rest, '\n');

        add_piece(o, piece, i < n_own ? &own : &inner->lines[i - n_own]);
        o->is_open = piece.len == len;
        own.line += n->kind == NODE_TEXT;
    }
}
