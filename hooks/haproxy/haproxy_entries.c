/* In a file, only a `#` in the first column begins a comment, and a carriage return ends a line.
 * The value of a map loses its trailing blanks, but the pattern of a list keeps them.
 *
 * On the socket, `;` and a line break begin another command, a blank ends a word, and `<<`
 * announces a payload. A backslash protects all of these but the line break. */
#include "haproxy_entries.h"

#include <ctype.h>

enum { WORD_BYTES_MAX = 2000 }; /* three escaped words fit into HAProxy's buffer of 16 KB */

static struct bytes skip_blanks(struct bytes text)
{
    while (text.len > 0 && isblank(text.data[0])) {
        text = bytes_skip(text, 1);
    }
    return text;
}

static void split_pair(struct bytes line, struct bytes *ret_key, struct bytes *ret_value)
{
    size_t len = 0;

    while (len < line.len && !isblank(line.data[len])) {
        len++;
    }
    *ret_key = bytes_make(line.data, len);
    *ret_value = skip_blanks(bytes_skip(line, len));
    while (ret_value->len > 0 && isblank(ret_value->data[ret_value->len - 1])) {
        ret_value->len--;
    }
}

bool haproxy_next_entry(
    struct bytes *text, bool is_map, struct bytes *ret_key, struct bytes *ret_value)
{
    while (text->len > 0) {
        struct bytes whole = bytes_cut(text, '\n');
        const struct bytes line = bytes_cut(&whole, '\r');

        *ret_key = skip_blanks(line);
        *ret_value = BYTES_LITERAL("");
        if (ret_key->len == 0 || line.data[0] == '#') {
            continue;
        }
        if (is_map) {
            split_pair(*ret_key, ret_key, ret_value);
        }
        return true;
    }
    return false;
}

bool haproxy_append_word(struct strbuf *command, struct bytes text)
{
    if (text.len == 0 || text.len > WORD_BYTES_MAX) {
        return false;
    }
    strbuf_append_char(command, ' ');
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t c = text.data[i];

        if (c < ' ' && c != '\t') {
            return false;
        }
        if (strchr(" \t;<\\", c) != NULL) {
            strbuf_append_char(command, '\\');
        }
        strbuf_append_char(command, (char)c);
    }
    return true;
}
