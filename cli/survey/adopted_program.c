/* A known program gets the lines of its recipe. A line that fails with the present files would stop
 * each apply, so the service gets it as a comment. An unknown program is restarted, since its
 * reload may read no configuration. */
#include "adopted_program.h"

#include "adoption_pages.h"
#include "escape.h"
#include "installed_proxy.h"
#include "line_trial.h"
#include "mask.h"
#include "packages.h"
#include "replace.h"
#include "scope.h"
#include "shell_word.h"
#include "unit_search.h"

#define PAGES_WORD "{pages}"

enum {
    QUOTE_BYTES_MAX = 300,
    PORTS_MAX = 4, /* a silent port costs a timeout */
};

static const char *keep_line(struct arena *a, char *text_consume)
{
    _cleanup_free_ char *text = text_consume, *line = text_escaped(bytes_str(text));

    return text_keep(a, line);
}

/* ---- an unknown program ---- */

/* Somebody may have stopped the unit on purpose. */
static struct adopted_program guess_program(struct originals *o)
{
    const struct found_unit u = unit_search(&o->memory, o->top);
    struct adopted_program p = {.unit = u.name};
    _cleanup_free_ char *word = NULL;

    if (u.name == NULL) {
        return p;
    }
    word = shell_word(u.name);
    p.steps[RECIPE_RELOAD].line =
        keep_line(&o->memory, xasprintf("systemd:%srestart %s", u.is_active ? "" : "try-", word));
    return p;
}

/* ---- a recipe ---- */

/* Fills p->unit. Returns a word for a command, the caller's. The commands of a recipe without
 * `units` name the unit themselves, and it has the name of the recipe. */
static char *find_unit(struct originals *o, const struct recipe_match *m, struct adopted_program *p)
{
    const struct texts patterns = m->recipe->lists[RECIPE_UNITS];
    struct texts names = {0};

    if (patterns.n == 0 && m->recipe->steps[RECIPE_RELOAD] != NULL) {
        p->unit = keep_line(&o->memory, xasprintf("%s.service", m->recipe->name));
    }
    if (patterns.n == 0) {
        return xstrdup("");
    }
    for (size_t i = 0; i < patterns.n; i++) {
        _cleanup_free_ char *name = recipe_fill(m, patterns.items[i]);

        texts_add(&o->memory, &names, name);
    }
    p->unit = unit_search_among(&o->memory, o->top, names);
    p->unit = p->unit != NULL ? p->unit : unit_search(&o->memory, o->top).name;
    if (p->unit == NULL) {
        p->steps[RECIPE_RELOAD].failure = "systemd has no such unit, or does not run";
    }
    return shell_word(p->unit != NULL ? p->unit : names.items[0]);
}

static void choose_pages(
    struct adopted_program *p, struct arena *a, const struct proxy_servers *servers)
{
    _cleanup_(adoption_pages_deinit) struct adoption_pages pages = adoption_pages_choose(servers);
    struct strbuf line = {0};

    p->is_proxy = true;
    for (size_t i = 0; i < pages.urls.n; i++) {
        texts_add(a, &p->urls, pages.urls.items[i]);
        strbuf_printf(&line, "%s%s", i > 0 ? " " : "", pages.urls.items[i]);
    }
    for (size_t i = 0; i < pages.omitted.n; i++) {
        texts_add(a, &p->omitted, keep_line(a, xstrdup(pages.omitted.items[i])));
    }
    if (line.len > 0) {
        p->steps[RECIPE_VERIFY].line = keep_line(a, strbuf_take_cstr(&line));
    }
}

static void quote_output(const struct originals *o, struct bytes output, struct strbuf *out)
{
    _cleanup_mask_ struct mask mask = {.marks = BYTES_LITERAL("/")};
    _cleanup_strbuf_ struct strbuf masked = {0};
    const char *separator = ": ";

    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        if (f->is_secret) {
            mask_add(&mask, bytes_str(f->path), f->contents);
        }
    }
    mask_apply(&mask, output, &masked);
    masked.len = MIN(masked.len, (size_t)QUOTE_BYTES_MAX);
    for (struct bytes rest = strbuf_bytes(&masked); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (line.len > 0) {
            strbuf_printf(out, "%s%.*s", separator, (int)line.len, (const char *)line.data);
            separator = " ";
        }
    }
}

static void try_step(struct originals *o, const struct recipe_match *m, struct adopted_step *step)
{
    _cleanup_strbuf_ struct strbuf output = {0}, quote = {0};
    char *failure = line_trial_run(step->line, m->recipe->has_shell, &output);

    if (failure == NULL) {
        return;
    }
    step->failure = keep_line(&o->memory, failure);
    /* Otherwise the program may quote a private file outside the mask. */
    if (scope_covers(bytes_str(o->top), bytes_str(m->path))) {
        quote_output(o, strbuf_bytes(&output), &quote);
        step->quote = keep_line(&o->memory, strbuf_take_cstr(&quote));
    }
}

/* The caller's. url has the form http://HOST[:PORT]/PATH. */
static char *url_with_port(const char *url, unsigned long port)
{
    const char *host = url + strlen("http://");

    return xasprintf("http://%.*s:%lu%s", (int)strcspn(host, ":/"), host, port, strchr(host, '/'));
}

/* The URL of the recipe has failed, so the program may listen on another port. */
static void try_other_ports(
    struct originals *o, const struct recipe_match *m, struct adopted_step *verify)
{
    _cleanup_free_ char *command = recipe_fill(m, m->recipe->ports);
    _cleanup_strbuf_ struct strbuf output = {0};
    char *rest;

    free(line_trial_run(command, true, &output));
    rest = (char *)strbuf_cstr(&output);
    for (size_t i = 0; i < PORTS_MAX && verify->failure != NULL; i++) {
        const unsigned long port = strtoul(rest, &rest, 10);
        struct adopted_step other = {0};

        if (port == 0) {
            return;
        }
        other.line = keep_line(&o->memory, url_with_port(verify->line, port));
        try_step(o, m, &other);
        *verify = other.failure == NULL ? other : *verify;
    }
}

static struct adopted_program follow_recipe(struct originals *o, const struct recipe_match *m)
{
    const struct recipe *r = m->recipe;
    struct adopted_program p = {.recipe = r->name, .notes = r->notes, .has_shell = r->has_shell};
    _cleanup_(installed_proxy_deinit) struct installed_proxy proxy = installed_proxy_find(r->name);
    _cleanup_free_ char *unit = find_unit(o, m, &p);

    for (size_t i = 0; i < RECIPE_STEPS; i++) {
        _cleanup_free_ char *with_path = NULL, *with_unit = NULL;

        if (r->steps[i] == NULL) {
            continue;
        }
        if (strcmp(r->steps[i], PAGES_WORD) == 0) {
            choose_pages(&p, &o->memory, &proxy.servers);
            continue;
        }
        with_path = recipe_fill(m, r->steps[i]);
        with_unit = text_replace(with_path, "{unit}", unit);
        p.steps[i].line =
            keep_line(&o->memory, text_replace(with_unit, "{arguments}", proxy.arguments));
        /* The agent is root, so a failure for another user says nothing. */
        if (i != RECIPE_RELOAD && geteuid() == 0) {
            try_step(o, m, &p.steps[i]);
        }
    }
    if (r->ports != NULL && p.steps[RECIPE_VERIFY].failure != NULL) {
        try_other_ports(o, m, &p.steps[RECIPE_VERIFY]);
    }
    return p;
}

static const char *find_setup(
    struct originals *o, const struct recipe_match *m, const struct unit_facts *unit)
{
    const struct texts known =
        m->recipe != NULL ? m->recipe->lists[RECIPE_PACKAGES] : (struct texts){0};
    const char *const files[] = {unit->program, unit->definition};
    struct package_clues clues = {.path = m->recipe != NULL ? m->path : o->top};
    char *line;

    for (size_t i = 0; i < known.n; i++) {
        LIST_ADD(clues.patterns.items, clues.patterns.n) = recipe_fill(m, known.items[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        if (files[i] != NULL && files[i][0] == '/') {
            str_list_put(&clues.files, files[i]);
        }
    }
    line = packages_install_line(&clues);
    str_list_deinit(&clues.patterns);
    str_list_deinit(&clues.files);
    return line != NULL ? keep_line(&o->memory, line) : NULL;
}

struct adopted_program adopted_program_find(struct originals *o)
{
    const struct recipe_match m = recipes_match(&o->memory, &o->recipes, o->top);
    struct adopted_program p = m.recipe != NULL ? follow_recipe(o, &m) : guess_program(o);
    const struct unit_facts unit =
        p.unit != NULL ? unit_search_facts(&o->memory, p.unit) : (struct unit_facts){0};

    p.setup = find_setup(o, &m, &unit);
    p.is_enabled = unit.is_enabled;
    return p;
}

bool adopted_program_needs_unit(const struct adopted_program *p)
{
    return p->is_enabled && p->unit != NULL;
}

bool adopted_program_is_undecided(const struct adopted_program *p)
{
    const struct adopted_step *reload = &p->steps[RECIPE_RELOAD];

    return reload->line != NULL ? reload->failure != NULL : p->recipe == NULL;
}
