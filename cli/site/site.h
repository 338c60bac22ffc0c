/* A site (docs/reference/site.md): the files of an operator's directory, and their meaning. Begin
 * with {0}, fill `files`, then parse. Errors are -EINVAL with a text that names the file. */
#ifndef DECREE_CLI_SITE_H
#define DECREE_CLI_SITE_H

#include <jansson.h>

#include "amount.h"
#include "diagnostic.h"
#include "digest.h"
#include "err.h"
#include "named_lines.h"
#include "pieces.h"
#include "secret_keys.h"
#include "str_list.h"
#include "tree.h"
#include "wave_rules.h"

#define SITE_VALUES_FILE "values.yaml"
#define SITE_VALUES_DIRECTORY "values.d"
#define SITE_DEFAULTS_DIRECTORY "defaults.d"
#define SITE_FILES_DIRECTORY "files"
#define SITE_CONF_FILE "site.conf"
#define SITE_SIGNERS_FILE "signers"
#define SITE_SECRETS_ENDING "-secrets" /* of a directory beside an adopted site */
#define SITE_SEALED_FILE ".sealed"     /* of a version: site_lists.h */
#define SITE_CLUSTERS_DIRECTORY "clusters"
#define SITE_HOSTS_DIRECTORY "hosts"

enum {
    SITE_BYTES_MAX = 32 << 20,      /* the members keep 20 versions in memory */
    SITE_TEXT_BYTES_MAX = 8 << 20,  /* of all files of values */
    SITE_GROUP_BYTES_MAX = 8 << 20, /* of its templates and copies; each of its hosts keeps them */
    SITE_LARGE_BYTES_MAX = 64 << 20,
    SITE_LARGE_GROUP_BYTES_MAX = 32 << 20, /* both with large_files */
    SITE_COPIES_BYTES_MAX = 60 << 20, /* of a service, with their paths; a trial takes 64 MiB */
    SITE_VALUES_MAX = 50000,          /* each apply reads them all */
    SITE_SECRETS_MAX = 200000,        /* each needs a slow digest */
    SITE_SERVICES_MAX = 100000,       /* each takes some kilobytes of memory */
    SITE_GROUPS_MAX = 100,            /* a version has some writes for each group in its txn */
};

/* Files as a packed tree (tree_pack.h). */
struct packed {
    struct strbuf whole;
    struct pieces pieces; /* these two only with large_files */
    struct strbuf list;
};

/* Its value in the store, under the digest. */
static inline struct bytes packed_stored(const struct packed *p)
{
    return strbuf_bytes(p->list.len > 0 ? &p->list : &p->whole);
}

/* Values by their keys in the store, with their shapes (shape.h). Both are sorted. */
struct shaped {
    struct tree values, shapes;
};

static inline void shaped_deinit(struct shaped *s)
{
    tree_deinit(&s->values);
    tree_deinit(&s->shapes);
}
#define _cleanup_shaped_ _cleanup_(shaped_deinit)

/* A value with !template. */
struct site_reference {
    const char *key;           /* owned, as is the template */
    struct template *template; /* named after the key without its layer */
    struct source_place at;    /* of the value; its file is owned */
};

struct site_group {
    char *name;
    struct packed bundle;      /* conf.d, templates and files */
    struct config_text *texts; /* the same, borrowed from the site's files */
    size_t n_texts;
    struct services_config *config; /* for SITE_ANY_HOST */
    json_t *current;                /* the value of SITE_CURRENT */
    json_t *keys;     /* {SERVICE: [KEY, …]}, also with {{.host}}, or below CATALOG_ANNOUNCE */
    json_t *digests;  /* {SERVICE: a digest of its definition and templates} */
    json_t *sections; /* {"SERVICE/SECTION": {"dest", "when", "attrs": a bit for each given}} */
    json_t *dests;    /* {DEST: the "attrs" of its section}, also with each file of a tree */
    json_t *holders;  /* {DEST: {HOST: true}} for the unshared files of trees */
    json_t *shaped;   /* {KEY: true} for the keys of the services with `value` */
    json_t *listed;   /* {GROUP: true} for the calls of groupHosts */
};

/* All owned. */
struct site {
    struct tree files;        /* by their paths in the directory */
    struct tree without_keys; /* the files that site_infer_keys has changed, as they were */
    struct tree values;       /* by their keys in the store */
    struct tree shapes;       /* of the values (shape.h) */
    struct shaped defaults; /* all of SITE_DEFAULTS_DIRECTORY; `values` has the visible defaults */
    struct shaped secrets;  /* of site_set_secrets, without their texts; site_parse keeps them */
    struct site_reference *references;
    size_t n_references;
    struct strbuf marks; /* as SECRET_MARKS */
    int *mark_lines;     /* in SITE_CONF_FILE */
    size_t n_marks;
    struct str_list clusters;
    struct strbuf unsigned_scopes; /* as VALUE_LIST_UNSIGNED */
    struct pairs signers;          /* of a directory, as in a statement; site_parse keeps them */
    struct arena signers_memory;
    bool allows_stale;   /* stale_checkout = warning */
    bool allows_returns; /* after_rollback = warning */
    bool keeps_files;    /* remove_files = no */
    char *first;         /* the group of the first canaries, or NULL */
    struct amount max_failures;
    struct wave_rules waves;
    bool has_large_files;
    bool is_parsed;     /* all files, perhaps with faults */
    struct packed rest; /* with large_files: the files outside the bundles */
    struct site_group *groups;
    size_t n_groups;
    struct diagnostics notes;  /* of site_lint: advice that fails no --strict */
    struct diagnostics typos;  /* of site_lint: its warnings about unread values */
    struct diagnostics strays; /* warnings about files of the directory; site_parse keeps them */
    struct diagnostics faults, warnings; /* about services and templates */
};

void site_deinit(struct site *s);
#define _cleanup_site_ _cleanup_(site_deinit)

/* Makes the rest anew from `files`. Faults are no error, so that an old version stays readable. */
int site_parse(struct site *s, struct err *reterr);
/* Makes the bundles anew, after a change of files that have no meaning for site_parse. */
void site_repack(struct site *s);
/* Refuses a site that is too large, or a service whose copies and trees are. Only for a new
 * version: a stored version may be from a release with other limits. */
int site_check_sizes(const struct site *s, struct err *reterr);
/* A file that `decree apply` adds to the operator's files. */
bool site_is_own_file(const char *path);
/* Such a file of a signed site (site_lists.h). */
bool site_is_list_file(const char *path);
/* The meaning of the site stays as it is, until the next site_parse. */
void site_drop_own_files(struct site *s);
bool site_is_group_name(const char *name);
const struct site_group *site_find_group(const struct site *s, const char *name);
/* Whether a dest with the words of a set or of a host, as a section has it, stands for the path. */
bool site_dest_matches(const char *dest, const char *path);
bool site_group_makes(const struct site_group *g, const char *path);
/* Whether any service of the group has a verify command, or announces a check. */
bool site_group_verifies(const struct site_group *g);
/* Whether the service of this name in any of these groups has `report_output = yes`. */
bool site_reports_output(const struct site *site, struct texts groups, const char *service);
/* Adds the names under which its services are announced. */
void site_group_list_announced(const struct site_group *g, struct str_list *names);
/* The earliest `order` of all services; or NULL. */
const char *site_first_order(const struct site *s);
/* Whether the group has this service, with a restart command. */
bool site_group_can_restart(const struct site_group *g, const char *service);
/* The script of the service; or no bytes. g may be NULL. */
struct bytes site_group_setup(const struct site_group *g, const char *service);
/* The first dest of the group that begins with the directory, or NULL. g may be NULL. */
const char *site_group_dest_below(const struct site_group *g, const char *directory);
bool site_has_setups(const struct site *s);
/* The units in this command; the caller's. */
struct str_list site_group_restarted_units(const struct site_group *g, const char *service);
/* Returns {GROUP: its `current`}, the caller's. */
json_t *site_currents(const struct site *s);
/* Names a bundle or a packed site in its keys. */
struct digest_id site_digest(struct bytes packed);

/* Whether the path lies below GROUP/files or GROUP/hosts/HOST. */
bool site_is_copy(const char *path);
/* For a path below GROUP/hosts/HOST: the hidden path, below GROUP/files; the caller's. Else
 * NULL. */
char *site_shared_path(const char *path);
/* Appends the paths that the copies and trees of a file in conf.d name. */
void site_list_sources(const struct tree_entry *conf, json_t *ret);

/* ---- site_conf.c ---- */

int site_conf_parse(struct site *s, struct bytes text, struct err *reterr);
/* The option `clusters` of the site in this directory. site_parse reports the mistakes. */
struct str_list site_conf_clusters(const char *directory);

/* ---- site_inference.c ---- */

/* As site_parse, but first adds `keys` to the sections that lack them. further_marks: of secrets,
 * beside the marks of the site. A second call begins with the original files. */
int site_infer_keys(struct site *s, struct bytes further_marks, struct err *reterr);
/* For a stored version: infers its keys again where a secret has been marked since. */
int site_narrow_keys(struct site *s, struct bytes further_marks, struct err *reterr);
/* The file of a service whose inferred keys would cover a secret with this mark; or NULL. */
const char *site_find_wide_keys(const struct site *s, struct bytes mark);
bool site_is_inferred_line(const char *path, struct bytes line);
/* Appends the file as it was before the inference. */
void site_drop_inferred_lines(const struct tree_entry *file, struct strbuf *out);

/* ---- site_lint.c ---- */

/* Adds to `warnings`, and to `faults` for a value that no URL may take. */
void site_lint(struct site *s);
/* After site_set_secrets: appends the warnings that concern the secrets. */
void site_lint_secrets(const struct site *s, const struct tree *supplied, struct diagnostics *out);

/* ---- site_typos.c ---- */

/* Appends a warning for each value that misses the name which a template reads. */
void site_find_typos(const struct site *s, struct diagnostics *out);

/* ---- site_braces.c ---- */

/* Names each option with a template that Decree does not expand: in `warnings`, or in the place of
 * the fault of its line. */
void site_find_braces(struct site *s);

/* ---- site_references.c ---- */

/* Makes `references`. Adds to `faults`, and to `listed` of the groups. */
void site_references_parse(struct site *s);
void site_references_deinit(struct site *s);
/* True if an entry of `keys` of a service covers this key, in any layer. */
bool site_scope_covers(const char *scope, struct bytes key);
/* The name of a service of the group whose keys cover this key, in any layer; or NULL. */
const char *site_group_reader(const struct site_group *g, struct bytes key);

/* ---- site_defaults.c ---- */

bool site_is_default(const struct tree_entry *e);
/* The value of the site for this key, unless it is a default; or NULL. */
const struct tree_entry *site_find_given(const struct site *s, struct bytes key);
/* Adds the defaults that neither a value nor a secret hides to `values` and `shapes`. */
void site_defaults_merge(struct site *s);
/* Merges the values of a cluster into the values of a site, by the same rule. */
void shaped_override(struct shaped *lower, const struct shaped *upper);
/* Tells the site which secrets lie beside it, since they hide its defaults. */
void site_set_secrets(struct site *s, const struct shaped *secrets);

/* ---- site_secrets.c ---- */

/* Reads a file or a directory of --secrets. Of the shapes, it keeps the lists, the booleans and the
 * names with slashes. */
int site_secrets_read(struct shaped *ret, const char *path, struct err *reterr);
/* Refuses a secret without a mark, an empty secret, and a key that the site has too. Drops the
 * empty lists and maps without a mark. */
int site_check_secrets(
    const struct site *s, struct shaped *secrets, struct bytes marks, struct err *reterr);
/* Visits each value that hides a secret of site_set_secrets from some hosts, with the secret's key.
 */
void site_find_hidden_secrets(const struct site *s,
    void (*visit)(void *data, const struct tree_entry *value, const char *secret), void *data);
/* Returns the message for such a value, with its remedy. The caller owns it. */
struct diagnostic site_describe_placeholder(const struct tree_entry *value, const char *secret);
/* Whether both keys are the same setting, and some hosts get the first in place of the second. */
bool site_key_hides(struct bytes key, struct bytes secret);
/* Refuses a mark that marks nothing, is not among the known marks, and narrowly misses a value. */
int site_check_marks(
    const struct site *s, const struct tree *secrets, struct bytes known, struct err *reterr);
/* Refuses an empty secret without quotes, unless it is a default. */
int site_check_blanks(const struct tree *values, struct bytes marks, struct err *reterr);

/* ---- site_directory.c ---- */

/* Returns whether the path lies below GROUP/templates. */
bool site_is_template(const char *path);
/* Fills `files`. Names the files that it leaves out on standard error. */
int site_read_directory(struct site *s, const char *path, struct err *reterr);

/* ---- site_clusters.c ---- */

/* Reads and parses a new site for a cluster, which may be NULL unless the site has several. */
int site_load(struct site *s, const char *directory, const char *cluster, struct err *reterr);
/* The same for a site that is only compared. It need not list the cluster. */
int site_load_older(struct site *s, const char *directory, const char *cluster, struct err *reterr);
/* Refuses a site unless it is meant for the cluster with this name, which may be "". */
int site_check_cluster(const struct site *s, const char *cluster, struct err *reterr);

/* ---- site_signers.c ---- */

static inline bool site_is_signed(const struct site *s)
{
    return s->signers.keys.n > 0;
}

bool site_is_cluster_signers(const char *path);
/* Before site_parse, and without the files of other clusters: fills `signers`. */
int site_signers_parse(struct site *s, struct err *reterr);

/* ---- site_free_keys.c ---- */

bool site_is_unsigned_key(const struct site *s, struct bytes key);
/* Whether some service reads the key, and would ignore a put if the site is signed. */
bool site_signs_key(const struct site *s, struct bytes key);
/* Adds a note for each section into whose file the store can write any text. */
void site_note_free_text(struct site *s);

/* ---- site_values.c ---- */

bool site_is_cluster_file(const char *path);
bool site_is_values_file(const char *path);
/* Makes `values` and `shapes`. */
int site_values_parse(struct site *s, struct err *reterr);
/* Whether Decree keeps this key, without its layer, for itself. */
bool site_is_reserved(struct bytes setting);
/* Adds what a file has, with the prefix of its layer before each key, and `path` as the source. */
void site_add_to_layer(
    struct shaped *all, const char *layer, const char *path, const struct shaped *read);
/* Gives s these values and shapes, or takes values away where is_deleted is set. A default stays a
 * default. Writes the concerned files anew, without their comments; parse s afterwards. */
void site_values_edit(struct site *s, const struct shaped *edits);
/* The key of the outermost list around this key, as a part of it; or nothing. */
struct bytes shapes_list_around(const struct tree *shapes, struct bytes key);

/* ---- site_undo.c ---- */

struct site_history {
    const struct site *before, *after, *now;
};

/* Makes and parses the site `now` without the change from `before` to `after`. It has no secrets.
 */
int site_undo(struct site_history h, struct bytes marks, struct site *ret, struct err *reterr);

/* ---- site_keep.c ---- */

/* Copies the services that only `last` has into s, with the templates and values that they may
 * need. Appends "GROUP/SERVICE" for each to the array. pruned: such names, which it leaves out. */
int site_keep_services(struct site *s, const struct site *last, struct texts pruned,
    json_t *ret_kept, struct diagnostics *ret_warnings, struct err *reterr);

#endif
