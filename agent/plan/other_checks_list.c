/* An unchanged service is not rendered, so its records tell which files it has. */
#include "other_checks_list.h"

#include "argv.h"
#include "change_tests.h"
#include "record_store.h"

struct noted_service {
    char *name; /* owned */
    enum noted_checks checks;
    struct digest_id stamp;
    struct tree written, removed; /* the dests */
    struct other_check *warned;   /* owned */
    size_t n_warned;
};

/* The service that is being added. */
struct adding {
    struct other_checks_list *list;
    const struct service *s;
    const struct noted_service *noted;
    bool has_run; /* the check of the service, and those of its written files */
    struct digest_id stamp;
    char ***known; /* owned; the words of the checks without {{.src}} that need no further run */
    size_t n_known;
};

/* ---- notes ---- */

static struct other_check check_of_warning(const struct check_run *run, struct warned_check w)
{
    const struct service *s = run->change->s;
    const struct rendered_file *f =
        w.position > 0 ? &run->rendered->files[w.position - 1] : nullptr;

    return (struct other_check){service_ref(s), f != nullptr ? &f->file->check : &s->check,
        f != nullptr ? xstrdup(f->dest) : nullptr, run->change->record.stamp, xstrdup(w.output)};
}

void other_checks_list_note(
    struct other_checks_list *l, const struct check_run *run, enum noted_checks checks)
{
    const struct change *c = run->change;
    struct noted_service noted = {xstrdup(c->s->name), checks, .stamp = c->stamp};

    step_files_add_copies(&l->files, c);
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->kind != CHANGE_NONE) {
            tree_add(f->kind == CHANGE_REMOVE ? &noted.removed : &noted.written,
                (struct tree_entry){.key = bytes_str(f->dest)});
        }
    }
    (void)tree_sort(&noted.written);
    (void)tree_sort(&noted.removed);
    for (size_t i = 0; i < run->n_warned; i++) {
        LIST_ADD(noted.warned, noted.n_warned) = check_of_warning(run, run->warned[i]);
    }
    l->has_unseen_files = l->has_unseen_files || (checks == CHECKED_ALONE && c->n_changed > 0);
    LIST_ADD(l->noted, l->n_noted) = noted;
}

static struct noted_service *find_noted(const struct other_checks_list *l, const char *name)
{
    for (size_t i = 0; i < l->n_noted; i++) {
        if (strcmp(l->noted[i].name, name) == 0) {
            return &l->noted[i];
        }
    }
    return nullptr;
}

static bool has_seen_all(const struct other_checks_list *l, const struct noted_service *noted)
{
    if (noted->checks == CHECKED_IN_STEP && !l->has_unseen_files) {
        return true;
    }
    return !step_files_have_others(&l->files, noted->name);
}

/* ---- the rest ---- */

/* Returns false if the service has the same command already, as for `nginx -t` on each file. */
static bool learn(struct adding *a, const struct command *command)
{
    if (command_names_src(command)) {
        return true;
    }
    for (size_t i = 0; i < a->n_known; i++) {
        if (argv_equal(a->known[i], command->argv)) {
            return false;
        }
    }
    LIST_ADD(a->known, a->n_known) = command->argv;
    return true;
}

static void add_check(struct adding *a, const struct command *command, const char *dest)
{
    if (learn(a, command)) {
        LIST_ADD(a->list->checks, a->list->n_checks) = (struct other_check){service_ref(a->s),
            command, dest != nullptr ? xstrdup(dest) : nullptr, .stamp = a->stamp};
    }
}

static bool is_written(const struct adding *a, const char *dest)
{
    return a->noted != nullptr && tree_find(&a->noted->written, bytes_str(dest)) != nullptr;
}

static void add_file(struct adding *a, const struct service_file *f, const struct path_record *r)
{
    if (r == nullptr || r->state != PATH_MANAGED || r->digest == DIGEST_OF_NO_FILE) {
        return;
    }
    if (a->noted != nullptr && tree_find(&a->noted->removed, bytes_str(r->path)) != nullptr) {
        return;
    }
    if (!a->has_run || !is_written(a, r->path)) {
        add_check(a, &f->check, r->path);
    }
}

static void add_section(
    struct adding *a, const struct service_file *f, const struct record_set *all)
{
    if (f->each == nullptr) {
        add_file(a, f, record_set_find(all, f->dest));
        return;
    }
    for (size_t i = 0; i < all->n_paths; i++) {
        if (strcmp(all->paths[i]->section, service_file_pattern(f)) == 0) {
            add_file(a, f, all->paths[i]);
        }
    }
}

static void add_files(struct adding *a, const struct state_dir *dir)
{
    const struct service_file *first = a->s->files, *end = first + a->s->n_files;
    _cleanup_record_set_ struct record_set records = {};
    bool has_check = false;

    for (const struct service_file *f = first; f < end; f++) {
        has_check = has_check || f->check.argv != nullptr;
        if (f->check.argv != nullptr && a->has_run && is_written(a, f->dest)) {
            (void)learn(a, &f->check);
        }
    }
    if (!has_check) {
        return;
    }
    records = record_store_select(dir, a->s->name, nullptr, 0);
    for (const struct service_file *f = first; f < end; f++) {
        if (f->check.argv != nullptr) {
            add_section(a, f, &records);
        }
    }
}

void other_checks_list_add(
    struct other_checks_list *l, const struct service *s, bool is_off, const struct state_dir *dir)
{
    _cleanup_record_set_ struct record_set record = record_store_service(dir, s->name);
    struct noted_service *noted = find_noted(l, s->name);
    struct adding a = {l, s, noted, .has_run = noted != nullptr && has_seen_all(l, noted),
        .stamp = noted != nullptr ? noted->stamp : record.stamp};

    if (noted != nullptr ? noted->checks == NOT_TO_CHECK : is_off || record.revision == 0) {
        return;
    }
    for (; a.has_run && noted->n_warned > 0; noted->n_warned--) {
        LIST_ADD(l->checks, l->n_checks) = noted->warned[noted->n_warned - 1];
    }
    if (l->files.n == 0 && !l->wants_all) {
        return;
    }
    if (s->check.argv != nullptr && !a.has_run) {
        add_check(&a, &s->check, nullptr);
    }
    add_files(&a, dir);
    free((void *)a.known);
}

static void free_checks(struct other_check *checks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        (void)service_free(checks[i].s);
        free(checks[i].dest);
        free(checks[i].warning_output);
    }
    free(checks);
}

void other_checks_list_deinit(struct other_checks_list *l)
{
    for (size_t i = 0; i < l->n_noted; i++) {
        free(l->noted[i].name);
        tree_deinit(&l->noted[i].written);
        tree_deinit(&l->noted[i].removed);
        free_checks(l->noted[i].warned, l->noted[i].n_warned);
    }
    free(l->noted);
    free_checks(l->checks, l->n_checks);
    step_files_deinit(&l->files);
    *l = (struct other_checks_list){};
}
