/* Takes any bytes as each file in STATEDIR/units. These files are not synced, so a power cut can
 * leave anything there. What the agent saves afterwards must come back. */
#include "fuzz.h"

#include "job_results.h"
#include "scratch.h"
#include "unit_notes.h"
#include "unit_tasks.h"

static void plant(int fd, const char *directory, const char *name, struct bytes text)
{
    decree_assert(unit_state_write(fd, directory, name, text) == 0);
}

static void expect_equal(const struct unit_task *a, const struct unit_task *b)
{
    decree_assert(strcmp(a->unit, b->unit) == 0 && a->active_since_us == b->active_since_us);
    decree_assert(a->run == b->run && a->links == b->links);
}

static void try_tasks(int fd, struct bytes text)
{
    _cleanup_unit_tasks_ struct unit_tasks first = {0}, again = {0};
    size_t n = 0;

    plant(fd, UNIT_TASKS_DIRECTORY, "web", text);
    first = unit_tasks_load(fd, "web");
    decree_assert(unit_tasks_save(fd, "web", &first) == 0);
    again = unit_tasks_load(fd, "web");
    for (size_t i = 0; i < first.n; i++) {
        const struct unit_task *t = &first.list[i];

        decree_assert(t->run <= RUN_MASKED && t->links <= LINKS_DISABLE);
        if (t->run != RUN_NOTHING || t->links != LINKS_KEEP) {
            decree_assert(n < again.n);
            expect_equal(t, &again.list[n++]);
        }
    }
    decree_assert(again.n == n && again.needs_daemon_reload == first.needs_daemon_reload);
}

static void try_undo(int fd, struct bytes text)
{
    const struct unit_task undo = {.run = RUN_STOP, .links = LINKS_DISABLE};
    struct unit_task found;

    plant(fd, UNIT_TASKS_DIRECTORY, ".undo-a.service", text);
    unit_undo_save(fd, "a.service", 1, undo);
    found = unit_undo_load(fd, "a.service", 1);
    decree_assert(found.run == undo.run && found.links == undo.links);
}

static void try_note(int fd, struct bytes text)
{
    const struct str_list more = {(const char *[]){"a.service"}, 1};
    _cleanup_str_list_ struct str_list first = {0}, running = {0};

    plant(fd, UNIT_TASKS_DIRECTORY "/.interrupted", "web", text);
    first = unit_note_load(fd, NOTE_INTERRUPTED, "web");
    decree_assert(unit_note_add(fd, NOTE_INTERRUPTED, "web", &more) == 0);
    running = unit_notes_running(fd, "web");
    decree_assert(str_list_has(&running, "a.service"));
    for (size_t i = 0; i < first.n; i++) {
        decree_assert(first.items[i][0] != '\0' && str_list_has(&running, first.items[i]));
    }
}

static void try_job_results(const struct scratch *s, struct bytes text)
{
    _cleanup_str_list_ struct str_list lines = {0};

    plant(s->fd, UNIT_TASKS_DIRECTORY "/.reported-runs", "a.service", text);
    job_results_report(s->path, "a.service", (struct job_results){.good_ms = 7});
    lines = unit_state_read(s->fd, UNIT_TASKS_DIRECTORY "/.reported-runs/a.service");
    decree_assert(lines.n == 3 && strcmp(lines.items[0], "7") == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _cleanup_(scratch_remove) struct scratch s = scratch_make();
    const struct bytes text = bytes_make(data, size);

    try_tasks(s.fd, text);
    try_undo(s.fd, text);
    try_note(s.fd, text);
    try_job_results(&s, text);
    return 0;
}
