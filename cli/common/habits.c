/* Some of the words are real commands, which concern single keys. */
#include "habits.h"

#include <string.h>

#include "alloc.h"

const char *habit_of_command(const char *words)
{
    static const char *const habits[][2] = {
        {"logs", "decree why shows the output of a failure, and decree log lists the applies"},
        {"logout", "To log out, remove ~/.config/decree"},
        {"install", "decree install-hosts installs Decree over SSH"},
        {"diff", "To see what a site would change: decree plan, or decree site diff DIRECTORY"},
        {"revert", "To return to the previous version of the site: decree rollback"},
        {"drift", "decree hosts names the edited hosts, and decree plan their files"},
        {"reload",
            "decree apply reloads each program whose files change.\n"
            "decree restart restarts a program, which may cut off requests"},
        {"drain",
            "With the option drain, a service leaves its balancer while it changes.\n"
            "To take a backend out by hand, see the guide docs/guides/proxies.md"},
        {"completion",
            "The packages and decree install-hosts install the completion for bash, zsh and fish"},
        {"hosts remove", "To remove a host that is gone: decree hosts forget HOST"},
        {"hosts rm", "To remove a host that is gone: decree hosts forget HOST"},
        {"hosts delete", "To remove a host that is gone: decree hosts forget HOST"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(habits); i++) {
        if (strcmp(words, habits[i][0]) == 0) {
            return habits[i][1];
        }
    }
    return NULL;
}

const char *habit_of_flag(const char *command, const char *flag)
{
    static const char *const habits[][2] = {
        {"out", "plans are not saved. decree apply makes its own plan, and asks before it writes"},
        {"check", "for a dry run on the hosts, use decree plan"},
        {"auto-approve", "use --yes"},
        {"detailed-exitcode", "decree diff exits with 1 if the site differs from the live version"},
    };
    const bool is_of_site = strcmp(command, "apply") == 0 || strcmp(command, "plan") == 0 ||
        strcmp(command, "rollback") == 0;

    if (strcmp(flag, "json") == 0) {
        return "use -o json";
    }
    for (size_t i = 0; i < ARRAY_SIZE(habits) && is_of_site; i++) {
        if (strcmp(flag, habits[i][0]) == 0) {
            return habits[i][1];
        }
    }
    return NULL;
}
