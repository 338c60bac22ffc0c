/* Go's text/template language with the functions of confd or of consul-template, as a pure library.
 * It does no I/O and reads neither clock nor environment: keys, time and variables come through the
 * callbacks of a template_env. Equal input gives equal bytes. */
#ifndef DECREE_TEMPLATES_TEMPLATE_H
#define DECREE_TEMPLATES_TEMPLATE_H

#include <stdbool.h>
#include <stdint.h>

#include "buf.h"
#include "diagnostic.h"

/* A parsed template. It never changes and may be rendered any number of times. */
struct template;

/* Parses source. Messages call it name: the base name of the file. Returns 0 and a template for the
 * caller to free, or -EINVAL with "NAME:LINE: what is wrong". source need not stay. */
int template_parse(
    const char *name, struct bytes source, struct template **ret, struct err *reterr);

/* The dialects give the same names to different functions. */
enum template_dialect { TEMPLATE_DECREE, TEMPLATE_CONSUL };

struct template_syntax {
    enum template_dialect dialect;
    const char *left_delimiter, *right_delimiter; /* NULL or "": two braces */
    bool fails_on_missing_field;                  /* of a map */
    bool trims_blocks;                            /* line breaks are dropped as in Ansible */
};

/* As template_parse. The template keeps a copy of the syntax. */
int template_parse_as(const char *name, struct bytes source, const struct template_syntax *syntax,
    struct template **ret, struct err *reterr);
/* As template_parse, for the text of a value with !template. It has fewer functions. */
int template_parse_value(
    const char *name, struct bytes source, struct template **ret, struct err *reterr);
enum template_dialect template_dialect(const struct template *t);

/* Calls `load` with the name of each included file. It yields a template whose own includes are
 * loaded, and t takes a reference. Returns 0, or an error with "NAME:LINE: " in front. */
int template_load_includes(struct template *t,
    int (*load)(void *data, const char *name, struct template **ret, struct err *reterr),
    void *data, struct err *reterr);

/* Whether t or an included template names a function that matches the pattern of fnmatch. */
bool template_calls(const struct template *t, const char *pattern);

/* What the source of a template and of its includes tells before a render. */
enum template_need {
    TEMPLATE_NEEDS_KEYS,    /* it reads keys; the name is "" */
    TEMPLATE_NEEDS_KEY,     /* TEMPLATE_CONSUL: this key, or with a slash at its end this prefix */
    TEMPLATE_NEEDS_CATALOG, /* this prefix of catalog_keys.h */
};
void template_each_need(const struct template *t,
    void (*visit)(void *data, enum template_need need, const char *name), void *data);

/* Returns t, which has another owner now. Each owner calls template_free. */
struct template *template_ref(struct template *t);
/* The last owner frees the template. NULL is accepted; returns NULL. */
struct template *template_free(struct template *t);

/* A record of the resolver: an address as text, or the target of an SRV record with a dot at its
 * end. */
struct template_record {
    const char *target;
    uint16_t port, priority, weight; /* of SRV records */
};

/* No text is NULL. */
struct template_host {
    const char *name;
    const char *labels; /* "a=b,c=d" */
    const char *const *groups;
    size_t n_groups;
};

struct catalog_instance;
struct catalog_memory;
struct catalog_view;
struct line_origins;
struct tree;

enum { TEMPLATE_LAYERS_MAX = 20 }; /* a host, its groups, and the keys for all hosts */

/* For `value`: each layer apart, the winning layer first. These keys include the prefix, and are
 * exactly as the store has them. Callbacks report their reads themselves. */
struct template_layers {
    size_t n;
    const char *prefix;
    bool (*get)(void *data, size_t layer, struct bytes key, struct bytes *ret_value);
    void (*walk)(void *data, size_t layer, struct bytes prefix,
        bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
    const struct tree *(*shapes)(void *data, size_t layer); /* shape.h; may be NULL */
};

/* The world of a render. The bytes that callbacks yield must stay valid until template_render
 * returns. */
struct template_env {
    void *data; /* the first argument of each callback */
    /* Yields the value of a key. Returns false when the key does not exist. */
    bool (*get)(void *data, struct bytes key, struct bytes *ret_value);
    /* Calls visit for each key >= from, ascending by bytes, until visit returns false. */
    void (*walk)(void *data, struct bytes from,
        bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
    struct template_layers layers;
    /* Reports a read, whether the key exists or not: the output depends on this key, or (is_prefix)
     * on all keys with this prefix. May be NULL. */
    void (*read)(void *data, struct bytes key, bool is_prefix);
    /* Reports the way at an `if`, `with` or `range`, by its offset in the source. May be NULL. */
    void (*branch)(void *data, size_t pos, bool is_taken);
    /* Whether the template may read the key, for the error of a missing key. NULL: always. */
    bool (*may_read)(void *data, struct bytes key);
    /* Yields a text for a missing key that would end the render. May be NULL. */
    bool (*stand_in)(void *data, struct bytes key, struct bytes *ret_value);
    /* Reports the missing key that ends the render. May be NULL. */
    void (*on_missing_key)(void *data, struct bytes key);
    /* An error names a missing key only if the template spells it out: a built name may contain a
     * secret value. */
    bool hides_built_keys;
    /* Returns an environment variable; NULL when it is not set. */
    const char *(*getenv)(void *data, const char *name);
    /* Returns the wall time in nanoseconds since 1970, for datetime. */
    int64_t (*now_ns)(void *data);
    /* For fileExists. Returns false only when the file certainly does not exist. */
    bool (*file_exists)(void *data, const char *path);
    /* Yields the local time zone at unix_s: seconds east of UTC, and a name such as "CET" with its
     * NUL. NULL: local time is UTC. */
    void (*local_zone)(void *data, int64_t unix_s, int32_t *ret_offset_s, char ret_name[16]);
    /* For lookupIP and lookupSRV. Yields the n addresses of a host name, or the SRV records of a
     * name, sorted as text; none if the name is unknown. NULL: all names are unknown. */
    size_t (*resolve)(
        void *data, const char *name, bool is_srv, const struct template_record **ret);
    /* NULL: nothing is known of the host. */
    void (*host)(void *data, struct template_host *ret);
    const char *(*address)(void *data); /* "" if the host has none */
    /* For hostFact. Appends the fact, a list with a blank after each item; false if the host does
     * not tell it. May be NULL. */
    bool (*fact)(void *data, const char *name, struct strbuf *out);
    /* For groupHosts. Yields "NAME ADDRESS LABELS" in a line for each host. May be NULL. */
    bool (*roster)(void *data, const char *group, struct bytes *ret);
    /* Calls visit for this key of the catalog, or for each key with this prefix, ascending. NULL:
     * the catalog is empty. */
    void (*catalog)(void *data, struct bytes key, bool is_prefix,
        bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg);
    /* For `service` with a bare name in quotes: fewer healthy instances fail with -ENODATA. */
    unsigned instances_min;
    /* For such a call: yields the service's memory, updated by this view. May be NULL. */
    const struct catalog_memory *(*recall)(
        void *data, struct bytes name, const struct catalog_view *service);
    /* Whether `service` may yield this instance. NULL: always. */
    bool (*admits)(void *data, const struct catalog_instance *x);
    bool has_foreign_catalog; /* as in catalog.h */
    const char *datacenter; /* NULL: "dc1" */
    const char *stamp;      /* NULL: the call stays as it is written, for a later replacement */
    /* TEMPLATE_CONSUL asks before each read whether get and walk know this key or prefix yet. If
     * not, the render goes on with an empty value, and the caller discards its result. NULL:
     * always. */
    bool (*knows)(void *data, struct bytes key, bool is_prefix);
    /* For `file`. Appends the contents, or returns -errno. May be NULL. */
    int (*read_file)(void *data, const char *path, size_t size_max, struct strbuf *out);
    /* Fields of the template's data, such as {{.name}}; without fields there is no data. */
    size_t n_fields;
    const char *const *field_names;
    const char *const *field_values;
    const char *value_key; /* not NULL: a further field, {{.value}}, has the `value` of this key */
    /* Reports output that nobody can have meant. May be NULL. */
    void (*warn)(void *data, const struct diagnostic *warning);
    /* Whether this is the name of a host that a check has made up. May be NULL. */
    bool (*is_made_up_host)(struct bytes name);
    /* The template prints a missing value. May be NULL. */
    void (*on_no_value)(void *data);
    struct line_origins *origins; /* gets the origin of each line of the output; may be NULL */
    /* A function has made the lines of `output` from the lines of `input`. May be NULL. */
    void (*on_derived)(void *data, struct bytes input, struct bytes output);
};

/* Limits of one render: no value in the store can make the agent take all memory or run for ever. 0
 * stands for the default in brackets. */
struct template_limits {
    size_t output_bytes_max; /* 64 MiB: no configuration file is larger */
    uint64_t steps_max;      /* 100 million: seconds of work, where milliseconds are usual */
    size_t memory_bytes_max; /* 256 MiB of values */
};

/* Appends the output to out. Returns 0, or -EINVAL with "NAME:LINE:COLUMN: in {{…}}: what is
 * wrong"; out then holds the output up to the error, for the caller to throw away. A render ends at
 * its first missing key; in TEMPLATE_CONSUL with -ENOKEY. */
int template_render(const struct template *t, const struct template_env *env,
    const struct template_limits *limits, struct strbuf *out, struct err *reterr);

/* Chooses the entries of a set by a field. */
struct template_filter {
    char *field;     /* NULL: all entries */
    char *word;      /* the text of the field; NULL: the field is true, as for template_test_key */
    bool is_negated;
};

/* A set of files over a list or a map. */
struct template_set {
    const char *key;
    /* The field with the name of a member. NULL: the name in the map, or the item of the list. */
    const char *name_field;
    /* part: the last part of the member's key. */
    void (*add)(void *data, struct bytes name, struct bytes part);
    void *data;
    struct template_filter filter;
};

/* Calls `add` for each entry of the `value`, except for nulls. Returns 0, or -EINVAL. */
int template_list_members(
    const struct template_env *env, const struct template_set *set, struct err *reterr);

/* Yields whether the `value` of the key is true. A text such as "no" is false here, since a put
 * makes only texts. Returns 0, or -EINVAL. */
int template_test_key(
    const struct template_env *env, const char *key, bool *ret, struct err *reterr);

/* Expands a command line such as "nginx -t -c {{.src}}". The fields have the n names and values;
 * the functions reach neither the store nor the host. Returns as template_render does. */
int template_expand(const char *name, struct bytes source, size_t n, const char *const *names,
    const char *const *values, struct strbuf *out, struct err *reterr);

/* Calls warn for each call whose result surprises people although confd
 * gives the same, such as `ls "/"`; with minds_time also for `datetime`. */
void template_lint(const struct template *t, bool minds_time,
    void (*warn)(void *data, const struct diagnostic *warning), void *data);

#endif
