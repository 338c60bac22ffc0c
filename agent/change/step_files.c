/* A set with on_error = skip has no part in the checks of other services: its own check may still
 * leave a bad file out, and that file must not fail them. */
#include "step_files.h"

#include "change_tests.h"
#include "file_put.h"

static void add(struct step_files *step, struct trial_file file, const char *service)
{
    size_t n = step->n;

    LIST_ADD(step->services, n) = service;
    LIST_ADD(step->files, step->n) = file;
}

static bool may_be_left_out(const struct service *s, const struct change_file *f)
{
    if (f->set == NULL) {
        return false;
    }
    for (const struct service_file *x = s->files; x < s->files + s->n_files; x++) {
        if (x->skips_failed && strcmp(service_file_set(x), f->set) == 0) {
            return true;
        }
    }
    return false;
}

void step_files_add(struct step_files *step, const struct change *c)
{
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->kind != CHANGE_NONE && !f->is_left_out && !may_be_left_out(c->s, f)) {
            add(step, change_trial_file(f), c->s->name);
        }
    }
}

static const char *copy_text(struct step_files *step, const char *text)
{
    return text != NULL ? text_keep(&step->memory, text) : NULL;
}

void step_files_add_copies(struct step_files *step, const struct change *c)
{
    const char *service = copy_text(step, c->s->name);
    const size_t first = step->n;

    step_files_add(step, c);
    for (size_t i = first; i < step->n; i++) {
        struct trial_file *f = &step->files[i];

        f->dest = copy_text(step, f->dest);
        f->source = copy_text(step, f->source);
        f->contents = arena_copy(&step->memory, f->contents);
        step->services[i] = service;
    }
}

bool step_files_have_others(const struct step_files *step, const char *service)
{
    for (size_t i = 0; i < step->n; i++) {
        if (strcmp(step->services[i], service) != 0) {
            return true;
        }
    }
    return false;
}

void step_files_deinit(struct step_files *step)
{
    free(step->files);
    free((void *)step->services);
    arena_deinit(&step->memory);
    *step = (struct step_files){0};
}

bool step_base_is_current(const struct step_base *b, uint64_t id)
{
    return b->trial.is_open && b->id == id && !file_put_has_run_since(b->put_mark);
}

/* After a failure the base stays closed, and each trial with it says that it is impossible. */
void step_base_renew(struct step_base *b, const struct step_files *step, uint64_t id)
{
    trial_base_close(&b->trial);
    b->id = id;
    b->put_mark = file_put_mark();
    (void)trial_base_open(&b->trial, trial_list(&(struct trial){step->files, .n = step->n}));
}
