/* A table that is too wide gives way in this order:
 *
 * 1. Its optional columns go, from right to left. An optional last column goes unless all fits.
 * 2. Its last column wraps between words, beside the row or below it.
 * 3. Its widest other columns lose their middles. Names and paths often differ only at their ends.
 */
#include "table_layout.h"

#include "colour.h"

enum {
    GAP = 2,
    INDENT = 4,    /* of a cell below its row */
    WRAP_MIN = 30, /* a narrower column is hard to read */
    LABEL_WIDTH = 8,
    SHORT_MIN = 10, /* a shorter name says nothing */
};

struct column {
    size_t width;
    bool is_optional, is_hidden, has_states;
};

struct layout {
    struct column *columns; /* owned */
    size_t n, width;
    FILE *out;
};

static bool continues_character(uint8_t byte)
{
    return (byte & 0xc0) == 0x80;
}

size_t text_width(struct bytes text)
{
    size_t n = 0;

    for (size_t i = 0; i < text.len; i++) {
        n += !continues_character(text.data[i]);
    }
    return n;
}

static struct bytes first_characters(struct bytes text, size_t n)
{
    size_t len = 0;

    for (; len < text.len && (n > 0 || continues_character(text.data[len])); len++) {
        n -= !continues_character(text.data[len]);
    }
    return bytes_make(text.data, len);
}

/* ---- the widths ---- */

static struct bytes title_of(const char *cell)
{
    return bytes_make(cell, strcspn(cell, "?"));
}

static void measure(struct layout *l, char *const *cells, size_t n_cells)
{
    static const char *const of_states[] = {"STATE", "OUTCOME", "RESULT", "HEALTH", "AGENT"};

    for (size_t i = 0; i < l->n; i++) {
        l->columns[i] = (struct column){.width = title_of(cells[i]).len,
            .is_optional = strchr(cells[i], '?') != NULL,
            .has_states = names_find(of_states, ARRAY_SIZE(of_states), cells[i]) >= 0};
    }
    for (size_t i = l->n; i < n_cells; i++) {
        struct column *c = &l->columns[i % l->n];

        c->width = MAX(c->width, text_width(bytes_str(cells[i])));
    }
}

/* Of all columns but the last. */
static size_t leading_width(const struct layout *l)
{
    size_t width = 0;

    for (size_t i = 0; i + 1 < l->n; i++) {
        width += l->columns[i].is_hidden ? 0 : l->columns[i].width + GAP;
    }
    return width;
}

static struct column *widest_leading(const struct layout *l)
{
    struct column *widest = NULL;

    for (struct column *c = l->columns; c + 1 < l->columns + l->n; c++) {
        if (!c->is_hidden && (widest == NULL || c->width > widest->width)) {
            widest = c;
        }
    }
    return widest;
}

static void fit(struct layout *l, size_t last_title_width)
{
    const size_t wanted = MIN(l->columns[l->n - 1].width, (size_t)WRAP_MIN);

    for (size_t i = l->n - 1; i-- > 0 && leading_width(l) + wanted > l->width;) {
        l->columns[i].is_hidden = l->columns[i].is_optional;
    }
    while (leading_width(l) + last_title_width > l->width) {
        struct column *widest = widest_leading(l);

        if (widest == NULL || widest->width <= SHORT_MIN) {
            return;
        }
        widest->width--;
    }
}

/* ---- the cells ---- */

static void print_text(const struct layout *l, const struct column *c, struct bytes text)
{
    if (c->has_states) {
        colour_print_state(l->out, text);
    } else {
        (void)fprintf(l->out, "%.*s", (int)text.len, (const char *)text.data);
    }
}

/* Returns the width of what it has printed. */
static size_t print_leading(const struct layout *l, const struct column *c, struct bytes cell)
{
    const size_t width = text_width(cell), n_head = c->width / 2;

    if (width <= c->width) {
        print_text(l, c, cell);
        return width;
    }
    print_text(l, c, first_characters(cell, n_head));
    cell = bytes_skip(cell, first_characters(cell, width - (c->width - n_head - 1)).len);
    (void)fprintf(l->out, "…%.*s", (int)cell.len, (const char *)cell.data);
    return c->width;
}

static size_t longest_word(struct bytes text)
{
    size_t width = 0;

    while (text.len > 0) {
        const struct bytes word = bytes_cut(&text, ' ');

        width = MAX(width, text_width(word));
    }
    return width;
}

/* Only a word that is wider than a whole line is broken. */
struct bytes text_take_line(struct bytes *text, size_t width)
{
    struct bytes line = first_characters(*text, width);
    const bool ends_word = line.len == text->len || text->data[line.len] == ' ';
    const uint8_t *blank = ends_word ? NULL : memrchr(line.data, ' ', line.len);

    if (blank != NULL) {
        line.len = (size_t)(blank - line.data);
    }
    *text = bytes_skip(*text, line.len);
    *text = bytes_skip(*text, text->len > 0 && text->data[0] == ' ');
    return line;
}

/* gap: from the end of the printed text to the column. */
static void print_last(const struct layout *l, struct bytes cell, size_t gap)
{
    const struct column *c = &l->columns[l->n - 1];
    size_t indent = leading_width(l);
    const size_t room = l->width - MIN(l->width, indent);
    const bool fits = text_width(cell) <= room;
    const bool goes_below = !fits && (room < WRAP_MIN || longest_word(cell) > room);

    if (goes_below) {
        (void)fputc('\n', l->out);
        indent = gap = INDENT;
    }
    (void)fprintf(l->out, "%*s", (int)gap, "");
    print_text(l, c, text_take_line(&cell, l->width - MIN(l->width, indent)));
    while (cell.len > 0) {
        const struct bytes line = text_take_line(&cell, l->width - indent);

        (void)fprintf(l->out, "\n%*s%.*s", (int)indent, "", (int)line.len, (const char *)line.data);
    }
    (void)fputc('\n', l->out);
}

static void print_row(const struct layout *l, char *const *cells, bool has_titles)
{
    const char *last = cells[l->n - 1];
    size_t gap = 0;

    for (size_t i = 0; i + 1 < l->n; i++) {
        const struct column *c = &l->columns[i];
        const struct bytes cell = has_titles ? title_of(cells[i]) : bytes_str(cells[i]);

        if (!c->is_hidden) {
            (void)fprintf(l->out, "%*s", (int)gap, "");
            gap = c->width + GAP - print_leading(l, c, cell);
        }
    }
    print_last(l, has_titles ? title_of(last) : bytes_str(last), gap);
}

void table_layout_print(char *const *cells, size_t n, size_t n_columns, size_t width, FILE *out)
{
    struct layout l = {xcalloc(n_columns, sizeof(*l.columns)), n_columns, width, out};

    decree_assert(n % n_columns == 0 && l.width > INDENT);
    measure(&l, cells, n);
    if (l.columns[l.n - 1].is_optional && leading_width(&l) + l.columns[l.n - 1].width > width) {
        l.n--;
    }
    fit(&l, title_of(cells[l.n - 1]).len);
    for (size_t i = 0; i < n; i += n_columns) {
        print_row(&l, cells + i, i == 0);
    }
    free(l.columns);
}

void table_layout_print_pair(const char *label, const char *text, size_t width, FILE *out)
{
    const bool is_state = strcmp(label, "state") == 0 || strcmp(label, "outcome") == 0;
    struct column columns[] = {
        {.width = LABEL_WIDTH, .has_states = true}, {.has_states = is_state}};
    const struct layout l = {columns, ARRAY_SIZE(columns), width, out};

    print_last(
        &l, bytes_str(text), LABEL_WIDTH + GAP - print_leading(&l, columns, bytes_str(label)));
}
