#include "unit.h"

#include "alloc.h"
#include "job_shell.h"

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

TEST_MAIN(UNIT(job_shell, only_a_certain_program_is_named), UNIT(job_shell, a_check_runs_nothing))
