/* A service: a program on this host with its files, and with the commands that check, reload and
 * verify it. The service is the unit of change, of status and of rollout: its files are rendered at
 * one revision, tested together, and replaced together, followed by one reload.
 *
 * A service comes from an INI file, CONFDIR/conf.d/NAME.conf (service_ini.c):
 *
 *     [service]
 *     check  = haproxy -c -f /etc/haproxy/haproxy.cfg
 *     reload = systemctl reload haproxy
 *     verify = http://127.0.0.1:8404/health
 *
 *     [file haproxy.cfg]
 *     src  = haproxy.cfg.tmpl              # below CONFDIR/templates
 *     dest = /etc/haproxy/haproxy.cfg
 *     keys = /lb/backends
 *
 *     [files certs]                        # a file for each key directly below /lb/certs
 *     each = /lb/certs
 *     src  = cert.pem.tmpl
 *     dest = /etc/haproxy/certs/{{.name}}.pem
 *     mode = 0600
 *
 * or from the TOML files of confd below CONFDIR/conf.d (confd_tree.c). Its files with the same
 * reload command are one service. docs/reference/services.md describes all keys. */
#ifndef DECREE_AGENT_SERVICE_H
#define DECREE_AGENT_SERVICE_H

#include <sys/types.h>

#include "announce_spec.h"
#include "buf.h"
#include "command.h"
#include "diagnostic.h"
#include "err.h"
#include "file.h"
#include "file_digest.h"
#include "file_hosts.h"
#include "host_facts.h"
#include "place.h"
#include "rollout_policy.h"
#include "set_names.h"
#include "template.h"
#include "tree.h"

enum {
    SERVICE_TEXT_MAX = 1024 * 1024, /* of an INI file: some thousand sections */
    SERVICE_FILES_MAX = 10000,      /* files of one service, sets counted as one */
    SERVICE_KEYS_MAX = 256,         /* scopes of one file */
    /* ".NAME.decree-stage" must fit in a directory entry of 255 bytes. */
    SERVICE_FILE_NAME_MAX = 240,
};

#define SERVICE_FILES_DIRECTORY "files" /* beside the templates */
/* Stands for the name of the host in keys and in dest. */
#define SERVICE_HOST_NAME "{{.host}}"

/* Stands for the changed file in the reload of a file. */
#define SERVICE_DEST "{{.dest}}"

/* Stands for the stamp of the files in a command. */
#define SERVICE_STAMP "{{stamp}}"
/* The stamp where its key is unknown, as in a preview by another user. */
#define SERVICE_STAMP_PLACEHOLDER "0000000000000000"

enum file_kind { FILE_TEMPLATE, FILE_COPY, FILE_LINK, FILE_ABSENT };

/* A file that the parser has added for an option of [service]. It lies in the state directory, and
 * comes after the files of all sections. */
enum file_purpose { PURPOSE_SECTION, PURPOSE_KEYS, PURPOSE_SETUP };

#define SERVICE_KEYS_SUFFIX ".json"
#define SERVICE_SETUP_SUFFIX ".setup"

enum file_id { ID_OWNER, ID_GROUP, ID_DIR_OWNER, ID_DIR_GROUP, FILE_IDS };

static inline bool file_id_is_group(enum file_id id)
{
    return id == ID_GROUP || id == ID_DIR_GROUP;
}

static inline unsigned *file_id_in(
    struct file_attrs *file, struct file_attrs *dirs, enum file_id id)
{
    struct file_attrs *attrs = id >= ID_DIR_OWNER ? dirs : file;

    return file_id_is_group(id) ? &attrs->gid : &attrs->uid;
}

/* The users and groups that each render looks up. All is owned, or NULL. */
struct owner_names {
    char *patterns[FILE_IDS]; /* of a set: with SERVICE_SET_NAME */
    char *absent[FILE_IDS];   /* a setup has yet to create them */
    struct diagnostic error;  /* about the first of those, for a host without setups */
};

struct taken_names {
    char **names; /* of a set: last parts of keys that would make a file of another section */
    size_t n;
};

/* A section [file NAME] or [files NAME], a file of a [tree NAME], or a file of confd. */
struct service_file {
    char *name; /* of the section, or the path of confd's file; no two of a service are equal */
    enum file_kind kind;
    enum file_purpose purpose;
    char *src;        /* path of the template or of the copy; the target of a link */
    struct buf *copy; /* a reference; unless it is a template. Of a tree's link: the target */
    struct tree named_copies; /* if src has SERVICE_SET_NAME: the contents by each fitting name */
    char *tree;               /* the name of its [tree NAME], or NULL */
    char *tree_dest;          /* the dest of that tree, with a slash at its end */
    char *dest; /* absolute, without empty, "." and ".." components; of a set: with SERVICE_SET_NAME
                 */
    char *each; /* of a set: a full key without a slash at its end; each key directly below it makes
                   a file. NULL for a single file */
    struct service_job *job; /* a reference, or NULL; the service of a job follows its timer */
    char *when;              /* the key of its condition, without the prefix; or NULL */
    struct file_hosts hosts;
    char *unit;       /* of a [unit NAME]: the name of the unit, also for a drop-in; else NULL */
    char *instances;  /* of a template unit: the key of their list, without the prefix; or NULL */
    char *name_field; /* of a set: the field with the name of a member, or NULL */
    struct template_filter filter; /* of a set: its `when` for each entry; the texts are owned */
    struct owner_names owners;
    struct taken_names taken;
    char *prefix;  /* "" or "/..." without a slash at its end; templates do not see it */
    char **scopes; /* full keys, visible to the template; sorted, none within another (scope.h) */
    size_t n_scopes;
    struct file_attrs attrs; /* -1 in a field: as the file is, else as place_wanted_attrs says;
                                mode: at most 0777 */
    struct dir_attrs dirs;   /* of a tree: `from` is the length of its dest */
    struct command reload;   /* in the place of the service's reload, for this file */
    struct command check; /* of this file alone: its words are templates with {{.src}}, the staged
                             file, and {{.dest}} */
    struct template *template;     /* owned; may have other owners. Of the other kinds: empty */
    enum template_dialect dialect; /* the loader parses the template with these four */
    char *left_delimiter, *right_delimiter; /* owned, or NULL */
    bool trims_blocks;
    int line, src_line;                     /* of the section, and of its option for `src` */
    bool makes_dir;                         /* a missing directory of dest is made */
    bool skips_failed;                      /* of a set: a member that fails is left out */
    bool finds_keys;      /* it lists no keys: its template names them, also while it renders */
    bool reads_shapes;    /* it uses `value`, as a function, as a field or for its members */
    bool has_value_field; /* of a set: its template has {{.value}} */
    bool reloads_each;    /* its reload names SERVICE_DEST, and runs once for each file */
    bool is_shadowed;     /* of a tree: a section has the same dest, and wins unless it is off */
    bool keeps_backup;    /* the previous file stays as DEST.bak */
};

static inline bool service_file_copies_by_name(const struct service_file *f)
{
    return f->kind == FILE_COPY && f->each != NULL && strstr(f->src, SERVICE_SET_NAME) != NULL;
}

/* The name of its set or tree; else NULL. */
static inline const char *service_file_set(const struct service_file *f)
{
    return f->each != NULL ? f->name : f->tree;
}

/* The dest of its section, for pattern_matches. */
static inline const char *service_file_pattern(const struct service_file *f)
{
    return f->tree != NULL ? f->tree_dest : f->dest;
}

/* Full keys. List and strings are owned. */
struct service_scopes {
    char **scopes;
    size_t n;
};

/* The files stay as they are while the scope has fewer keys. */
struct service_minimum {
    char *scope; /* owned */
    unsigned n_keys;
};

/* Parts of a service's scopes. In each list they are sorted, and none lies within another. */
struct service_parts {
    struct service_scopes fixed; /* of all files */
    struct service_scopes grown; /* that renders have asked for */
    struct service_scopes
        values; /* both, also within each layer: all keys that templates can see */
    struct service_scopes catalog; /* prefixes of catalog_keys.h, which each joined host may read */
    bool grows;                    /* a file has finds_keys */
    bool is_narrow;   /* the host was denied a grown scope, so it asks for no more than it must */
    bool has_folders; /* a template tells the key "a/" from "a", as Consul and `value` do */
};

/* The option min_instances. */
struct service_instances {
    int count;        /* -1: by the dialect */
    unsigned percent; /* as a share; count is 0 then */
};

/* When a change begins, and when `verify` runs again after it has passed. */
struct service_delays {
    uint64_t quiet_min_ms; /* a change waits until keys have been quiet for so long ... */
    uint64_t quiet_max_ms; /* ... but not longer than this */
    uint64_t settle_ms; /* a host in its turn verifies again after this time; 0: as other hosts */
    uint64_t second_verify_ms;   /* other hosts verify again after this time; 0: they do not */
    uint64_t verify_interval_ms; /* the longest time between two later runs; 0: there are none */
};

/* Options for nginx and HAProxy. Both are owned, or NULL. */
struct service_proxy {
    char *pidfile;
    char *socket; /* of `update` */
};

struct service {
    char *name;      /* names the service in logs, status and the state directory; no slash in it */
    char *group;     /* owned; of a service from the store, else NULL */
    char *overrides; /* owned; services from the store that lose against this local service, as
                        "GROUP/NAME, GROUP/NAME"; or NULL */
    char *when;      /* owned; the full key of its condition, or NULL */
    struct host_facts *host;    /* owned; may be NULL */
    struct service_file *files; /* owned, at least one */
    size_t n_files;
    char **scopes; /* all that the agent follows for it: sorted, none within another; may be none */
    size_t n_scopes;
    struct service_parts parts;
    struct signed_values *signed_values; /* a reference; NULL unless the site is signed */
    /* Of a service from the store: "/_host/NAME/", then "/_group/GROUP/" for each group of the
     * host. Their keys hide the keys for all hosts (site_keys.h). */
    struct service_scopes layers;
    struct service_scopes named;      /* each key of `keys` and `each`, also within another */
    struct service_scopes live;       /* their changes skip rollouts */
    struct service_scopes own;        /* of this host alone: `own`, and service_set_host */
    struct service_minimum *minimums; /* owned */
    size_t n_minimums;
    struct service_instances min_instances;
    /* The words of these commands are not templates: braces stay as they are. */
    struct command check;   /* of all files together */
    struct command reload;  /* timeout_ms is 0 unless configured: a restart may take minutes */
    struct command verify;  /* repeated after the reload until it succeeds or timeout_ms is over */
    struct command restart; /* for `decree restart`; it has the timeout of reload */
    struct service_proxy proxy;
    char *health; /* owned; the option as health_option.h describes it, or NULL */
    struct announce_spec announce;
    struct rollout_policy rollout;
    struct service_delays delays;
    bool reads_time; /* a template may print it */
    bool has_stamp;  /* a template prints it */
    char *order;     /* owned; the label of this host in the order of a rollout, or NULL */
    unsigned shrink_max_percent; /* refuses a file with a larger loss of lines; 100:
                                    never refused */
    bool repairs_drift;          /* files that somebody changed are written again */
    bool reports_output;         /* the store gets the output of commands, not only their status */
    bool is_elsewhere;           /* it is rendered for another machine */
    bool is_confd; /* commands run as with confd: with the agent's environment and directory. A file
                      with an error does not stop the rest */
    uint64_t digest;           /* of the configuration and all templates */
    uint32_t templates_digest; /* unlike `digest`, equal on all hosts. With `group`: also of the
                                  definition as written */
    unsigned n_refs;           /* of service_ref */
};

struct service_origin {
    const char *template_dir;
    const char *group;             /* NULL: a local file */
    const struct host_facts *host; /* may be NULL */
    bool is_elsewhere;             /* the users and programs of this machine say nothing */
    bool may_lack_keys;            /* `live` and its like need not lie within any `keys` */
    bool may_lack_owners;          /* they go into owner_names */
};

/* Each parse function reads one file of CONFDIR/conf.d, called path in messages, and gives the
 * service NAME without its templates. Returns 0, or -EINVAL with "PATH:LINE: what is wrong". Looks
 * up users and groups, reads no other file. */
int service_parse_ini(const char *name, const char *path, struct bytes text,
    const struct service_origin *origin, struct service **ret, struct err *reterr);
/* The service has a single file. prefix: "", or confd's option -prefix; it replaces the file's own.
 */
int service_parse_confd(const char *name, const char *path, struct bytes text,
    const char *template_dir, const char *prefix, struct service **ret, struct err *reterr);
/* Merges services of confd with equal reload commands into the first of them. Frees the rest;
 * returns how many are left. */
size_t service_merge_confd(struct service **services, size_t n);

/* Each named key with this name as a part belongs to this host alone. Not in a service of a group,
 * which says SERVICE_HOST_NAME. */
void service_set_host(struct service *s, const char *host);

/* Fills scopes and parts from the files and their templates. May be repeated. */
void service_set_scopes(struct service *s);
/* The scope that a file with finds_keys follows for a full key or prefix. The caller's. */
char *service_scope_for(const struct service *s, struct bytes key, bool is_prefix);
/* Makes the service follow the n scopes too, and may drop other grown scopes. Returns false, and
 * changes nothing, if they are too many. */
bool service_grow(struct service *s, char *const *scopes, size_t n);
/* Drops the grown scopes. */
void service_narrow(struct service *s);
/* The layer of a key, as a position in s->layers; s->layers.n for a key of all hosts. */
size_t service_layer_of(const struct service *s, struct bytes key);
/* The key without its layer. */
struct bytes service_setting_of(const struct service *s, struct bytes key);
void service_scopes_clear(struct service_scopes *list);

/* The first file with this purpose; or NULL. */
const struct service_file *service_file_for(const struct service *s, enum file_purpose purpose);
/* The script of its `setup`; or no bytes. */
struct bytes service_setup(const struct service *s);
/* Whether the service or any of its files has a condition. */
bool service_has_conditions(const struct service *s);
/* Whether none of its sections is for this host. It is then off. */
bool service_is_for_others(const struct service *s);
/* Whether it has a [unit NAME]. */
bool service_owns_units(const struct service *s);
/* Whether a command, or the restart of an owned unit, follows a change. */
bool service_is_told(const struct service *s);
/* Whether it has `drain` without `announce`. */
bool service_drains_host(const struct service *s);
/* Whether the service needs the shapes of its values. */
bool service_reads_shapes(const struct service *s);
/* Whether a template of the service names this function. */
bool service_calls(const struct service *s, const char *function);

/* Keeps s until a further service_free. */
struct service *service_ref(const struct service *s);
/* NULL is accepted; returns NULL. */
struct service *service_free(struct service *s);
/* Gives *slot a reference to s in place of its present reference. Both may be NULL. */
static inline void service_replace(struct service **slot, const struct service *s)
{
    struct service *old = *slot;

    *slot = s != NULL ? service_ref(s) : NULL;
    (void)service_free(old);
}
/* Whether both come from the same configuration and templates, byte for byte. */
bool service_equal(const struct service *a, const struct service *b);
/* Whether both have the same reloads, and announce the same instance. */
bool service_acts_alike(const struct service *a, const struct service *b);
bool service_checks_alike(const struct service *a, const struct service *b);
/* The reload of the service, else the first reload of a file; or NULL. */
const struct command *service_first_reload(const struct service *s);
/* Whether it takes each version of the site together with the other services of its host. */
static inline bool service_is_tested_in_applies(const struct service *s)
{
    return s->group != NULL && !(s->rollout.is_chosen && s->rollout.mode == ROLLOUT_ALL);
}
/* A command tells the service of changes, or tests it after them. */
static inline bool service_has_hooks(const struct service *s)
{
    return service_first_reload(s) != NULL || s->verify.argv != NULL;
}

/* "nginx" or "haproxy" if its reload or its check names this program; else NULL. */
const char *service_proxy_program(const struct service *s);

/* Returns the path of the file of a group's service within its site, which the caller frees. */
static inline char *service_site_path(const struct service *s)
{
    return xasprintf("%s/conf.d/%s.conf", s->group, s->name);
}

#endif
