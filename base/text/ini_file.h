/* The syntax of service files and of decree.conf: "[section]", and "name = value" or "name: value".
 *
 * Indentation means nothing, and no value continues in the next line. A # or ; at the start of a
 * word begins a comment. Quotes around a value, or around an item between commas, protect blanks
 * and these signs. A command has a shell's syntax instead: its quotes and semicolons stay.
 *
 * All errors are -EINVAL with "FILE:LINE: reason". */
#ifndef DECREE_BASE_INI_FILE_H
#define DECREE_BASE_INI_FILE_H

#include "buf.h"
#include "err.h"

enum { INI_BYTES_MAX = 1 << 20 }; /* of a file; a line has no limit of its own */

enum ini_item { INI_END, INI_SECTION, INI_PAIR };

struct ini {
    const char *path;
    struct strbuf text, value;
    char *rest; /* of text */

    /* Of the present item. The strings live until ini_deinit. */
    int line;
    const char *name; /* of a pair; or the header of a section, its first word in lower case */
    const char *raw;  /* all behind the = */
};

struct ini_value {
    const char *text;    /* valid until the next value or command is read */
    const char *comment; /* with its sign, or "" */
    bool is_quoted;
};

/* Decodes a copy of the text (saved_text.h). Call ini_deinit also after a failure. */
int ini_init(struct ini *ini, const char *path, struct bytes saved, struct err *reterr);
void ini_deinit(struct ini *ini);
#define _cleanup_ini_ _cleanup_(ini_deinit)

/* Moves to the next item. Returns an enum ini_item, or an error; the caller may read on. */
int ini_next(struct ini *ini, struct err *reterr);
/* Compares the name of a pair. Capitals do not count, and - equals _. */
bool ini_name_is(const struct ini *ini, const char *name);

int ini_value(struct ini *ini, struct ini_value *ret, struct err *reterr);
/* For free text, in which earlier releases kept `sign`: refuses "rack #2", but not "rack # 2".
 * Refuses "rack# 2" too, unless this is an existing path. Also refuses a name whose earlier reading
 * has a store: a new store would be founded beside it. */
int ini_check_comment(const struct ini *ini, struct ini_value v, char sign, struct err *reterr);
/* Earlier releases took quotes and # in decree.conf for parts of a path, and a store may live in
 * such a directory. Returns this reading of the pair, the caller's, if it differs from v and the
 * path exists; else NULL. */
char *ini_former_path(const struct ini *ini, struct ini_value v);
/* Is the pair a data-dir or a name whose earlier reading has a store? */
bool ini_names_former_store(const struct ini *ini, struct ini_value v);
/* The pair's value as a command. Valid until the next value or command is read. */
const char *ini_command(struct ini *ini);
/* 1 for yes, true, on and 1; 0 for their opposites; else -EINVAL. Capitals do not count. */
int ini_boolean(const char *text);

/* Appends a line, with quotes if the value needs them. */
void ini_append_pair(struct strbuf *out, const char *name, const char *value);

#endif
