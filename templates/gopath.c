/* A pattern is matched from left to right; after a mismatch, the
 * last star takes another byte and the match continues behind it. Earlier stars need no second
 * try: the last star can take all bytes that they could take. */
#include "gopath.h"

#include "gotext.h"

/* ---- paths ---- */

struct bytes path_base(struct bytes path)
{
    const uint8_t *slash;

    if (path.len == 0) {
        return BYTES_LITERAL(".");
    }
    while (path.len > 0 && path.data[path.len - 1] == '/') {
        path.len--;
    }
    if (path.len == 0) {
        return BYTES_LITERAL("/");
    }
    slash = memrchr(path.data, '/', path.len);
    decree_assert(slash != path.data + path.len - 1); /* so the result is not empty */
    return slash != NULL ? bytes_from(path, (size_t)(slash + 1 - path.data)) : path;
}

void path_dir(struct strbuf *out, struct bytes path)
{
    while (path.len > 0 && path.data[path.len - 1] != '/') {
        path.len--;
    }
    path_clean(out, path);
    decree_assert(out->len > 0);
}

/* ---- patterns ---- */

/* Reads a character of a class. A backslash may escape it. */
static bool class_rune(struct bytes p, size_t *at, uint32_t *ret)
{
    size_t width;

    if (*at >= p.len || p.data[*at] == '-' || p.data[*at] == ']') {
        return false;
    }
    if (p.data[*at] == '\\') {
        (*at)++;
    }
    *ret = text_decode(bytes_from(p, *at), &width);
    *at += width;
    decree_assert(*at <= p.len);
    return width > 0 && !(*ret == RUNE_ERROR && width == 1) && *at < p.len;
}

/* Reads a class from behind its '[' up to its ']'. Returns false when it is malformed. */
static bool match_class(struct bytes p, size_t *at, uint32_t rune, bool *ret_match)
{
    bool negated = *at < p.len && p.data[*at] == '^';
    bool match = false;

    decree_assert(*at > 0 && p.data[*at - 1] == '[');
    *at += negated;
    for (size_t n = 0;; n++) {
        uint32_t low, high;

        if (n > 0 && *at < p.len && p.data[*at] == ']') {
            (*at)++;
            *ret_match = match != negated;
            return true;
        }
        if (!class_rune(p, at, &low)) {
            return false;
        }
        high = low;
        if (p.data[*at] == '-') {
            (*at)++;
            if (!class_rune(p, at, &high)) {
                return false;
            }
        }
        match = match || (low <= rune && rune <= high);
    }
}

bool glob_valid(struct bytes p)
{
    bool match;

    decree_assert(p.data != NULL || p.len == 0);
    for (size_t at = 0; at < p.len;) {
        switch (p.data[at++]) {
        case '[':
            if (!match_class(p, &at, 0, &match)) {
                return false;
            }
            break;
        case '\\':
            if (at++ >= p.len) {
                return false;
            }
            break;
        default:
            break;
        }
    }
    return true;
}

/* Matches a character of the pattern, but no star, and moves both offsets behind it. */
static bool match_one(struct bytes p, size_t *at, struct bytes name, size_t *i)
{
    size_t width, behind = *at + 1;
    uint32_t rune = text_decode(bytes_from(name, *i), &width);
    bool match;

    decree_assert(*at < p.len && *i < name.len);
    switch (p.data[*at]) {
    case '[':
        match = match_class(p, &behind, rune, &match) && match;
        break;
    case '?':
        match = rune != '/';
        break;
    default:
        behind += p.data[*at] == '\\';
        match = p.data[behind - 1] == name.data[*i];
        width = 1;
        break;
    }
    *at = match ? behind : *at;
    *i += match ? width : 0;
    return match;
}

bool glob_match(struct bytes p, struct bytes name)
{
    size_t at = 0, i = 0;
    size_t star = 0,
           star_end = 0; /* the last star: behind it in p, and the end of its match in name */

    for (;;) {
        decree_assert(at <= p.len && i <= name.len);
        if (at < p.len && p.data[at] == '*') {
            star = ++at;
            star_end = i;
            if (at == p.len) {
                return i == name.len || memchr(name.data + i, '/', name.len - i) == NULL;
            }
        } else if (at == p.len && i == name.len) {
            return true;
        } else if (at == p.len || i == name.len || !match_one(p, &at, name, &i)) {
            if (star == 0 || star_end == name.len || name.data[star_end] == '/') {
                return false;
            }
            at = star;
            i = ++star_end;
        }
    }
}

struct bytes glob_literal_prefix(struct bytes p)
{
    size_t n = 0;

    decree_assert(p.data != NULL || p.len == 0);
    while (n < p.len && p.data[n] != '*' && p.data[n] != '?' && p.data[n] != '[' &&
        p.data[n] != '\\') {
        n++;
    }
    return bytes_make(p.data, n);
}
