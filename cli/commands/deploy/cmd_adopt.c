/* adopt surveys all servers before it drafts anything, so an unreadable host costs no file.
 * A new service needs the store only to name the unread hosts, so it also works without a cluster.
 */
#include <errno.h>
#include <fnmatch.h>

#include "adopt_state.h"
#include "adopted_group.h"
#include "adoption_name.h"
#include "chosen_cluster.h"
#include "deploy_commands.h"
#include "escape.h"
#include "live_version.h"
#include "path_clean.h"
#include "service_head.h"
#include "site_place.h"

static void adopt_deinit(struct adopt *a)
{
    init_deinit(&a->x);
    free(a->path);
    site_owner_deinit(&a->owner);
    snapshot_deinit(&a->store);
    err_clear(&a->store_error);
    str_list_deinit(&a->unread);
}

static const struct site_group *group_of(const struct adopt *a)
{
    return site_find_group(&a->x.whole, a->x.request.group);
}

/* ---- the servers ---- */

static void add_server(struct adopt *a, char *from_consume)
{
    LIST_ADD(a->x.servers, a->x.n_servers) =
        (struct server){.from = from_consume, .survey = {.is_for_jobs = a->x.request.wants_jobs}};
}

static int list_servers(struct adopt *a)
{
    const char *from = a->x.request.from, *colon = strstr(from, ":/");
    _cleanup_str_list_ struct str_list hosts = {0};
    _cleanup_strbuf_ struct strbuf clean = {0};
    _cleanup_free_ char *names = NULL;

    if (!server_survey_is_remote(from)) {
        a->path = realpath(from, NULL);
        add_server(a, xstrdup(from));
        return a->path != NULL
            ? 0
            : err_set(&a->x.error, -EINVAL, "cannot read %s: %s; for servers, write web1,web2:PATH",
                  from, strerror(errno));
    }
    names = xstrndup(from, colon != NULL ? (size_t)(colon - from) : 0);
    hosts = str_list_split(names);
    if (hosts.n == 0 || colon == NULL) {
        return err_set(&a->x.error, -EINVAL,
            "%s is not HOSTS:PATH with an absolute path, as in web1,web2:/etc/nginx", from);
    }
    path_clean(&clean, bytes_str(colon + 1));
    a->path = strbuf_take_cstr(&clean);
    for (size_t i = 0; i < hosts.n; i++) {
        add_server(a, xasprintf("%s:%s", hosts.items[i], a->path));
    }
    return 0;
}

/* The name becomes a directory of the site, and a server may have answered with any text. */
static int check_name(struct adopt *a, const struct server *s)
{
    const char *name = s->survey.host;

    if (name == NULL) {
        return err_set(&a->x.error, -EINVAL,
            "%s: the server does not tell its name. Upgrade Decree there with decree "
            "install-hosts, which changes no file of your programs",
            s->from);
    }
    if (fnmatch("*[!a-zA-Z0-9._-]*", name, 0) == 0 || fnmatch("[.-]*", name, 0) == 0) {
        return err_set(&a->x.error, -EINVAL,
            "%s: '%s' is not a valid name for a host; set name in its decree.conf", s->from, name);
    }
    for (const struct server *other = a->x.servers; other < s; other++) {
        if (strcmp(other->survey.host, name) == 0) {
            return err_set(&a->x.error, -EINVAL,
                "%s and %s are both the host %s; name it once, or set name in its decree.conf",
                other->from, s->from, name);
        }
    }
    return 0;
}

static int check_top(struct adopt *a, const struct server *s)
{
    const struct originals *o = &s->survey.originals, *first = &a->x.servers->survey.originals;
    _cleanup_free_ char *top = text_escaped(bytes_str(o->top));

    if (strcmp(o->top, a->path) != 0) {
        return err_set(&a->x.error, -EINVAL, "%s leads to %s; name that path", s->from, top);
    }
    if ((o->top_dir == NULL) != (first->top_dir == NULL)) {
        return err_set(&a->x.error, -EINVAL,
            "only one of %s and %s is a directory; adopt these hosts into different groups",
            a->x.servers->from, s->from);
    }
    return 0;
}

/* A set of files would write them a second time. */
static void leave_out_files_of_sets(struct server_survey *s)
{
    struct originals *o = &s->originals;
    size_t kept = 0;

    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        if (o->top_dir != NULL && site_dests_may_match(o->managed, s->host, f->path)) {
            originals_leave_out(o, f->path, "another section of the site may have written it");
        } else {
            o->files[kept++] = *f;
        }
    }
    o->n = kept;
}

static int survey_servers(const struct cli *cli, struct adopt *a)
{
    struct init *x = &a->x;
    /* The list only matters for a directory. */
    _cleanup_(site_owner_deinit) struct site_owner owner =
        site_owner_find(group_of(a), a->path, true);
    json_auto_t *others = site_owner_list_others(group_of(a), &owner);

    for (struct server *s = x->servers; s < x->servers + x->n_servers; s++) {
        s->survey.originals.managed = json_incref(others);
        if (init_survey(cli, x, s) < 0 || check_name(a, s) < 0 || check_top(a, s) < 0) {
            return -EINVAL;
        }
        leave_out_files_of_sets(&s->survey);
    }
    return 0;
}

/* ---- the cluster ---- */

static bool is_member(const struct adopt *a, const char *host)
{
    return texts_have(snapshot_groups_of(&a->store, host), a->x.request.group);
}

static bool has_read(const struct adopt *a, const char *host)
{
    for (const struct server *s = a->x.servers; s < a->x.servers + a->x.n_servers; s++) {
        if (strcmp(s->survey.host, host) == 0) {
            return true;
        }
    }
    return false;
}

static int heed_store(struct adopt *a)
{
    snapshot_for_each_host (h, &a->store) {
        if (is_member(a, h->host) && !has_read(a, h->host)) {
            str_list_put(&a->unread, h->host);
        }
    }
    if (a->owner.service == NULL) {
        return 0;
    }
    if (a->store_error.code != 0) {
        err_prefix(&a->store_error,
            "the service %s has this path, and a fetch compares it with the live version",
            a->owner.service);
        return err_copy(&a->x.error, &a->store_error);
    }
    if (a->store.is_busy) {
        return err_set(&a->x.error, -EINVAL,
            "an apply or a plan is under way, and may change the files; try again after it");
    }
    return site_check_cluster(&a->x.whole, a->store.cluster, &a->x.error);
}

/* ---- the services ---- */

/* Two sections would claim one file. An earlier adoption may have left its section as a comment. */
static bool group_names_unit(const struct init *x, const char *unit)
{
    _cleanup_free_ char *directory = xasprintf("%s/conf.d", x->request.group);
    _cleanup_free_ char *section = xasprintf("[unit %s]", unit);
    const struct tree_span confs = tree_below(&x->old_files, bytes_str(directory));

    for (const struct tree_entry *e = confs.first; e < confs.end; e++) {
        if (bytes_find(e->value, bytes_str(section), 0) < e->value.len) {
            return true;
        }
    }
    return false;
}

static int draft_new_service(struct adopt *a, struct adopted_host *hosts)
{
    struct init *x = &a->x;
    struct server *first = x->servers;
    _cleanup_free_ char *directory = xasprintf("%s/%s", x->site, x->request.group);
    const struct adoption_input in = {
        .group = x->request.group, .hosts = hosts, .n_hosts = x->n_servers, .may_share = true};

    for (size_t i = 0; i < x->n_servers; i++) {
        hosts[i].survey = &x->servers[i].survey;
    }
    for (const struct server *s = first + 1; s < first + x->n_servers; s++) {
        service_head_narrow(&first->survey.program, &s->survey.program, s->survey.host,
            &first->survey.originals.memory);
    }
    if (first->survey.program.unit != NULL && group_names_unit(x, first->survey.program.unit)) {
        first->survey.program.is_enabled = false;
    }
    first->adoption.service =
        adoption_choose_name(&first->survey.originals, directory, group_of(a), &x->error);
    if (first->adoption.service == NULL ||
        adoption_make(&first->adoption, &in, &first->survey.program, &x->error) < 0) {
        return -EINVAL;
    }
    return init_check_is_new(x, &first->adoption);
}

static void read_old_secrets(struct init *x)
{
    _cleanup_shaped_ struct shaped all = {0};

    (void)site_secrets_read(&all, x->secrets, NULL); /* not each operator has them */
    for (size_t i = 0; i < all.values.n; i++) {
        const struct tree_entry *e = &all.values.entries[i];

        tree_add(
            &x->old_secrets, (struct tree_entry){.key = bytes_skip(e->key, 1), .value = e->value});
    }
    (void)tree_sort(&x->old_secrets);
}

static int draft_changes(struct adopt *a, struct adopted_host *hosts)
{
    struct init *x = &a->x;
    const char *group = x->request.group, *service = a->owner.service;
    const bool is_live = live_version_has(&a->store, group, service);
    struct adoption_input in = {.group = group,
        .hosts = hosts,
        .root = a->owner.root,
        .files = &x->old_files,
        .secrets = &x->old_secrets,
        .live = &a->store.last};
    bool has_member = false;

    read_old_secrets(x);
    for (struct server *s = x->servers; s < x->servers + x->n_servers; s++) {
        const bool needs_live = is_live && is_member(a, s->survey.host);

        s->why_skipped =
            needs_live ? live_version_why_not_on(&a->store, group, service, s->survey.host) : NULL;
        if (s->why_skipped == NULL) {
            hosts[in.n_hosts++] =
                (struct adopted_host){.survey = &s->survey, .runs_live_version = needs_live};
        }
        has_member = has_member || needs_live;
    }
    in.may_share = has_member && a->unread.n == 0 && in.n_hosts == x->n_servers;
    x->servers->adoption.service = xstrdup(service);
    return in.n_hosts > 0 ? adoption_make(&x->servers->adoption, &in, NULL, &x->error) : 0;
}

static int draft_files(struct adopt *a)
{
    _cleanup_free_ struct adopted_host *hosts = xcalloc(a->x.n_servers + 1, sizeof(*hosts));
    const int rc = a->owner.service != NULL ? draft_changes(a, hosts) : draft_new_service(a, hosts);

    if (rc < 0) {
        return rc;
    }
    return init_add(&a->x, &a->x.servers->adoption);
}

static int draft_jobs_of(struct adopt *a, struct server *s)
{
    struct init *x = &a->x;
    const struct site_group *g = group_of(a);
    _cleanup_free_ char *directory = xasprintf("%s/%s", x->site, x->request.group);
    _cleanup_free_ char *name = xasprintf("%s-%s", a->path, s->survey.host);
    bool is_named = false;
    const char *owner = site_owner_on_host(g, a->path, s->survey.host, &is_named);

    if (owner != NULL && is_named) {
        s->why_skipped = xasprintf("the service %s has its crontab; add further jobs there", owner);
        return 0;
    }
    if (owner != NULL) {
        return err_set(&x->error, -EINVAL,
            "%s/conf.d/%s.conf has %s for all hosts of the group. If it is meant for another host "
            "than %s, add only_on = NAME below its [service]",
            x->request.group, owner, a->path, s->survey.host);
    }
    json_decref(s->survey.originals.managed);
    s->survey.originals.managed = g != NULL ? json_copy(g->dests) : NULL;
    (void)json_object_del(s->survey.originals.managed, a->path);
    s->adoption.service = adoption_choose_cron_name(name, directory);
    if (cron_move_make(&s->adoption, &s->survey, x->request.group, &s->move, &x->error) < 0) {
        err_prefix(&x->error, "%s", s->survey.host);
        return -EINVAL;
    }
    if (s->move.n_jobs == 0) {
        return 0;
    }
    return init_check_is_new(x, &s->adoption) < 0 ? -EINVAL : init_add(x, &s->adoption);
}

static int draft(struct adopt *a)
{
    struct init *x = &a->x;
    int rc = 0;

    for (size_t i = 0; i < x->n_servers && x->request.wants_jobs && rc == 0; i++) {
        rc = draft_jobs_of(a, &x->servers[i]);
    }
    if (x->request.wants_jobs) {
        return rc;
    }
    a->owner = site_owner_find(group_of(a), a->path, x->servers->survey.originals.top_dir != NULL);
    rc = heed_store(a);
    if (rc != 0) {
        return rc;
    }
    return draft_files(a);
}

static int look(const struct cli *cli, struct adopt *a)
{
    int rc = list_servers(a);

    if (rc != 0) {
        return rc;
    }
    rc = init_begin(&a->x);
    if (rc != 0) {
        return rc;
    }
    rc = survey_servers(cli, a);
    if (rc != 0) {
        return rc;
    }
    (void)live_version_read(&a->store, cli->rpc, &a->store_error);
    return 0;
}

/* Only a survey tells the names of the hosts, and it leaves out what the group manages already. So
 * a group other than the usual one needs a second survey. */
static int look_with_own_group(const struct cli *cli, struct adopt *a, char **ret_group)
{
    const bool has_cluster = cli->standing != CLI_OTHER;
    struct init_request request = a->x.request;
    const int rc = look(cli, a);

    if (rc != 0) {
        return rc;
    }
    request.group = *ret_group = adopted_group_choose(a, has_cluster, &a->x.error);
    if (request.group == NULL) {
        return -EINVAL;
    }
    if (strcmp(request.group, a->x.request.group) == 0) {
        return 0;
    }
    adopt_deinit(a);
    *a = (struct adopt){.x.request = request};
    return look(cli, a);
}

static int run_adopt(struct cli *cli, const struct args *args)
{
    const bool names_site = args->n_words > 1, names_group = args_has(args, FLAG_FOR_GROUP);
    /* A script that names the directory may add its own line. */
    _cleanup_free_ char *line = names_site ? xstrdup("") : chosen_cluster_line(cli), *group = NULL;
    const struct init_request request = {
        .directory = names_site ? args->words[1] : site_place_default(),
        .from = args->words[0],
        .group = names_group ? args->values[FLAG_FOR_GROUP] : INIT_USUAL_GROUP,
        .conf_line = line,
        .wants_jobs = args_has(args, FLAG_AS_JOBS)};
    _cleanup_(adopt_deinit) struct adopt a = {.x.request = request};
    int rc;

    if (!names_site && site_place_check_certain(&a.x.error) < 0) {
        return cmd_fail(-EINVAL, &a.x.error);
    }
    rc = names_group ? look(cli, &a) : look_with_own_group(cli, &a, &group);
    if (rc == 0) {
        rc = draft(&a);
    }
    if (rc == 0 && a.x.files.n + a.x.new_secrets.n > 0) {
        rc = init_write(&a.x);
    }
    if (rc != 0) {
        err_prefix(&a.x.error, "nothing is written");
        return cmd_fail(rc, &a.x.error);
    }
    return adopt_report(cli, &a);
}

const struct command cmd_adopt = {
    .name = "adopt",
    .usage = "[HOSTS:]PATH [DIRECTORY]",
    .summary = "copy the files of your servers into a site, without changing any",
    .details = "It reads PATH on each host with your ssh and sudo, and adds a service to a new\n"
               "or existing site. Files that most hosts share go into GROUP/files, and the\n"
               "rest into GROUP/hosts/HOST. What packages ship is left out. Private files\n"
               "become secrets, in DIRECTORY-secrets. For a known program, the service gets\n"
               "check, reload and verify. The command runs check and verify on each host.\n"
               "\n"
               "For a path that the site has, it fetches what has changed on the hosts.\n"
               "Without --group, it takes the group that has the path, or else the only\n"
               "group that the hosts share.\n"
               "\n"
               "With --jobs, PATH is /var/spool/cron/crontabs/USER, /etc/cron.d/NAME or\n"
               "/etc/crontab. Each host's lines become its jobs. A line stays in cron if it\n"
               "runs each minute, cannot move exactly, or may hold a password.\n",
    .flags = {FLAG(FOR_GROUP), FLAG(AS_JOBS)},
    .run = run_adopt,
};
