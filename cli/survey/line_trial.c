/* A command gets the environment, the directory and the timeout of the agent's commands. */
#include "line_trial.h"

#include <fnmatch.h>

#include "argv.h"
#include "hook.h"
#include "page_probe.h"

enum { TIMEOUT_MS = 30 * 1000 };

struct line_trial {
    uv_loop_t loop;
    char *failure;
    struct strbuf *output;
};

static void on_exit_of_command(void *data, const struct hook_result *result)
{
    struct line_trial *t = data;
    struct strbuf failure = {0};

    strbuf_append_bytes(t->output, result->output);
    if (!hook_ok(result)) {
        strbuf_append_str(&failure, "it ");
        hook_describe(result, &failure);
        t->failure = strbuf_take_cstr(&failure);
    }
}

static void start_command(struct line_trial *t, const char *line, bool has_shell)
{
    const char *const with_shell[] = {"/bin/sh", "-c", line, NULL};
    _cleanup_err_ struct err e = {0};
    char **words = NULL;

    if (!has_shell && argv_split(line, &words, &e) < 0) {
        t->failure = TAKE_PTR(e.text);
        return;
    }
    (void)hook_start(&t->loop,
        &(struct hook_spec){
            has_shell ? with_shell : (const char *const *)words, .timeout_ms = TIMEOUT_MS},
        on_exit_of_command, t);
    (void)argv_free(words);
}

static void on_answer(void *loop, bool is_canceled _unused_)
{
    uv_stop(loop);
}

static void ask_page(struct line_trial *t, const char *url)
{
    _cleanup_(pages_deinit) struct pages pages = {0};
    const struct page_probe_spec spec = {&t->loop, v3_http_new(&t->loop), &pages,
        .timeout_ms = TIMEOUT_MS, .done = on_answer, .data = &t->loop};

    (void)pages_put(&pages, url);
    (void)page_probe_start(&spec);
    (void)uv_run(&t->loop, UV_RUN_DEFAULT);
    (void)v3_http_free(spec.http);
    if (!page_works(&pages.items[0])) {
        t->failure = page_describe(&pages.items[0]);
    }
}

char *line_trial_run(const char *line, bool has_shell, struct strbuf *ret_output)
{
    struct line_trial t = {.output = ret_output};
    const int rc = uv_loop_init(&t.loop);

    if (rc < 0) {
        return xasprintf("it could not be started: %s", uv_strerror(rc));
    }
    if (fnmatch("http://*", line, 0) == 0 || fnmatch("https://*", line, 0) == 0) {
        ask_page(&t, line);
    } else {
        start_command(&t, line, has_shell);
    }
    (void)uv_run(&t.loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&t.loop);
    return t.failure;
}
