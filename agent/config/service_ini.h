/* Shared by the sections of a service file (service_ini.c) and their names (service_ini_names.c).
 */
#ifndef DECREE_AGENT_SERVICE_INI_H
#define DECREE_AGENT_SERVICE_INI_H

#include <errno.h>

#include "hmap.h"
#include "ini_file.h"
#include "service_impl.h"

enum section {
    IN_NOTHING,
    IN_SERVICE,
    IN_FILE,
    IN_FILES,
    IN_TREE,
    IN_UNIT,
    IN_JOB,
    IN_TEMPLATE,
    SECTIONS
};

/* Waits until `shell` is known: it decides how to split the text. */
struct command_line {
    char *text; /* owned */
    int line;
    size_t file; /* of a file's own reload: the position of the file */
};

/* A key of live, own or min_keys. */
struct mark {
    const char *scope, *name;
    int line;
};

/* The option `keys` of [service]. */
struct hook_keys {
    char **keys; /* owned */
    size_t n;
    int line;
};

enum { ROWS_MAX = 96 };

struct parser;

/* A name and its sections. */
struct row {
    const char *name;
    int sections; /* bits */
    int (*set)(struct parser *p, const char *value);
    size_t offset; /* of its member in struct parser; some setters need none */
};

struct parser {
    struct service s; /* becomes the result */
    const char *path;
    const struct service_origin *origin;
    struct err *reterr;
    int line; /* being read, from 1 */

    enum section section;
    int section_line;
    const struct row *row; /* whose value is being read */
    bool seen[ROWS_MAX];   /* the rows of the table that this section has given */
    bool is_quoted;        /* the value */
    bool has_service;
    bool has_rollout, has_shrink_max;
    bool is_shell;
    int drain_line, health_line, proxy_line;
    struct command_line check, reload, verify, restart;
    struct hook_keys hook;
    struct strbuf setup;              /* its lines so far */
    int setup_line;                   /* of the first */
    struct command_line *own_reloads; /* owned */
    size_t n_own_reloads;
    struct mark *marks; /* owned */
    size_t n_marks;
    struct str_list only_on;   /* of [service] */
    struct hmap section_names; /* owns its nodes */

    struct service_file *file; /* of the section */
    char **keys;               /* owned, without prefix */
    size_t n_keys;
};

#define fail(p, ...) err_at((p)->reterr, -EINVAL, AT_LINE((p)->path, (p)->line), __VA_ARGS__)

/* Fails in the current line, with the error of another parser. */
static inline int fail_with(const struct parser *p, const struct err *e)
{
    struct diagnostic d = diagnostic_copy(e->parts);

    diagnostic_relocate(&d, AT_LINE(p->path, p->line));
    return err_take(p->reterr, -EINVAL, d);
}

int service_ini_take_pair(struct parser *p, struct ini *ini);
/* Adds a key to the file of the section. */
int service_ini_add_key(struct parser *p, char *key_consume);

/* service_ini_files.c: setters of rows, and their completion at the end of a section */

int service_ini_set_src(struct parser *p, const char *value);
int service_ini_set_copy(struct parser *p, const char *value);
int service_ini_set_link(struct parser *p, const char *value);
int service_ini_set_filter(struct parser *p, const char *value);
int service_ini_set_absent(struct parser *p, const char *value);
int service_ini_set_dest(struct parser *p, const char *value);
int service_ini_set_id(struct parser *p, const char *value);
int service_ini_set_mode(struct parser *p, const char *value);
int service_ini_complete_file(struct parser *p);

/* service_ini_job.c */

/* Makes the file of the section the timer of a job. */
int service_ini_begin_job(struct parser *p, const char *name);
int service_ini_set_on(struct parser *p, const char *value);
int service_ini_set_run(struct parser *p, const char *value);
int service_ini_set_job_shell(struct parser *p, const char *value);
int service_ini_set_dir(struct parser *p, const char *value);
int service_ini_set_env(struct parser *p, const char *value);
int service_ini_set_hosts(struct parser *p, const char *value);
int service_ini_set_user(struct parser *p, const char *value);
int service_ini_set_job_timeout(struct parser *p, const char *value);
int service_ini_set_retries(struct parser *p, const char *value);
int service_ini_set_job_ttl(struct parser *p, const char *value);
/* Each readies a unit for the end of the section: first the timer, and then the new service. */
int service_ini_complete_timer(struct parser *p);
int service_ini_add_job_service(struct parser *p);

/* service_ini_generated.c */

int service_ini_set_setup(struct parser *p, const char *value);
/* Adds the files for the options of [service]. Needs the commands. */
int service_ini_add_generated(struct parser *p);

/* service_ini_dest.c */

/* Prepares SERVICE_DEST in a file's own reload. Returns whether the command has it. */
bool service_ini_mark_dest(char **command, bool is_shell);

/* service_ini_unit.c */

int service_ini_begin_unit(struct parser *p, const char *name);
int service_ini_set_instances(struct parser *p, const char *value);
/* Ends a section without src and copy. */
int service_ini_enable_unit(struct parser *p);
/* Adds the commands which each file with a `unit` implies. */
void service_ini_complete_units(struct service *s);

/* service_ini_site.c */

/* Makes p->s a service of its origin's group, if there is a group. */
void service_ini_set_group(struct parser *p, struct bytes text);
/* Yields the value, the caller's, with SERVICE_HOST_NAME for each of its spellings. Fails if the
 * name of this host cannot stand there. */
int service_ini_mark_host(struct parser *p, const char *value, char **ret);
/* Replaces SERVICE_HOST_NAME in *text, which may be NULL. Returns whether it was there. */
bool service_ini_fill_host(const struct parser *p, char **text);
int service_ini_set_only_on(struct parser *p, const char *value);
/* At the end of the file: switches off the sections that only_on keeps from this host. */
void service_ini_complete_hosts(struct parser *p);
/* Checks a full key, and adds it to `named`. */
int service_ini_name_key(struct parser *p, const char *key, bool is_own);
/* Fills the host into the keys of the section, checks them, and adds them to `named`. */
int service_ini_name_keys(struct parser *p);

#endif
