/* Without --to, the newest login serves. A person sees which cluster that is, but a script would
 * write to another cluster after each new login. */
#include "chosen_cluster.h"

#include <errno.h>

#include "commands.h"
#include "escape.h"
#include "hint.h"
#include "kept_logins.h"
#include "named_login.h"

static bool has_several_logins(void)
{
    _cleanup_str_list_ struct str_list certificates = kept_logins_list(LOGIN_CERTIFICATE);
    _cleanup_str_list_ struct str_list passwords = kept_logins_list(LOGIN_PASSWORD);

    return certificates.n + passwords.n > 1;
}

void chosen_cluster_announce(struct cli *cli)
{
    struct cluster_name name = {0};

    if (cli->standing != CLI_OF_LOGIN || !has_several_logins()) {
        return;
    }
    if (cli->cluster != NULL) {
        (void)snprintf(name.text, sizeof(name.text), "%s", cli->cluster);
        text_printf(stderr, "cluster: %s\n", name.text);
    } else {
        name = named_login_learn(LOGIN_CERTIFICATE);
        cli->guess = xstrdup(name.text[0] != '\0' ? name.text : cli->endpoints);
        text_printf(stderr, "cluster: %s (your newest login; choose with --to)\n", cli->guess);
    }
    hint_set_cluster(&name);
}

int chosen_cluster_require(const struct cli *cli, struct err *reterr)
{
    if (cli->standing != CLI_OF_LOGIN || cli->cluster != NULL || isatty(STDIN_FILENO) == 1) {
        return 0;
    }
    if (!has_several_logins()) {
        return 0;
    }
    return err_set(reterr, -EINVAL,
        "you have logins for several clusters, so a script must name the one that it changes. Add "
        "--to NAME, or set " CLUSTER_VARIABLE
        ". A cluster gets its name by decree site cluster NAME. Nothing is changed");
}

int chosen_cluster_confirm(
    const struct cli *cli, const struct args *args, const char *deed, struct err *reterr)
{
    const bool is_person = isatty(STDIN_FILENO) == 1 && cli->format != OUTPUT_JSON;
    const bool needs_consent = !args_has(args, FLAG_YES) && !args_has(args, FLAG_DRY_RUN);

    if (cli->guess == NULL || !is_person || !needs_consent) {
        return 0;
    }
    text_printf(stderr, "%s %s? [y/N] ", deed, cli->guess);
    return cmd_read_yes() ? 0 : err_set(reterr, CMD_SAID_NO, "nothing is changed");
}

/* A named cluster takes only sites that list it. */
char *chosen_cluster_line(const struct cli *cli)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);
    _cleanup_free_ char *noted =
        places.n == 1 ? kept_login_name(places.items[0], LOGIN_CERTIFICATE) : xstrdup("");
    const char *name = cli->cluster != NULL ? cli->cluster : noted;

    return cluster_name_check(name, NULL) == 0 ? xasprintf("clusters = %s\n", name) : xstrdup("");
}
