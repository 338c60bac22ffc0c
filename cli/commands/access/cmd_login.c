/* decree login. Every command needs its parts, so they are in cli/login. */
#include "access_commands.h"
#include "login.h"

const struct command cmd_login = {
    .name = "login",
    .usage = "[NAME|TOKEN]",
    .summary = "log in, for later commands at any member of the cluster",
    .details = "Asks for the password. Keeps a token in ~/.config/decree/login, but not the\n"
               "password. The token ends by itself after a day without use, and when the\n"
               "password changes.\n"
               "\n"
               "With a TOKEN of decree token create --for USER, it keeps a certificate and the\n"
               "endpoints in ~/.config/decree/credentials. Later commands need no flags, and\n"
               "renew the certificate. Remove ~/.config/decree to log out. With - for TOKEN,\n"
               "it reads the token from standard input.\n"
               "\n"
               "Logins at other clusters stay. --to or --endpoints chooses among them, and\n"
               "otherwise the newest certificate serves. XDG_CONFIG_HOME replaces ~/.config.\n"
               "\n"
               "A login keeps the hosts of --ssh. Without an argument, --to makes a login the\n"
               "default, and --ssh changes its SSH hosts.\n"
               "\n"
               "For CI, --print gives the same login as a single value. Any command uses it if\n"
               "it is in the variable DECREE_LOGIN.\n",
    .flags = {FLAG(PRINT_LOGIN)},
    .run = login_run,
};
