/* Runs the files in scenarios/. A line with "$ " is a command (model_team.h), and the lines below
 * it are its decisions. A line with "# " begins a scenario, with a new store. */
#include "unit.h"

#include <glob.h>
#include <stdio.h>

#include "file.h"
#include "model_team.h"

static void replay(struct bytes text, struct strbuf *out)
{
    struct model_team team = {0};

    while (text.len > 0) {
        const struct bytes line = bytes_cut(&text, '\n');
        const bool is_title = bytes_starts_with(line, BYTES_LITERAL("# "));
        const bool is_command = bytes_starts_with(line, BYTES_LITERAL("$ "));

        if (is_title || is_command || line.len == 0) {
            strbuf_append_bytes(out, line);
            strbuf_append_char(out, '\n');
        }
        if (is_title) {
            model_team_deinit(&team);
            model_team_begin(&team);
        } else if (is_command) {
            model_team_run(&team, bytes_make(line.data + 2, line.len - 2), out);
        }
    }
    model_team_deinit(&team);
}

static bool holds(const char *path)
{
    _cleanup_strbuf_ struct strbuf wanted = {0}, found = {0};

    assert_int_equal(file_read(path, SIZE_MAX / 2, &wanted, NULL), 0);
    replay(strbuf_bytes(&wanted), &found);
    if (bytes_eq(strbuf_bytes(&wanted), strbuf_bytes(&found))) {
        return true;
    }
    (void)printf("==== %s, as it runs now\n%s====\n", path, strbuf_cstr(&found));
    return false;
}

TEST(scenarios, each_command_decides_as_written)
{
    size_t n_failed = 0;
    glob_t files;

    assert_int_equal(glob("scenarios/*.txt", 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        n_failed += !holds(files.gl_pathv[i]);
    }
    globfree(&files);
    assert_int_equal(n_failed, 0);
}

TEST_MAIN(UNIT(scenarios, each_command_decides_as_written))
