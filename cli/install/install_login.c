/* Which cluster do the hosts belong to, and how does the user reach it?
 *
 *     --to                      the cluster of that login
 *     a listed member or agent  its cluster
 *     a login, and no --name    a terminal is asked, and a script must choose
 *
 * A new login goes through the listed members, as the installation did. It then still works when
 * the operator closes the store's ports. An existing login keeps its way. */
#include "commands.h"
#include "escape.h"
#include "file.h"
#include "installer.h"
#include "kept_logins.h"
#include "named_login.h"
#include "tunnel.h"

enum { SSH_HOSTS_MAX = 5 }; /* each dead host costs a command its timeout */

/* ---- kept logins ---- */

/* Opens the way of x->login. Returns the id of its cluster, or 0 with an error. */
static uint64_t ask_id(struct installer *x, struct err *reterr)
{
    _cleanup_free_ char *ssh_hosts = kept_login_load(&x->login, LOGIN_SSH_HOSTS);
    const struct v3_options options = {
        .endpoints = x->login.endpoints != NULL ? x->login.endpoints : "",
        .tls = credentials_files(&x->login)};
    json_auto_t *reply = NULL;
    struct rpc *rpc = NULL;

    if (tunnel_use(x->ssh != NULL ? x->ssh : ssh_hosts, reterr) == 0 &&
        rpc_new(&options, &rpc, reterr) == 0) {
        (void)rpc_call(rpc, V3_READ, "/cluster/member/list",
            json_pack("{s:b}", "linearizable", true), &reply, reterr);
    }
    rpc_free(rpc);
    return v3_uint(json_object_get(reply, "header"), "cluster_id");
}

static bool fail_to_reach(const char *what, const struct err *e)
{
    _cleanup_free_ char *why = tunnel_explain();

    (void)install_fail(
        "%s: %s", what, e->text != NULL ? e->text : "the store does not name its cluster");
    return tunnel_is_used() && install_fail("%s", why);
}

static bool take_login(struct installer *x)
{
    _cleanup_err_ struct err e = {0};

    x->wish.has_login = ask_id(x, &e) != 0;
    return x->wish.has_login || fail_to_reach("your login does not work", &e);
}

/* Without a seed, the login reads the cluster. */
static bool login_leads_to(struct installer *x, const char *id)
{
    _cleanup_err_ struct err e = {0};
    struct install_cluster found;

    decree_assert(x->seed == NULL);
    x->wish.has_login = ask_id(x, &e) == strtoull(id, NULL, 10);
    return x->wish.has_login && install_read_cluster(x, NULL, &found) && strcmp(found.id, id) == 0;
}

static void find_login_by_id(struct installer *x, const char *id)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);

    for (size_t i = 0; i < places.n && !x->wish.has_login; i++) {
        credentials_deinit(&x->login);
        (void)credentials_init(&x->login, places.items[i]);
        x->wish.has_login = login_leads_to(x, id);
    }
}

static bool find_login_by_name(struct installer *x)
{
    _cleanup_strbuf_ struct strbuf others = {0};

    if (named_login_find(x->to, &x->login, &others) != 1 || x->login.cert == NULL) {
        return install_fail("--to %s fits no single login of yours with a certificate. List a "
                            "member of that cluster instead",
            x->to);
    }
    return take_login(x);
}

/* The word by which --to chooses this login, in the arena; "" if it is unknown. */
static const char *word_for(struct installer *x, const char *place)
{
    _cleanup_free_ char *name = kept_login_name(place, LOGIN_CERTIFICATE);
    _cleanup_free_ char *members = file_load(place, CREDENTIALS_DIR "/" LOGIN_MEMBERS);

    if (name[0] != '\0' || members == NULL) {
        return text_keep(&x->memory, name);
    }
    members[strcspn(members, ",")] = '\0';
    return text_keep(&x->memory, members);
}

static bool offer_newest_login(struct installer *x)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);
    const char *word;

    if (places.n == 0 || x->wish.name != NULL) {
        return true;
    }
    (void)credentials_init(&x->login, places.items[0]);
    word = word_for(x, places.items[0]);
    if (!install_may_ask(x)) {
        return install_fail("you have a cluster already, and none of these hosts is in it. To add "
                            "them, use --to %s. To create another cluster, name it with --name",
            word[0] != '\0' ? word : "MEMBER");
    }
    text_printf(stderr,
        "Shall these hosts join your cluster (%s)? Otherwise they found a new one. [y/N] ",
        word[0] != '\0' ? word : x->login.endpoints);
    return !cmd_read_yes() || take_login(x);
}

/* Of any listed host; or NULL. */
static const char *listed_cluster(const struct install_wish *w)
{
    for (size_t i = 0; i < w->n_hosts; i++) {
        if (w->hosts[i].cluster_id[0] != '\0') {
            return w->hosts[i].cluster_id;
        }
    }
    return NULL;
}

bool install_find_cluster(struct installer *x)
{
    const struct install_host *seed = install_choose_seed(&x->wish);
    const char *id = listed_cluster(&x->wish);

    x->wish.cluster = install_cluster_parse(&x->memory, BYTES_LITERAL(""));
    if (x->to != NULL) {
        if (!find_login_by_name(x)) {
            return false;
        }
    } else if (id != NULL) {
        find_login_by_id(x, id);
    } else if (seed == NULL && !offer_newest_login(x)) {
        return false;
    }
    x->seed = x->to == NULL ? seed : NULL;
    if (x->wish.has_login) {
        _cleanup_free_ char *names = kept_login_load(&x->login, LOGIN_SSH_NAMES);

        x->wish.ssh_names = arena_copy(&x->memory, bytes_str(names));
    }
    if (!x->wish.has_login && (seed == NULL || id == NULL)) {
        return true;
    }
    return install_read_cluster(x, "read the cluster", &x->wish.cluster);
}

/* ---- a new login ---- */

/* Adds the listed members to these hosts. The caller's. */
static char *list_ssh_hosts(struct installer *x, const char *known)
{
    _cleanup_str_list_ struct str_list all = str_list_split(known);

    install_for_each (h, &x->plan) {
        if (all.n < SSH_HOSTS_MAX && (install_makes_member(h) || h->host->role == INSTALL_MEMBER)) {
            str_list_put(&all, h->host->target);
        }
    }
    return install_join_texts((struct texts){.items = (char *const *)all.items, .n = all.n});
}

/* A login of an earlier release has no note of its members yet. */
static void note_default(struct installer *x)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);

    if (places.n == 0 || x->wish.has_login) {
        return;
    }
    if (word_for(x, places.items[0])[0] == '\0') {
        (void)named_login_learn(LOGIN_CERTIFICATE);
    }
    x->former_default = word_for(x, places.items[0]);
}

bool install_log_in(struct installer *x)
{
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_free_ char *members = list_ssh_hosts(x, "");
    _cleanup_err_ struct err e = {0};
    const char *ssh_hosts = x->ssh != NULL ? x->ssh : members;
    struct install_token t;

    note_default(x);
    if (!install_create_token(
            x, x->seed, WORDS(x, "--for", x->wish.user, "--role", "root", "--ttl", "5m"), &t)) {
        return false;
    }
    (void)join_token_parse(t.text, &token, NULL);
    credentials_deinit(&x->login);
    x->wish.has_login =
        tunnel_use(ssh_hosts, &e) == 0 && kept_logins_join(&token, &x->login, &e) == 0;
    if (!x->wish.has_login) {
        return fail_to_reach("the cluster runs, but you are not logged in", &e);
    }
    (void)named_login_learn(LOGIN_CERTIFICATE);
    return true;
}

/* ---- the end ---- */

void install_note_ssh_names(const struct installer *x)
{
    _cleanup_strbuf_ struct strbuf lines = {0};

    install_for_each (h, &x->plan) {
        strbuf_printf(&lines, "%s=%s\n", h->host->name, h->host->target);
    }
    for (struct bytes rest = x->wish.ssh_names; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');
        _cleanup_free_ char *name = xstrndup((const char *)line.data, line.len);

        name[strcspn(name, "=")] = '\0';
        if (install_answer(strbuf_bytes(&lines), name).len == 0) {
            strbuf_printf(&lines, "%.*s\n", (int)line.len, (const char *)line.data);
        }
    }
    (void)file_save(x->login.dir, LOGIN_SSH_NAMES, strbuf_bytes(&lines), NULL);
}

/* The login learns of new members, and of a new CA. */
bool install_check_login(struct installer *x)
{
    _cleanup_free_ char *known = NULL, *ssh_hosts = NULL;

    if (!take_login(x)) {
        return false;
    }
    (void)credentials_refresh_now(&x->login, NULL);
    if (!tunnel_is_used()) {
        return true;
    }
    known = tunnel_hosts();
    ssh_hosts = x->ssh != NULL ? xstrdup(known) : list_ssh_hosts(x, known);
    (void)file_save(x->login.dir, LOGIN_SSH_HOSTS, bytes_str(ssh_hosts), NULL);
    text_printf(stdout, "Your commands reach the store through SSH: %s\n", ssh_hosts);
    return true;
}

void install_advise_default(struct installer *x)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);

    for (size_t i = 1; i < places.n; i++) {
        _cleanup_free_ char *directory = xasprintf("%s/" CREDENTIALS_DIR, places.items[i]);
        const char *word = word_for(x, places.items[i]), *shown = word[0] != '\0' ? word : "MEMBER";

        if (strcmp(directory, x->login.dir) == 0) {
            text_printf(stdout,
                "This is not your default cluster, so add to each command: --to %s\n", shown);
            return;
        }
        if (x->former_default != NULL && strcmp(word, x->former_default) == 0) {
            text_printf(stdout,
                "Your default cluster has changed to these hosts, and an apply now needs --to.\n"
                "For the former default, run: decree login --to %s\n",
                shown);
            return;
        }
    }
}
