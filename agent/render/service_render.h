/* Renders all files of a service from the mirror, at the revision of its group.
 */
#ifndef DECREE_AGENT_SERVICE_RENDER_H
#define DECREE_AGENT_SERVICE_RENDER_H

#include "diagnostic.h"
#include "digest.h"
#include "line_origins.h"
#include "lookups.h"
#include "mirror.h"
#include "readset.h"
#include "recall.h"
#include "service.h"
#include "tree.h"

struct rendered_file {
    const struct service_file *file; /* borrowed from the service */
    char *dest;                      /* owned; of a set: with the last part of its key */
    struct strbuf contents;          /* of a link: its target */
    struct file_attrs attrs;         /* both as in the section, with the owners of a member */
    struct dir_attrs dirs;
    char *member;             /* owned; of a set: its name */
    bool is_left_out;         /* a failed member: its file stays as it is, or absent */
    bool awaits_key;          /* the reason for `error` */
    size_t n_found, n_missed; /* keys that the template has asked for */
    size_t lines_by_template; /* with the previous values (template_edits.h); SIZE_MAX: unknown */
    bool has_empty_list;      /* it has asked for the keys below a prefix, and there were none */
    bool is_secret;           /* it has found a key with a mark in reads->marks */
    bool shows_secret;        /* of a unit: its text has such a value */
    bool has_private_key;     /* only found for a section without a mode */
    size_t n_secret_lines;    /* that are lines of a secret */
    int64_t *secret_revisions; /* owned; of the last put of each secret that it has read */
    size_t n_secret_revisions;
    bool has_no_value;        /* its template has printed a missing value */
    struct line_origins origins; /* owned; only with wants_origins, and for a template */
    struct err error;            /* owned; empty unless the file could not be rendered */
};

struct render_source {
    const struct mirror *m;
    struct lookups *lookups; /* may be NULL */
    struct recall *recall;   /* may be NULL */
    bool hides_time;         /* two renders are to be compared */
    bool wants_origins;
    bool awaits_setup;       /* it may create the missing owners */
    bool is_previewed;       /* errors go to a person on this host, not to the store */
    bool ignores_minimums;   /* min_keys, and a count in min_instances, are treated as 0 */
};

struct rendered {
    struct rendered_file *files; /* owned; sorted by dest */
    size_t n;
    char **left_out; /* owned: members of sets */
    size_t n_left_out;
    struct diagnostic why_left_out; /* of one member */
    struct digest_id stamp; /* empty unless the service has_stamp */
    /* If the service reads_time: equal for two renders that differ only by the time. Else 0. */
    uint64_t timeless;
    uint64_t values_digest; /* changes with each put of a value that the templates have found */
    bool has_long_value;    /* such a value has several lines */
    struct diagnostics warnings; /* the first few */
    bool is_off;          /* the condition of the service is false, so it has no files */
    bool is_undecided;    /* the render has failed at this condition */
    bool lacks_own_key;   /* it has failed for want of a key with the made-up name SITE_ANY_HOST */
    /* Owned list: each set, and a file of each tree, whose condition holds. */
    const struct service_file **sets;
    size_t n_sets;
    size_t n_stand_ins; /* of a service that is_elsewhere: secrets and live keys */
    size_t n_absent_owners; /* with awaits_setup. Such files are only for a comparison */
    char **urls; /* owned: of verify, if they take values; else NULL */
};

enum { SERVICE_RENDER_WAITS = 1 };

/* Returns 0 with all files that the service shall have now. A set without keys has no files. The
 * template of a set knows {{.name}}, the last part of the key that the file stands for, and
 * {{.key}}, the key as templates see it. Returns SERVICE_RENDER_WAITS when a template looked up a
 * name that `lookups` does not know yet: start the lookups, and render again when they have
 * answered. Returns -EINVAL with a text when a file could not be rendered, or when two files have
 * the same destination; -ENODATA when there are fewer keys than min_keys; -ENOKEY when a template
 * waits for a key; -EAGAIN when the service must grow by reads->wanted first. For a service of
 * confd the file's `error` says so instead, and only a service without any rendered file is an
 * error. Texts name keys, never values. reads, if not NULL, gets the keys that the result depends
 * on. */
int service_render(const struct service *s, struct render_source from, struct readset *reads,
    struct rendered *ret, struct err *reterr);
/* The same without the gate of a signed service (signed_render.c). Never write these files. */
int service_render_ungated(const struct service *s, struct render_source from, struct readset *reads,
    struct rendered *ret, struct err *reterr);
/* Keeps a copy, unless it repeats a warning, as in a loop. */
void rendered_warn(struct rendered *r, const struct diagnostic *warning);
bool rendered_equal(const struct rendered *a, const struct rendered *b);
void rendered_note_left_out(struct rendered *r, const char *member, const struct diagnostic *why);
/* For the status; the caller's. NULL if no member is left out. */
char *rendered_describe_left_out(const struct rendered *r);
/* The same as a diagnostic, which the caller owns. A member must be left out. */
struct diagnostic rendered_diagnose_left_out(const struct rendered *r);
void rendered_file_deinit(struct rendered_file *f);
void rendered_deinit(struct rendered *r);
/* Whether a render with these reads may change with this key of the store. */
bool service_render_reads(const struct readset *reads, struct bytes key);

#endif
