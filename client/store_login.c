/* The file STATEDIR/members has two lines: the endpoints at the start, and the members that were
 * found through them. So a daemon finds its store after all members were replaced. Without
 * credentials, other endpoints may name another store, and the file has no meaning then. */
#include "store_login.h"

#include <errno.h>
#include <fcntl.h>

#include "file.h"
#include "log.h"

/* `decree connect` has no privilege, and leads only to the addresses of this cluster. */
static void publish_members(const struct store_login *l, const char *members)
{
    static const struct file_attrs public = {0644, (uid_t)-1, (gid_t)-1};
    _cleanup_close_ int dir = open(PUBLIC_RUN_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _cleanup_free_ char *text = xasprintf("%s,%s", l->endpoints, members);

    if (l->is_public && dir >= 0) {
        (void)file_replace_at(dir, CREDENTIALS_MEMBERS, bytes_str(text), &public, NULL);
    }
}

static void set_members(struct store_login *l, char *members_consume)
{
    free(l->members);
    l->options.members = l->members = members_consume;
    publish_members(l, l->members);
}

static bool is_listed(const char *list, const char *endpoint)
{
    _cleanup_str_list_ struct str_list all = str_list_split(list != NULL ? list : "");

    return names_find(all.items, all.n, endpoint) >= 0;
}

/* Behind a proxy the members may be out of reach, so commands must try the proxy first. */
static void share_members(struct store_login *l, const char *members)
{
    struct credentials *c = &l->credentials;
    const char *used = v3_client_endpoint(l->client);
    bool is_proxy = !is_listed(members, used) && !is_listed(c->relays, used);
    _cleanup_free_ char *before = c->members;

    c->members = is_proxy ? xasprintf("%s,%s", used, members) : xstrdup(members);
    if (before != NULL && strcmp(before, c->members) != 0) {
        credentials_renewer_hurry(l->renewer); /* the removal of a member replaces the CA */
    }
}

static void on_members(void *data, const char *members)
{
    struct store_login *l = data;
    _cleanup_close_ int dir =
        l->is_read_only ? -1 : open(l->state_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    _cleanup_free_ char *text = NULL;
    int rc;

    set_members(l, xstrdup(members));
    if (l->has_joined) {
        share_members(l, members);
    }
    text = xasprintf("%s\n%s\n", l->endpoints, l->has_joined ? l->credentials.members : members);
    /* Not synced: the next start can learn the members again. */
    rc = file_write_at(dir, CREDENTIALS_MEMBERS, bytes_str(text));
    if (rc < 0 && dir >= 0) {
        log_warn("cannot write %s/" CREDENTIALS_MEMBERS ": %s", l->state_dir, strerror(-rc));
    }
}

static void load_members(struct store_login *l, bool is_any_list)
{
    _cleanup_free_ char *text = file_load(l->state_dir, CREDENTIALS_MEMBERS);
    struct bytes rest = bytes_str(text != NULL ? text : "");
    bool is_of_endpoints = bytes_is(bytes_cut(&rest, '\n'), l->endpoints);
    struct bytes members = bytes_cut(&rest, '\n');

    if ((is_of_endpoints || is_any_list) && members.len > 0) {
        set_members(l, xstrndup((const char *)members.data, members.len));
    }
}

/* A host with credentials starts also if a new token fails: the token may come from a unit file
 * that is the same on all hosts. */
static int join(struct store_login *l, const struct store_login_spec *spec, struct err *reterr)
{
    struct credentials *c = &l->credentials;
    _cleanup_err_ struct err e = {0};
    int rc;

    l->has_joined = credentials_init(c, l->state_dir);
    if (spec->join.token == NULL || spec->is_read_only) {
        return 0;
    }
    if (l->has_joined && credentials_are_from(c, spec->join.token)) {
        credentials_offer_token(c, spec->join.token);
        return 0;
    }
    rc = credentials_join(c, &spec->join, &e);
    if (rc == CREDENTIALS_NAME_TAKEN && !l->has_joined) {
        return err_set(reterr, -EADDRINUSE, "%s", e.text);
    }
    if (rc != 0 && !l->has_joined) {
        return err_set(reterr, rc == V3_UNREACHABLE ? -EHOSTUNREACH : -EACCES, "%s", e.text);
    }
    if (rc != 0) {
        log_warn("cannot use the new token, and goes on with its certificate: %s", e.text);
    }
    l->has_joined = true;
    return 0;
}

static bool load_member_tls(void *data, struct tls_files *ret)
{
    struct store_login *l = data;

    return member_files_copy(&l->member_files, l->member_dir, ret);
}

static bool has_own_login(const struct v3_options *o)
{
    return o->user != NULL || o->tls.ca != NULL || o->tls.cert != NULL;
}

int store_login_open(
    struct store_login *l, uv_loop_t *loop, const struct store_login_spec *spec, struct err *reterr)
{
    struct credentials *c = &l->credentials;
    struct v3_options *o = &l->options;
    bool has_own_endpoints;
    int rc;

    *l = (struct store_login){.options = spec->options,
        .state_dir = spec->state_dir,
        .is_read_only = spec->is_read_only,
        .is_public = spec->is_public};
    rc = o->tls.ca == NULL && o->tls.cert == NULL ? join(l, spec, reterr) : 0;
    if (rc < 0) {
        return rc;
    }
    has_own_endpoints = l->has_joined && spec->endpoints_are_default && c->endpoints != NULL;
    if (l->has_joined) {
        o->tls = credentials_files(c);
        o->has_own_ca = true;
        o->relays = has_own_endpoints ? c->relays : NULL;
        l->renewer = spec->is_read_only ? NULL : credentials_renewer_new(loop, c);
    }
    if (spec->member_dir != NULL && !has_own_login(o)) {
        l->member_dir = spec->member_dir;
        o->load_member_tls = load_member_tls;
    }
    o->endpoints = l->endpoints = xstrdup(has_own_endpoints ? c->endpoints : o->endpoints);
    o->password = l->password = o->password != NULL ? xstrdup(o->password) : NULL;
    o->prefers_grpc = true;
    o->on_members = on_members;
    o->data = l;
    load_members(l, has_own_endpoints);
    return v3_client_new(loop, o, &l->client, reterr);
}

void store_login_doubt(struct store_login *l)
{
    credentials_renewer_hurry(l->renewer);
}

void store_login_close(struct store_login *l)
{
    (void)v3_client_free(l->client);
    (void)credentials_renewer_free(l->renewer);
    credentials_deinit(&l->credentials);
    member_files_deinit(&l->member_files);
    free(l->endpoints);
    free(l->members);
    free(l->password);
    *l = (struct store_login){0};
}
