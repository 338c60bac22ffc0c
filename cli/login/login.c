/* A kept login is a file in the user's home, readable by nobody else:
 *
 *     {"endpoints": "http://…", "token": "…", "members": […], "ca": "…", "cacert": "…"}
 *
 * Another cluster must not see the token (login_reach.h). A login with a token for joining
 * keeps a certificate beside this file (kept_logins.h). */
#include "login.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "alloc.h"
#include "cert.h"
#include "commands.h"
#include "escape.h"
#include "file.h"
#include "host_login.h"
#include "kept_logins.h"
#include "login_reach.h"
#include "login_variable.h"
#include "named_login.h"
#include "this_host.h"
#include "tunnel.h"

#define SHUT_OUT_ADVICE                                                                            \
    "only root can use the login of this host. Run the command with sudo, or ask for a login of "  \
    "your own: decree token create --for USER"

enum { PASSWORD_LINE_MAX = 1024 };

/* ---- passwords ---- */

void login_forget(char **password)
{
    if (*password != NULL) {
        explicit_bzero(*password, strlen(*password));
        free(*password);
        *password = NULL;
    }
}

static char *read_line(const char *prompt)
{
    char line[PASSWORD_LINE_MAX] = "";
    struct termios shown, hidden;
    bool is_terminal = tcgetattr(STDIN_FILENO, &shown) == 0;
    char *copy;

    if (is_terminal) {
        hidden = shown;
        hidden.c_lflag &= ~(tcflag_t)ECHO;
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
        (void)fprintf(stderr, "%s: ", prompt);
    }
    if (fgets(line, sizeof(line), stdin) == NULL) {
        line[0] = '\0';
    }
    if (is_terminal) {
        (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
        (void)fputc('\n', stderr);
    }
    line[strcspn(line, "\n")] = '\0';
    copy = xstrdup(line);
    explicit_bzero(line, sizeof(line));
    return copy;
}

int login_read(
    const char *text, bool is_new, char **ret_name, char **ret_password, struct err *reterr)
{
    const char *colon = strchr(text, ':');
    _cleanup_free_ char *prompt = NULL;
    _cleanup_password_ char *again = NULL;

    *ret_password = NULL;
    if (colon != NULL) {
        *ret_name = xstrndup(text, (size_t)(colon - text));
        *ret_password = xstrdup(colon + 1);
        return 0;
    }
    *ret_name = xstrdup(text);
    prompt = xasprintf("%s of %s", is_new ? "New password" : "Password", text);
    *ret_password = read_line(prompt);
    if ((*ret_password)[0] == '\0') {
        return err_set(reterr, -EINVAL,
            "there is no password: type it, or give it as a line of standard input");
    }
    if (is_new && isatty(STDIN_FILENO) == 1) {
        again = read_line("The same again");
        if (strcmp(again, *ret_password) != 0) {
            return err_set(reterr, -EINVAL, "the two passwords differ: nothing was changed");
        }
    }
    return 0;
}

int login_authenticate(struct cli *cli, const char *user, struct err *reterr)
{
    _cleanup_free_ char *name = NULL;
    _cleanup_password_ char *password = NULL;
    json_auto_t *reply = NULL;
    int r = login_read(user, false, &name, &password, reterr);

    if (r == 0) {
        r = rpc_call(cli->rpc, V3_READ, "/auth/authenticate",
            json_pack("{s:s, s:s}", "name", name, "password", password), &reply, reterr);
    }
    if (r == 0) {
        free(cli->token);
        cli->token = xstrdup(v3_text(reply, "token"));
        rpc_set_token(cli->rpc, cli->token);
        rpc_set_login(cli->rpc, name, password, false);
    }
    return r;
}

/* ---- the kept login ---- */

static int take_kept_token(struct cli *cli, struct err *reterr)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_PASSWORD);

    for (size_t i = 0; i < places.n; i++) {
        json_auto_t *kept = kept_login_read(places.items[i]);

        if (login_reach_covers(cli, kept)) {
            const char *ssh_hosts = v3_text(kept, LOGIN_SSH_HOSTS);

            cli->token = xstrdup(v3_text(kept, "token"));
            rpc_set_token(cli->rpc, cli->token);
            return ssh_hosts[0] != '\0' && !cli->is_offline ? tunnel_use(ssh_hosts, reterr) : 0;
        }
    }
    return 0;
}

static int keep(const struct cli *cli, struct err *reterr)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_PASSWORD);
    _cleanup_free_ char *ssh_hosts = tunnel_hosts();
    json_auto_t *kept = json_pack("{s:s, s:s, s:s}", "endpoints", cli->endpoints, "token", cli->token,
        LOGIN_SSH_HOSTS, ssh_hosts);

    login_reach_note(cli, kept);
    for (size_t i = 0; i < places.n; i++) {
        json_auto_t *earlier = kept_login_read(places.items[i]);

        if (login_reach_covers(cli, earlier)) {
            kept_login_remove(places.items[i], LOGIN_PASSWORD);
        }
    }
    return kept_logins_add_password(kept, reterr);
}

static void say_cluster(const char *kind)
{
    const struct cluster_name name = named_login_learn(kind);

    if (name.text[0] != '\0') {
        (void)printf("This is the cluster %s. To choose it, add --to %s\n", name.text, name.text);
    }
}

/* ---- certificates ---- */

static bool find_in(struct cli *cli, const char *parent)
{
    struct credentials *c = &cli->credentials;
    _cleanup_free_ char *saved = NULL;

    credentials_deinit(c);
    if (parent == NULL || !credentials_init(c, parent)) {
        return false;
    }
    saved = credentials_endpoints(c);
    free(c->endpoints);
    c->endpoints = TAKE_PTR(saved);
    return true;
}

/* Are the command's endpoints among the known endpoints of the certificate? */
static bool is_kept_cluster(const struct cli *cli)
{
    _cleanup_free_ char *first = xstrndup(cli->endpoints, strcspn(cli->endpoints, ","));

    return cli->credentials.endpoints != NULL &&
        (!cli->endpoints_given || strstr(cli->credentials.endpoints, first) != NULL);
}

/* A member may be newer than the certificate. But root on a member of the same cluster stays root.
 * member_ca may be NULL. */
static bool belongs_to_cluster(const struct cli *cli, const char *member_ca)
{
    if (is_kept_cluster(cli)) {
        return true;
    }
    if (!cli->endpoints_given || !login_reach_ca_fits(cli->endpoints, cli->credentials.ca)) {
        return false;
    }
    return member_ca == NULL || !login_reach_ca_fits(cli->endpoints, member_ca);
}

/* The next question of the credentials goes to these endpoints first. */
static void prefer_endpoints(struct credentials *c, const char *endpoints)
{
    free(c->members);
    c->members = xstrdup(endpoints);
}

/* The agent's option `endpoints` wins over the members that the agent has learnt. */
static bool find_agent(struct cli *cli)
{
    const char *configured = this_host_setting(cli->host, HOST_ENDPOINTS);
    struct credentials *c = &cli->credentials;
    char *all;

    if (!find_in(cli, this_host_agent_dir(cli->host))) {
        return false;
    }
    if (configured != NULL) {
        prefer_endpoints(c, configured);
        all = credentials_endpoints(c);
        free(c->endpoints);
        c->endpoints = all;
    }
    return true;
}

static void use(struct cli *cli, const struct args *args, const char *endpoints, struct tls_files tls)
{
    cli->tls = args_has(args, FLAG_USER) ? tls_files_of(tls.ca, NULL, NULL) : tls;
    cli->endpoints = cli->endpoints_given || endpoints == NULL ? cli->endpoints : endpoints;
}

/* Known endpoints come first, since each test of a CA takes a connection. */
static bool find_kept(struct cli *cli, const char *member_ca)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);

    for (size_t i = 0; i < places.n; i++) {
        if (find_in(cli, places.items[i]) && is_kept_cluster(cli)) {
            return true;
        }
    }
    for (size_t i = 0; i < places.n; i++) {
        if (find_in(cli, places.items[i]) && belongs_to_cluster(cli, member_ca)) {
            return true;
        }
    }
    return false;
}

/* An endpoint that the login does not know has just answered without its tunnel. */
static int open_kept(struct cli *cli, struct err *reterr)
{
    _cleanup_free_ char *ssh_hosts = kept_login_load(&cli->credentials, LOGIN_SSH_HOSTS);
    int r;

    if (cli->is_offline) {
        return 0;
    }
    r = tunnel_use(is_kept_cluster(cli) ? ssh_hosts : NULL, reterr);
    if (r == 0) {
        (void)credentials_refresh(&cli->credentials, NULL); /* the command reports failures */
    }
    return r;
}

static int find_on_host(struct cli *cli, const struct args *args, bool takes_kept, struct err *reterr)
{
    struct credentials *c = &cli->credentials;
    struct tls_files tls, member = {0};
    const char *endpoints = this_host_endpoints(cli->host, &tls);
    bool is_member = this_host_member_files(cli->host, cli->endpoints, &member);
    int r = 0;

    if (takes_kept && find_kept(cli, member.ca)) {
        if (cli->endpoints_given && login_reach_is_all_tls(cli->endpoints)) {
            prefer_endpoints(c, cli->endpoints);
        }
        cli->standing = cli->endpoints_given ? CLI_OTHER : CLI_OF_LOGIN;
        r = open_kept(cli, reterr);
        use(cli, args, c->endpoints, credentials_files(c));
    } else if (is_member) {
        /* `status` calls all members, so a user of the socket needs the certificate too. */
        cli->standing = cli->endpoints_given ? CLI_OTHER : CLI_OF_MEMBER;
        use(cli, args, endpoints, member);
    } else if (find_agent(cli) && belongs_to_cluster(cli, NULL)) {
        cli->standing = args_has(args, FLAG_USER) ? CLI_OTHER : CLI_OF_AGENT;
        use(cli, args, c->endpoints, credentials_files(c));
    } else {
        if (!cli->endpoints_given) {
            cli->standing = this_host_is_closed(cli->host) ? CLI_SHUT_OUT : CLI_OTHER;
            cli->endpoints = endpoints != NULL ? endpoints : cli->endpoints;
        }
        host_login_fill_settings(cli, args_has(args, FLAG_USER));
    }
    return r;
}

/* Without a kept login for this cluster, the member or the agent of this host may belong to it. */
static int find_named(
    struct cli *cli, const struct args *args, const char *cluster, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf others = {0};
    struct credentials *c = &cli->credentials;
    const char *fallback = cli->endpoints;
    const size_t n_found = named_login_find(cluster, c, &others);

    if (n_found == 1) {
        const int r = c->cert != NULL ? open_kept(cli, reterr) : 0;

        cli->standing = CLI_OF_LOGIN;
        use(cli, args, c->endpoints, credentials_files(c));
        return r;
    }
    if (n_found > 1) {
        return err_set(reterr, -EINVAL,
            "several of your clusters have a member %s: %s. Name the cluster, or another member", cluster,
            strbuf_cstr(&others));
    }
    (void)tunnel_use(NULL, NULL);
    (void)find_on_host(cli, args, false, NULL);
    if (others.len == 0 || cli->endpoints != fallback) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "you have no login for a cluster named %s, only for %s. Log in there with decree login, "
        "or let root name the cluster with decree site cluster",
        cluster, strbuf_cstr(&others));
}

int login_find_credentials(
    struct cli *cli, const struct args *args, const char *cluster, struct err *reterr)
{
    const char *word = getenv(LOGIN_VARIABLE);
    /* A pull request from a fork gets no secrets, and may still run decree check. */
    const bool is_set = word != NULL && (word[0] != '\0' || !cli->is_offline);
    /* The command that makes a new value must work while the old value is broken. */
    const bool has_variable = is_set && !args_has(args, FLAG_PRINT_LOGIN);
    const bool is_given = has_variable || cli->endpoints_given || cli->tls.cert != NULL;

    if (cli->acts_as_host && cli->tls.ca == NULL && cli->tls.cert == NULL) {
        return find_on_host(cli, args, false, reterr);
    }
    if (cluster != NULL && !is_given) {
        return find_named(cli, args, cluster, reterr);
    }
    if (cli->tls.ca != NULL || cli->tls.cert != NULL) {
        host_login_fill_settings(cli, has_variable || args_has(args, FLAG_USER));
        return 0;
    }
    if (!has_variable) {
        return find_on_host(cli, args, true, reterr);
    }
    if (login_variable_read(word, &cli->credentials, reterr) < 0) {
        return -EINVAL;
    }
    cli->standing = CLI_OF_VARIABLE;
    use(cli, args, cli->credentials.endpoints, credentials_files(&cli->credentials));
    return 0;
}

/* The next command need not wait for a dead SSH host. */
void login_end(const struct cli *cli)
{
    _cleanup_free_ char *kept = kept_login_load(&cli->credentials, LOGIN_SSH_HOSTS);

    if (kept[0] != '\0' && !cli->is_offline && tunnel_is_used() && getenv(TUNNEL_VARIABLE) == NULL) {
        (void)kept_login_save_tunnel(&cli->credentials, NULL);
    }
}

static void advise_on_way(const struct cli *cli)
{
    const bool is_from_afar = cli->standing == CLI_OF_LOGIN || cli->standing == CLI_OF_VARIABLE ||
        (cli->standing == CLI_OTHER && strstr(cli->endpoints, "unix:") == NULL);

    if (cli->rpc != NULL && v3_client_doubts_token(rpc_client(cli->rpc))) {
        (void)fputs("decree: a restored etcd never answers an earlier login. If etcd was restored "
                    "or rebuilt, log in again with decree login NAME\n",
            stderr);
    } else if (tunnel_is_used()) {
        _cleanup_free_ char *why = tunnel_explain();

        text_printf(stderr, "decree: %s\n", why);
    } else if (is_from_afar && (cli->rpc == NULL || !rpc_has_answer(cli->rpc))) {
        (void)fputs("decree: if only SSH reaches your servers, add --ssh HOST\n", stderr);
    }
}

void login_advise(const struct cli *cli, int exit_code)
{
    if (exit_code == EXIT_UNREACHABLE) {
        advise_on_way(cli);
    }
    if (exit_code == EXIT_REFUSED) {
        host_login_explain_denial(cli);
    }
    if (cli->standing == CLI_SHUT_OUT && exit_code == EXIT_UNREACHABLE) {
        (void)fputs("decree: " SHUT_OUT_ADVICE "\n", stderr);
    } else if (cli->standing == CLI_OF_MEMBER && exit_code == EXIT_UNREACHABLE) {
        (void)fputs(
            "decree: the member on this host may be stopped, or wait for other members. Its "
            "log says why; under systemd: systemctl status decreed\n",
            stderr);
    } else if (cli->standing == CLI_OF_VARIABLE && exit_code == EXIT_UNREACHABLE &&
        !cli->endpoints_given) {
        (void)fputs("decree: " LOGIN_VARIABLE " knows only the members of its first day. Name a "
                    "later member with --endpoints or DECREE_ENDPOINTS\n",
            stderr);
    } else if (cli->standing == CLI_OF_AGENT && cmd_was_denied()) {
        (void)fputs("decree: this host has only its agent's permissions. Run the command as root on "
                    "a member, or with a login of your own\n",
            stderr);
    }
}

bool login_is_missing(const struct cli *cli)
{
    if (cli->standing != CLI_SHUT_OUT || cli->token != NULL || !this_host_is_secured(cli->host)) {
        return false;
    }
    /* Root may have switched authentication off, and added a listener without TLS. */
    return rpc_call(cli->rpc, V3_READ, "/cluster/member/list", json_object(), NULL, NULL) != 0;
}

static int parse_user_token(const char *text, struct join_token *ret, struct err *reterr)
{
    int r = join_token_parse(text, ret, reterr);

    return r != 0 || ret->kind == JOIN_USER
        ? r
        : err_set(reterr, -EINVAL,
              "this token is for decreed --join: decree token create --for USER makes a token for "
              "a login");
}

/* Only the value goes to standard output, so that a script can pass it on. */
int login_print(const struct cli *cli, const char *text)
{
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_password_ char *word = NULL;
    _cleanup_err_ struct err e = {0};
    int r = parse_user_token(text, &token, &e);

    r = r != 0 ? r : login_variable_make(&token, &word, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    (void)fputs("Keep this value secret, in the variable " LOGIN_VARIABLE ".\n", stderr);
    return cmd_say(cli, json_pack("{s:s}", "login", word), "%s\n", word);
}

static int login_with_token(const char *text)
{
    _cleanup_free_ char *cert = NULL;
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_credentials_ struct credentials c = {0};
    _cleanup_err_ struct err e = {0};
    struct cert_facts facts = {0};
    int r = parse_user_token(text, &token, &e);

    r = r != 0 ? r : kept_logins_join(&token, &c, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    cert = file_load(c.dir, CREDENTIALS_CERT);
    (void)cert_read(cert, &facts);
    (void)printf("Logged in as %s at %s\nOther programs need: --cacert %s --cert %s --key %s\n",
        facts.name, c.endpoints, c.ca, c.cert, c.key);
    say_cluster(LOGIN_CERTIFICATE);
    return EXIT_DONE;
}

/* ---- commands ---- */

int login_begin(struct cli *cli, const struct args *args, struct err *reterr)
{
    int r;

    if (!args_has(args, FLAG_USER)) {
        r = cli->standing != CLI_OF_VARIABLE ? take_kept_token(cli, reterr) : 0;
        host_login_offer(cli);
        return r;
    }
    r = login_authenticate(cli, args->values[FLAG_USER], reterr);
    if (r == V3_REFUSED && reterr->cause == DECREE_EAUTH_NOT_ENABLED) {
        err_clear(reterr);
        return 0;
    }
    return r;
}

static int login_with_password(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    const char *user = args->words[0];
    int r = login_authenticate(cli, user, &e);

    if (r == 0 && cli->cluster != NULL) {
        r = cluster_name_expect(cli->rpc, cli->cluster, &(struct cluster_name){0}, &e);
    }
    r = r != 0 ? r : keep(cli, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    (void)printf("Logged in as %.*s at %s\n", (int)strcspn(user, ":"), user, cli->endpoints);
    say_cluster(LOGIN_PASSWORD);
    return EXIT_DONE;
}

bool login_is_token(const char *word)
{
    enum { NAME_BYTES_MAX = 64 }; /* a cut token should not be taken for a name */

    if (strcmp(word, "-") == 0) {
        return true;
    }
    return strncmp(word, "decree-", 7) == 0 && strcspn(word, ":") > NAME_BYTES_MAX;
}

static int prefer_login(struct cli *cli)
{
    _cleanup_err_ struct err e = {0};
    struct cluster_name name;
    int r;

    if (cli->standing != CLI_OF_LOGIN || cli->credentials.dir == NULL) {
        return cmd_fail(err_set(&e, -EINVAL, "you have no login with a certificate: give a NAME or a TOKEN"), &e);
    }
    r = cluster_name_read(cli->rpc, &name, &e);
    r = r != 0 ? r : kept_login_save_tunnel(&cli->credentials, &e);
    r = r != 0 ? r : kept_logins_prefer(&cli->credentials, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    text_printf(stdout, "Commands without --to now go to %s%s\n", name.text[0] != '\0' ? name.text : cli->endpoints,
        tunnel_is_used() ? ", through SSH" : "");
    return EXIT_DONE;
}

/* --endpoints takes the place of the token's addresses. */
static int redeem(const struct cli *cli, const struct args *args, const char *word)
{
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_password_ char *text = NULL;
    _cleanup_err_ struct err e = {0};
    int r = parse_user_token(word, &token, &e);

    r = r != 0 ? r : tunnel_use(NULL, &e);
    if (r != 0) {
        return cmd_fail(r, &e);
    }
    if (args_has(args, FLAG_ENDPOINTS) && login_reach_is_all_tls(args->values[FLAG_ENDPOINTS])) {
        free(token.endpoints);
        token.endpoints = xstrdup(args->values[FLAG_ENDPOINTS]);
    }
    text = join_token_format(&token);
    return args_has(args, FLAG_PRINT_LOGIN) ? login_print(cli, text) : login_with_token(text);
}

static int log_in(struct cli *cli, const struct args *args)
{
    _cleanup_password_ char *line = strcmp(args->words[0], "-") == 0 ? read_line("Token") : NULL;
    const char *word = line != NULL ? line : args->words[0];

    if (login_is_token(args->words[0])) {
        return redeem(cli, args, word);
    }
    if (args_has(args, FLAG_PRINT_LOGIN)) {
        _cleanup_err_ struct err e = {0};

        return cmd_fail(
            err_set(&e, -EINVAL, "--print needs a token: decree token create --for USER"), &e);
    }
    return login_with_password(cli, args);
}

int login_run(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};

    if (args->n_words > 0) {
        return log_in(cli, args);
    }
    if (args_has(args, FLAG_TO) || args_has(args, FLAG_SSH)) {
        return prefer_login(cli);
    }
    return cmd_fail(err_set(&e, -EINVAL, "not enough arguments: decree login NAME|TOKEN"), &e);
}
