/* decree version. Scripts parse the single line on standard output, so the facts of the build go to
 * standard error. */
#include <libgen.h>

#include "bundle.h"
#include "command_table.h"
#include "commands.h"
#include "commit.h"
#include "escape.h"
#include "file.h"
#include "release.h"

static void print_build(const char *date, json_t *libraries)
{
    const json_t *version;
    const char *name;

    commit_print();
    text_printf(stderr, "date %s\n", date);
    json_object_foreach(libraries, name, version)
    {
        text_printf(stderr, "library %s %s\n", name, json_string_value(version));
    }
}

static int run_version(struct cli *cli, const struct args *args _unused_)
{
    _cleanup_free_ char *program = program_path("decree");
    const char *prefix = dirname(dirname(program));
    _cleanup_free_ char *packed = bundle_date(prefix);
    const char *date = packed != NULL ? packed : commit_date;
    json_auto_t *libraries = bundle_libraries(prefix);
    const int r = cmd_say(cli,
        json_pack("{s:s, s:s, s:s, s:O}", "version", release_version, "commit", commit_name, "date",
            date, "libraries", libraries),
        "decree %s\n", release_version);

    if (cli->format != OUTPUT_JSON) {
        print_build(date, libraries);
    }
    return r;
}

const struct command cmd_version = {
    .name = "version",
    .summary = "show the version, the date and the libraries of this build",
    .details = "The date is that of the newest part: the commit, or a library of the tarball.\n"
               "Only bundled libraries are listed, since updates of the host do not reach them.\n",
    .run = run_version,
};
