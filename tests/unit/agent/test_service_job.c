#include "unit.h"

#include <errno.h>

#include "argv.h"
#include "replace.h"
#include "service_job.h"

#define JOB "[job a]\non = 03:30\n"

static int parse(const char *text, struct service **ret, struct err *reterr)
{
    static const struct service_origin origin = {.template_dir = "/t", .group = "web"};

    return service_parse_ini("s", "s.conf", bytes_str(text), &origin, ret, reterr);
}

/* Both units, the caller's. */
static char *units_of(const char *text)
{
    struct service *s = NULL;
    struct strbuf all = {0};

    assert_int_equal(parse(text, &s, NULL), 0);
    assert_int_equal(s->n_files, 2);
    for (const struct service_file *f = s->files; f < s->files + s->n_files; f++) {
        _cleanup_strbuf_ struct strbuf unit = {0};

        strbuf_append_str(&unit, f->job->on);
        assert_int_equal(service_job_render(s, f, &unit, NULL), 0);
        strbuf_append_bytes(&all, strbuf_bytes(&unit));
    }
    service_free(s);
    return strbuf_take_cstr(&all);
}

TEST(service_job, a_file_from_windows_gives_the_same_units)
{
    _cleanup_free_ char *clean = units_of(JOB "user = bob\nrun = date +%F\n");
    _cleanup_free_ char *saved = units_of(
        "\xef\xbb\xbf[job a]\r\non=\"03:30\" # at night\r\n\r\nuser\t= bob \r\nrun = date +%F");

    assert_non_null(strstr(clean, "\nOnCalendar=03:30 UTC\n"));
    assert_non_null(
        strstr(clean, "=decree once web.a --on \"03:30 UTC\" --as \"bob\" -- \"date\" \"+%%F\"\n"));
    assert_string_equal(saved, clean);
}

TEST(service_job, any_word_stays_a_single_word)
{
    static const char alphabet[] = "a %$\\\"|";
    unsigned seed = 1;

    for (int n = 0; n < 2000; n++) {
        _cleanup_free_ char *text = NULL, *units = NULL, *percents = NULL, *doubled = NULL;
        char word[7] = "", **argv = NULL;

        for (size_t i = 0; i + 1 < sizeof(word); i++) {
            word[i] = alphabet[(size_t)rand_r(&seed) % sizeof(alphabet)];
        }
        text = xasprintf(JOB "run = echo '%s'\n", word);
        units = units_of(text);
        *strrchr(units, '\n') = '\0';
        assert_int_equal(argv_split(strstr(units, "\"echo\""), &argv, NULL), 0);
        percents = text_replace(word, "%", "%%");
        doubled = text_replace(percents, "$", "$$");
        assert_string_equal(argv[1], doubled);
        assert_null(argv[2]);
        argv_free(argv);
    }
}

TEST(service_job, a_value_adds_no_line_to_a_unit)
{
    _cleanup_strbuf_ struct strbuf value = {0};
    struct service *s = NULL;

    assert_int_equal(parse("[job a]\non = /a/at\nrun = true\n", &s, NULL), 0);
    assert_string_equal(s->files[1].scopes[0], "/a/at");
    strbuf_append_str(&value, "daily\nUnit=other.service");
    assert_int_equal(service_job_render(s, &s->files[0], &value, NULL), -EINVAL);
    service_free(s);
}

TEST(service_job, each_mistake_has_its_line)
{
    static const char *const cases[][2] = {
        {"[job]\n", ":1: the section needs a name"},
        {"[job a.timer]\n", ":1: a job must have a name"},
        {JOB, ":1: the section [job a] has no 'run'"},
        {"[job a]\nrun = true\n", ":1: the section [job a] has no 'on'"},
        {"[job a]\non = {{value \"/at\"}}\n", ":2: on must be a calendar or a key"},
        {JOB "run = ./a\n", ":3: run begins with"},
        {JOB "run = a 'b\n", ":3: the command cannot be split"},
        {JOB "run = 'a b'\n", ":3: quotes make"},
        {JOB "usr = bob\n", ":3: unknown name 'usr', did you mean 'user'"},
        {JOB "shell = /bin/bash -l\n", ":3: shell must be yes, no or a path"},
        {JOB "dir = ~bob\n", ":3: dir must be an absolute path"},
        {JOB "dir = /srv/{{.host}}\n", ":3: dir is not a template"},
        {JOB "dir = ~\nrun = ~/a\n", ":4: only a shell expands"},
        {JOB "env = A=two words\n", ":3: env takes words"},
        {JOB "env = PATH=$PATH:/opt\n", ":3: env: "},
        {JOB "env = A=1\nenv = A=2\n", ":4: env sets A a second time"},
        {JOB "hosts = web1\n", ":3: hosts must be one or all"},
        {JOB "hosts = all\nttl = 1m\nrun = a\n", ":1: a job with hosts = all has no lock"},
        {JOB "timeout = 5\n", ":3: timeout:"},
        {JOB "run = a\n" JOB, ":4: two sections"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_err_ struct err e = {0};
        struct service *s = NULL;

        assert_int_equal(parse(cases[i][0], &s, &e), -EINVAL);
        if (strstr(e.text, cases[i][1]) == NULL) {
            fail_msg("%s", e.text);
        }
    }
}

TEST_MAIN(UNIT(service_job, a_file_from_windows_gives_the_same_units),
    UNIT(service_job, any_word_stays_a_single_word),
    UNIT(service_job, a_value_adds_no_line_to_a_unit), UNIT(service_job, each_mistake_has_its_line))
