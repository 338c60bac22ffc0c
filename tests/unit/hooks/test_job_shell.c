#include "unit.h"

#include "alloc.h"
#include "job_shell.h"
#include "shell_traps.h"

TEST(job_shell, only_a_certain_program_is_named)
{
    static const char *const pairs[][2] = {{"/bin/a -x >>log 2>&1", "/bin/a"},
        {"php a | logger", "php"}, {"cd /srv && ./a", "/srv/a"}, {"cd / && bin/a", "/bin/a"},
        {"cd srv && ./a", ""}, {"./a", ""}, {"cd $HOME && ./a", ""}, {"/bin/a || b", ""},
        {"/bin/a; b", ""}, {"A=1 b", ""}, {"2>log a", ""}, {"/opt/*/a", ""}, {"(a)", ""},
        {"f () (a) && f", ""}, {"", ""}};

    for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
        _cleanup_free_ char *program = job_shell_program(pairs[i][0], NULL);

        assert_string_equal(program != NULL ? program : "", pairs[i][1]);
    }
}

TEST(job_shell, a_check_runs_nothing)
{
    assert_int_equal(job_shell_check(JOB_SHELL, "echo ran; exit 1", NULL), 0);
    assert_true(job_shell_check(JOB_SHELL, "echo 'open", NULL) < 0);
}

TEST(job_shell, any_line_ends_and_quoted_text_has_no_trap)
{
    static const char alphabet[] = "a/ &><|;()$\\\"`#[";
    unsigned seed = 1;

    for (int n = 0; n < 20000; n++) {
        _cleanup_free_ char *text = xcalloc(10, 1), *line = NULL;
        struct shell_traps traps;

        for (size_t i = 0; i < 9; i++) {
            text[i] = alphabet[(size_t)rand_r(&seed) % strlen(alphabet)];
        }
        assert_true(!shell_traps_find(text).redirects_both || strstr(text, "&>") != NULL);
        line = xasprintf("echo '%s' >log", text);
        traps = shell_traps_find(line);
        assert_false(traps.redirects_both);
        assert_true(bytes_is(traps.relative, "log"));
    }
}

TEST_MAIN(UNIT(job_shell, any_line_ends_and_quoted_text_has_no_trap),
    UNIT(job_shell, only_a_certain_program_is_named), UNIT(job_shell, a_check_runs_nothing))
