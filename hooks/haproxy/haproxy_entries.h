/* The entries of HAProxy's maps and ACL lists: from a file, and into a command. Pure. */
#ifndef DECREE_HOOKS_HAPROXY_ENTRIES_H
#define DECREE_HOOKS_HAPROXY_ENTRIES_H

#include "buf.h"

/* Cuts the next entry off a map or an ACL list, as HAProxy reads it. Returns false at the end. */
bool haproxy_next_entry(
    struct bytes *text, bool is_map, struct bytes *ret_key, struct bytes *ret_value);
/* Appends a blank and the text as a single word of a command. Returns false if no word can have
 * this text. */
bool haproxy_append_word(struct strbuf *command, struct bytes text);

#endif
