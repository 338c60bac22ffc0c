#include <stdio.h>
#include <string.h>

#include "commit.h"
#include "release.h"
#include "reload_guard.h"
#include "trial.h"

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], TRIAL_WORD) == 0) {
        return trial_main(argv);
    }
    if (argc > 2 && strcmp(argv[1], RELOAD_GUARD_WORD) == 0) {
        reload_guard_main(argv + 2);
    }
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        (void)printf("decreed-trial %s\n", release_version);
        commit_print();
        return 0;
    }
    (void)fputs(
        "decreed-trial: only decreed-agent runs this program; see man decreed-trial\n", stderr);
    return 2;
}
