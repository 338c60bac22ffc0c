/* Takes any bytes as a crontab of either kind. Each command ends up in exactly one place, a job or
 * the copy, and no text of the crontab becomes a section or an option of the service. */
#include "fuzz.h"

#include "cron_move.h"
#include "crontab.h"
#include "ini_file.h"

static void check_copy(struct originals *o, const struct crontab *tab, const struct cron_move *move)
{
    struct crontab copy;

    if (crontab_read(&o->memory, o->top, o->files->contents, &copy, NULL) < 0) {
        decree_assert(o->files->contents.len > CRONTAB_BYTES_MAX || tab->n == CRONTAB_LINES_MAX);
        return;
    }
    decree_assert(copy.n == tab->n + 1); /* with the notice */
    for (const struct moved_line *l = move->lines; l < move->lines + move->n; l++) {
        const struct crontab_line *now = &copy.lines[l->number - 1];

        decree_assert((l->job != NULL) == (now->kind == CRONTAB_COMMENT));
        decree_assert(l->job != NULL || strcmp(now->text, tab->lines[l->number - 1].text) == 0);
    }
}

static void check_service(struct adoption *a, size_t n_jobs)
{
    enum { OTHER_SECTIONS = 3 };
    _cleanup_ini_ struct ini ini = {0};
    size_t n_sections = 0, n_commands = 0;
    struct bytes text;

    (void)tree_sort(&a->files);
    text = tree_find(&a->files, bytes_str(a->conf_path))->value;
    if (ini_init(&ini, "", text, NULL) < 0) {
        decree_assert(text.len > INI_BYTES_MAX);
        return;
    }
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        decree_assert(item > 0);
        n_sections += item == INI_SECTION;
        n_commands += ini_name_is(&ini, "run");
    }
    decree_assert(n_commands == n_jobs && n_sections == n_jobs + OTHER_SECTIONS);
}

static void move_crontab(const char *path, struct bytes text)
{
    static const struct original_dir dir = {.path = "/"};
    _cleanup_(server_survey_deinit) struct server_survey s = {
        .originals.top = path, .cron = {.host = "web1", .zone = "UTC"}};
    _cleanup_(adoption_deinit) struct adoption a = {.service = xstrdup("new")};
    struct originals *o = &s.originals;
    struct cron_move move;
    struct crontab tab;

    if (crontab_read(&o->memory, path, text, &tab, NULL) < 0) {
        return;
    }
    LIST_ADD(o->files, o->n) = (struct original){path, &dir, .contents = text};
    s.cron.lines = arena_calloc(&o->memory, tab.n + 1, sizeof(*s.cron.lines));
    s.cron.n_lines = tab.n;
    if (cron_move_make(&a, &s, "web", &move, NULL) == 0 && move.n_jobs > 0) {
        check_copy(o, &tab, &move);
        check_service(&a, move.n_jobs);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    move_crontab("/etc/cron.d/shop", bytes_make(data, size));
    move_crontab("/var/spool/cron/crontabs/ann", bytes_make(data, size));
    return 0;
}
