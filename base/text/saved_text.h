/* Text as editors save it. Each reader of a file that people write begins here. Templates and the
 * contents of imported files are data, and are not converted. */
#ifndef DECREE_BASE_SAVED_TEXT_H
#define DECREE_BASE_SAVED_TEXT_H

#include "buf.h"
#include "err.h"

/* Fills the empty `ret` with the text: a byte order mark goes, and lines end with LF. The result
 * has no NUL, but a NUL follows it. Returns 0, or -EINVAL with "NAME:LINE: reason", also for any
 * encoding but UTF-8. */
int saved_text_read_utf8(
    struct bytes saved, const char *name, struct strbuf *ret, struct err *reterr);
/* The same for the files of a site, and for INI, TOML, YAML and JSON. The manual promises UTF-16
 * for these formats, and stored versions contain it. So UTF-16 becomes UTF-8, and all other bytes
 * stay. */
int saved_text_decode(struct bytes saved, const char *name, struct strbuf *ret, struct err *reterr);

/* Returns 0, or -EINVAL with the remedy if the template is a text in UTF-16. Its braces would stay
 * as they are, since each has a zero byte beside it. */
[[nodiscard]] int saved_text_check_template(
    struct bytes saved, const char *name, struct err *reterr);
/* Returns the text without the byte order mark of UTF-8 at its start. */
struct bytes saved_text_without_mark(struct bytes saved);

/* The number of the line with the byte at `offset`, from 1. */
size_t saved_text_line(struct bytes text, size_t offset);

#endif
