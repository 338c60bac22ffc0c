/* An apply shows each line as `untested`, so a line has the remedy if there is one. */
#include "unit_remarks.h"

#include <stdio.h>

#include "file.h"
#include "unit_file.h"
#include "unit_job.h"

enum { PROC_BYTES_MAX = 64 * 1024 };

/* ---- its state ---- */

static bool read_proc(uint64_t pid, const char *name, struct strbuf *ret)
{
    _cleanup_free_ char *path = xasprintf("/proc/%d/task/%d/%s", (int)pid, (int)pid, name);

    return file_read(path, PROC_BYTES_MAX, ret, NULL) == 0;
}

/* `decree lock` and `decree elect` have a child only while they hold the lock. */
static bool waits_for_lock(struct unit u)
{
    static const char lock[] = "\0lock", elect[] = "\0elect";
    const uint64_t pid = unit_number(u, OF_SERVICE, "MainPID", 'u');
    _cleanup_strbuf_ struct strbuf name = {0}, words = {0}, children = {0};

    if (!read_proc(pid, "comm", &name) || !bytes_is(strbuf_bytes(&name), "decree\n")) {
        return false;
    }
    (void)read_proc(pid, "cmdline", &words);
    (void)strbuf_cstr(&words);
    if (memmem(words.data, words.len, lock, sizeof(lock)) == NULL &&
        memmem(words.data, words.len, elect, sizeof(elect)) == NULL) {
        return false;
    }
    return unit_stays_active(u) && read_proc(pid, "children", &children) && children.len == 0;
}

static bool runs_with_old_settings(struct unit u, const struct unit_task *t)
{
    const bool has_process = unit_name_is(u.name, ".service") || unit_name_is(u.name, ".socket");

    return has_process && unit_is_active(u) && unit_active_since_us(u) == t->active_since_us;
}

static const char *why_idle(struct unit u)
{
    _cleanup_str_list_ struct str_list triggers = unit_texts(u, OF_UNIT, "TriggeredBy");

    if (unit_is_job(u)) {
        return NULL;
    }
    if (triggers.n > 0) {
        return "starts on demand, and has not run yet";
    }
    if (unit_is_oneshot(u)) {
        return "has not run with the new files. With RemainAfterExit=yes, each change runs it "
               "again";
    }
    if (unit_has(u, OF_UNIT, "UnitFileState", "static")) {
        return "is not started. To run it, give it [Install] with WantedBy=";
    }
    return UNIT_STAYS_STOPPED_TEXT;
}

static const char *why_unproven(struct unit u, const struct unit_task *t)
{
    if (t->run == RUN_MASKED) {
        return "is masked, and is left alone";
    }
    if (t->run == RUN_NAME && runs_with_old_settings(u, t)) {
        return "takes its new settings only with a restart. A [unit] section would do this";
    }
    if (t->run == RUN_JUDGE && unit_is_stopped(u)) {
        return why_idle(u);
    }
    if (unit_task_starts(t) && unit_is_skipped(u)) {
        return "is skipped by its conditions";
    }
    return waits_for_lock(u) ? "only waits for its lock" : NULL;
}

/* ---- its files ---- */

static struct unit_file read_file(const char *path, struct strbuf *memory)
{
    (void)file_read(path, UNIT_FILE_BYTES_MAX, memory, NULL);
    return unit_file_parse(strbuf_bytes(memory));
}

static void name_missing_targets(struct unit u, const struct unit_file *file)
{
    for (size_t i = 0; i < file->targets.n; i++) {
        if (unit_is_missing((struct unit){u.bus, file->targets.items[i]})) {
            (void)fprintf(stderr,
                "%s names %s in [Install], but this host has no such unit to start it at boot\n",
                u.name, file->targets.items[i]);
        }
    }
}

/* Drop-ins for all units of a kind, and those of packages, are no surprise. */
static void name_foreign_drop_ins(struct unit u)
{
    _cleanup_str_list_ struct str_list paths = unit_texts(u, OF_UNIT, "DropInPaths");

    for (size_t i = 0; i < paths.n; i++) {
        const char *path = paths.items[i];
        _cleanup_free_ char *unit = unit_of_path(path);
        _cleanup_strbuf_ struct strbuf text = {0};
        _cleanup_(unit_file_deinit) struct unit_file file = read_file(path, &text);
        const bool is_local =
            bytes_starts_with(bytes_str(path), BYTES_LITERAL(UNIT_FILE_DIRECTORY));

        if (unit != NULL && is_local && !file.is_owned) {
            (void)fprintf(stderr,
                "%s also has %s, which may override its settings. Remove that file, or give it a "
                "[unit] section\n",
                u.name, path);
        }
    }
}

void unit_remarks_print(struct unit u, const struct unit_task *t)
{
    _cleanup_free_ char *path = unit_text(u, OF_UNIT, "FragmentPath");
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_(unit_file_deinit) struct unit_file file = read_file(path, &text);
    const char *why = why_unproven(u, t);

    if (why != NULL) {
        (void)fprintf(stderr, "%s %s\n", u.name, why);
    }
    if (t->run == RUN_NOTHING || t->run >= RUN_STOP) {
        return;
    }
    if (file.is_owned) {
        name_missing_targets(u, &file);
    }
    if (file.is_owned || t->run != RUN_NAME) {
        name_foreign_drop_ins(u);
    }
}
