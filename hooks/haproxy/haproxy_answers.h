/* Reads the answers of HAProxy's admin socket. Pure. All calls take any text, and their results are
 * the caller's. */
#ifndef DECREE_HOOKS_HAPROXY_ANSWERS_H
#define DECREE_HOOKS_HAPROXY_ANSWERS_H

#include "buf.h"
#include "str_list.h"

struct haproxy_row {
    char *name, *address; /* owned */
    unsigned port;
    bool is_in_maintenance, is_checked;
    /* Of the memo (haproxy_servers.c). */
    bool is_parked, is_of_operator;
    uint32_t digest;
};

struct haproxy_table {
    struct haproxy_row *rows; /* sorted */
    size_t n;
};

/* Of `show servers state`. */
struct haproxy_table haproxy_table_parse(const char *answer);
void haproxy_table_deinit(struct haproxy_table *t);
/* name is "BACKEND/SERVER". Returns a borrowed row, or NULL. */
struct haproxy_row *haproxy_table_find(const struct haproxy_table *t, const char *name);

/* Both return 0 if there is no number. */
unsigned haproxy_number(const char *text);
unsigned haproxy_number_after(const char *info, const char *label);

/* Of `show env HAPROXY_CFGFILES`. */
struct str_list haproxy_config_paths(const char *answer);
/* Of `show map` or `show acl`. */
struct str_list haproxy_pattern_paths(const char *answer);
/* Of `show map PATH` or `show acl PATH`: whether it has just the entries of the file, in order. */
bool haproxy_shows_entries(const char *answer, struct bytes file, bool is_map);

#endif
