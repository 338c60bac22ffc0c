/* A line failing on any host would stop each apply, so the service gets it as a comment. */
#include "service_head.h"

#include "replace.h"
#include "site_undecided.h"

#define VERIFY_HINT "# verify = a URL, or a COMMAND that fails if the program does not work\n"

/* ---- several hosts ---- */

static const char *keep(struct arena *a, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    return text_keep(a, text);
}

static void omit_page(struct adopted_program *all, const char *url, struct arena *a)
{
    _cleanup_free_ char *line = xasprintf("%s: not all hosts serve it", url);

    if (!texts_have(all->omitted, line)) {
        texts_add(a, &all->omitted, line);
    }
}

static void narrow_pages(
    struct adopted_program *all, const struct adopted_program *further, struct arena *a)
{
    const struct texts urls = all->urls, omitted = all->omitted;
    _cleanup_strbuf_ struct strbuf line = {0};

    all->urls = all->omitted = (struct texts){0};
    for (size_t i = 0; i < omitted.n; i++) {
        texts_add(a, &all->omitted, omitted.items[i]);
    }
    for (size_t i = 0; i < urls.n; i++) {
        if (texts_have(further->urls, urls.items[i])) {
            texts_add(a, &all->urls, urls.items[i]);
            strbuf_printf(&line, "%s%s", line.len > 0 ? " " : "", urls.items[i]);
        } else {
            omit_page(all, urls.items[i], a);
        }
    }
    for (size_t i = 0; i < further->urls.n; i++) {
        if (!texts_have(urls, further->urls.items[i])) {
            omit_page(all, further->urls.items[i], a);
        }
    }
    all->steps[RECIPE_VERIFY].line = line.len > 0 ? text_keep(a, strbuf_cstr(&line)) : NULL;
}

/* Such a reload leaves a stopped program alone, and so suits both hosts. */
static bool is_careful_form(const char *careful, const char *line)
{
    _cleanup_free_ char *plain = text_replace(careful, "systemd:try-", "systemd:");

    return strcmp(plain, line) == 0;
}

static void narrow_step(
    struct adopted_step *all, const struct adopted_step *further, const char *host, struct arena *a)
{
    if (all->failure != NULL || (all->line == NULL && further->line == NULL)) {
        return;
    }
    if (further->failure != NULL) {
        *all = *further;
        all->failure = keep(a, xasprintf("on %s, %s", host, further->failure));
    } else if (all->line == NULL || further->line == NULL) {
        all->line = all->line != NULL ? all->line : further->line;
        all->failure = "only some hosts have it";
    } else if (is_careful_form(further->line, all->line)) {
        all->line = further->line;
    } else if (strcmp(all->line, further->line) != 0 &&
        !is_careful_form(all->line, further->line)) {
        all->failure = keep(a, xasprintf("%s needs %s", host, further->line));
    }
}

void service_head_narrow(struct adopted_program *all, const struct adopted_program *further,
    const char *host, struct arena *a)
{
    all->is_enabled = all->is_enabled && further->is_enabled;
    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        if (i == RECIPE_VERIFY && all->is_proxy) {
            narrow_pages(all, further, a);
        } else {
            narrow_step(&all->steps[i], &further->steps[i], host, a);
        }
    }
}

/* ---- the text ---- */

static void add_step(const char *name, const struct adopted_step *step, struct strbuf *out)
{
    if (step->failure != NULL) {
        strbuf_printf(out, "# The next line has failed at the adoption: %s\n# ", step->failure);
    }
    strbuf_printf(out, "%-6s = %s\n", name, step->line);
}

void service_head_write(const struct adopted_program *p, struct strbuf *out)
{
    strbuf_append_str(out, "[service]\n");
    if (p == NULL) {
        strbuf_append_str(out, VERIFY_HINT);
        return;
    }
    for (size_t i = 0; i < p->notes.n; i++) {
        strbuf_printf(out, "# %s\n", p->notes.items[i]);
    }
    if (p->setup != NULL) {
        /* The shell would ignore a failure before && once a further line follows. */
        _cleanup_free_ char *lines = text_replace(p->setup, " && ", "\n# setup  = ");

        strbuf_printf(out, "# setup  = %s\n", lines);
    }
    if (p->has_shell) {
        strbuf_append_str(out, "shell  = yes\n");
    }
    if (p->recipe == NULL) {
        strbuf_append_str(out, "# check  = COMMAND that fails if the files are wrong\n");
    }
    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        if (p->steps[i].line != NULL) {
            add_step(recipe_step_names[i], &p->steps[i], out);
        }
    }
    if (adopted_program_is_undecided(p)) {
        strbuf_append_str(out,
            SITE_UNDECIDED_LINE
            "  Write the command that loads the files, or delete this line if they need none.\n");
    }
    if (p->steps[RECIPE_VERIFY].line == NULL) {
        strbuf_append_str(out, p->is_proxy ? "# verify = https://NAME/PAGE\n" : VERIFY_HINT);
    }
    if (adopted_program_needs_unit(p)) { /* last, since it ends the section [service] */
        strbuf_printf(out, "\n# [unit %s]\n", p->unit);
    }
}
