/* All services of a host: CONFDIR/conf.d/NAME.conf, and confd's files that end in "toml" in and
 * below CONFDIR/conf.d, with their templates; and the services of its groups. A fault of a file
 * never stops the other services. */
#ifndef DECREE_AGENT_SERVICES_CONFIG_H
#define DECREE_AGENT_SERVICES_CONFIG_H

#include "claims.h"
#include "diagnostic.h"
#include "wanted_paths.h"

enum {
    CONFIG_FILES_MAX = 20000,      /* in conf.d; the largest known hosts have 10,000 */
    CONFIG_SERVICE_NAME_MAX = 200, /* "NAME.decree-stage" must fit in a directory entry */
    CONFIG_TEMPLATE_MAX = 4 << 20,
    CONFIG_COPY_MAX = 32 << 20, /* as much as a group has with large_files */
};

struct config_text {
    const char *path; /* "conf.d/x.conf", "templates/a/b.tmpl" */
    struct bytes text;
};

/* The files of a group. */
struct config_bundle {
    const char *group;
    const struct config_text *files;
    size_t n;
    struct buf *packed; /* has the texts of all files, which services may then share; or NULL */
};

/* Nothing in here needs to outlive services_config_load. */
struct config_sources {
    const char *conf_dir; /* NULL: no local services */
    bool may_lack_conf_d;
    const char
        *prefix; /* confd's option -prefix, which replaces the prefix of confd's files; or NULL */
    struct host_facts host;
    const struct config_bundle *bundles;
    size_t n_bundles;
    /* The services are for another machine: looks up no users, groups or paths, and logs nothing.
     */
    bool is_elsewhere;
    bool may_lack_keys; /* a template that reads keys needs no `keys` */
    const char *only; /* not NULL: of the bundles, only the service with this name */
};

/* A file of conf.d without effect, because of a mistake. */
struct service_fault {
    char *name;  /* of the service. A broken file of confd counts as a service of its own. A service
                    with this name may exist: without the file, or from a different file */
    char *text;  /* what is wrong, with file and line */
    char *group; /* NULL for a local file */
    struct diagnostic parts; /* of the text */
};

struct services_config {
    struct service **services; /* owned, sorted by name; all names differ */
    size_t n;
    struct service_fault *faults; /* owned */
    size_t n_faults;
    struct diagnostics warnings; /* logged already, unless is_elsewhere */
    struct wanted_paths *paths; /* a reference, or NULL */
    struct claims claims; /* Ask them before a service with a fault goes on in its former form: its
                             files may belong to a different service now. */
};

/* A local service wins over a group's service with the same name or dest. Between two groups, the
 * later service is a fault. Returns -errno with a text when conf.d cannot be read, or when
 * strangers can write it. */
int services_config_load(
    const struct config_sources *from, struct services_config *ret, struct err *reterr);
void services_config_deinit(struct services_config *c);
void service_fault_deinit(struct service_fault *f);
void service_faults_free(struct service_fault *faults, size_t n);

#endif
