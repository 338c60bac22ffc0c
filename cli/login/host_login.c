/* Each setting of the file counts, unless a flag replaces that setting. The certificate and the
 * password together are one setting, the login. Jobs run with it. It goes only to the endpoints in
 * the file, since another store must not learn the password. */
#include "host_login.h"

#include <errno.h>

#include "commands.h"
#include "escape.h"
#include "file.h"
#include "this_host.h"

enum { PASSWORD_FILE_MAX = 1024 };

static bool are_among(const char *endpoints, const char *known)
{
    _cleanup_str_list_ struct str_list all = str_list_split(known);
    _cleanup_str_list_ struct str_list asked = str_list_split(endpoints);

    for (size_t i = 0; i < asked.n; i++) {
        if (!str_list_has(&all, asked.items[i])) {
            return false;
        }
    }
    return true;
}

void host_login_fill_settings(struct cli *cli, bool has_other_login)
{
    struct tls_files file;
    const char *endpoints = this_host_endpoints(cli->host, &file);

    if (endpoints == NULL || endpoints != this_host_setting(cli->host, HOST_ENDPOINTS)) {
        return;
    }
    cli->endpoints = cli->endpoints_given ? cli->endpoints : endpoints;
    cli->tls.ca = cli->tls.ca != NULL ? cli->tls.ca : file.ca;
    if (has_other_login || cli->tls.cert != NULL || cli->tls.key != NULL) {
        return;
    }
    cli->has_host_login = are_among(cli->endpoints, endpoints);
    if (cli->has_host_login) {
        cli->tls = tls_files_of(cli->tls.ca, file.cert, file.key);
    }
}

/* Some commands need no login, so a wrong password stops nothing yet. */
void host_login_offer(struct cli *cli)
{
    const char *name = this_host_setting(cli->host, HOST_USERNAME);
    const char *path = this_host_setting(cli->host, HOST_PASSWORD_FILE);
    _cleanup_strbuf_ struct strbuf text = {0};
    char *password;

    if (!cli->has_host_login || cli->is_offline) {
        return;
    }
    if (cli->tls.cert != NULL) {
        rpc_set_login(cli->rpc, NULL, NULL, true);
    }
    if (name == NULL || path == NULL) {
        return;
    }
    if (file_read(path, PASSWORD_FILE_MAX, &text, NULL) == -EACCES) { /* it is not for this user */
        return;
    }
    password = (char *)strbuf_cstr(&text);
    password[strcspn(password, "\r\n")] = '\0';
    cli->password_file = path;
    if (password[0] != '\0') {
        rpc_set_login(cli->rpc, name, password, true);
    }
    explicit_bzero(password, text.len);
}

bool host_login_stands_in(const struct cli *cli)
{
    return cli->has_host_login && cli->token != NULL &&
        v3_client_token(rpc_client(cli->rpc)) != cli->token;
}

void host_login_explain_denial(const struct cli *cli)
{
    const struct v3_client *client;

    if (!cli->has_host_login || cli->rpc == NULL) {
        return;
    }
    client = rpc_client(cli->rpc);
    if (host_login_stands_in(cli)) {
        (void)fputs("decree: your login has ended, so the command has used the login of this host. "
                    "Log in again with decree login NAME\n",
            stderr);
    } else if (cli->token != NULL) {
        return;
    }
    if (cli->password_file != NULL && !v3_client_has_login(client)) {
        text_printf(stderr, "decree: the agent's password in %s is missing, empty or wrong\n",
            cli->password_file);
    }
}
