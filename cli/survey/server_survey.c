/* Reads the files, finds their program, and notes which files the user must look at. A survey
 * writes no file and reloads nothing. */
#include "server_survey.h"

#include <errno.h>

#include "address.h"
#include "agent_identity.h"
#include "crontab.h"
#include "joining.h"
#include "new_host.h"
#include "own_names.h"
#include "site_serial.h"
#include "state_dir.h"

void server_survey_deinit(struct server_survey *s)
{
    originals_deinit(&s->originals);
    tree_deinit(&s->of_host);
    tree_deinit(&s->foreign);
    tree_deinit(&s->removed);
    tree_deinit(&s->lacking);
}

static void note_file(struct tree *list, const struct original *f, const char *why)
{
    tree_add(list, (struct tree_entry){.key = bytes_str(f->path), .value = bytes_str(why)});
}

static void look_at_files(struct server_survey *s)
{
    _cleanup_str_list_ struct str_list names = own_names_list();
    const struct originals *o = &s->originals;

    for (const struct original *f = o->files; f < o->files + o->n; f++) {
        const char *name = own_names_find(&names, f->contents);

        if (recipes_list(&o->recipes, RECIPE_HOST_FILES, f->path)) {
            note_file(&s->of_host, f, ORIGINAL_OF_HOST);
        } else if (name != NULL) {
            _cleanup_free_ char *why = xasprintf("it has this host's own %s, %s",
                strpbrk(name, ".:") != NULL ? "address" : "name", name);

            note_file(&s->of_host, f, why);
        }
        if (s->program.recipe != NULL && recipes_list(&o->recipes, RECIPE_FOREIGN, f->path)) {
            note_file(&s->foreign, f,
                "another program reads it, so this service does not test or load it");
        }
    }
}

static const char *find_private_parent(struct originals *o)
{
    _cleanup_free_ char *path = xstrdup(o->top);
    struct stat st;

    for (char *slash; (slash = strrchr(path, '/')) != path;) {
        *slash = '\0';
        if (stat(path, &st) == 0 && (st.st_mode & S_IXOTH) == 0) {
            return text_keep(&o->memory, path);
        }
    }
    return NULL;
}

static bool runs_a_site(const char *state_dir)
{
    _cleanup_free_ char *text = file_load(state_dir, STATE_SERIALS);
    json_auto_t *saved = json_of_text(bytes_str(text != NULL ? text : ""));
    const json_t *serial;
    const char *group;

    json_object_foreach(json_object_get(saved, "groups"), group, serial)
    {
        if (site_serial_read(serial).number != 0) {
            return true;
        }
    }
    return false;
}

static const char *name_of_agent(struct arena *a, const struct this_host *host)
{
    _cleanup_free_ char *credentials =
        xasprintf("%s/" CREDENTIALS_DIR, this_host_setting(host, HOST_STATE_DIR));
    _cleanup_free_ char *joined = agent_identity_name(credentials);
    const char *name = joined != NULL ? joined : this_host_setting(host, HOST_NAME);

    return text_keep(a, name != NULL ? name : address_host_name());
}

int server_survey_take(
    struct server_survey *s, const char *path, const struct this_host *host, struct err *reterr)
{
    _cleanup_free_ char *top = realpath(path, NULL);
    struct originals *o = &s->originals;

    if (top == NULL) {
        return err_set(reterr, -EINVAL, "cannot read %s: %s", path, strerror(errno));
    }
    if (s->is_for_jobs && crontab_check_path(top, reterr) < 0) {
        return -EINVAL;
    }
    o->recipes = recipes_built_in(&o->memory);
    if (originals_read(o, text_keep(&o->memory, top), reterr) < 0) {
        return -EINVAL;
    }
    s->private_parent = find_private_parent(o);
    s->runs_a_site = runs_a_site(this_host_setting(host, HOST_STATE_DIR));
    s->host = name_of_agent(&o->memory, host);
    if (s->is_for_jobs) {
        s->cron.host = s->host;
        return cron_survey_take(&s->cron, o, reterr);
    }
    s->program = adopted_program_find(o);
    look_at_files(s);
    new_host_find_removed(o, &s->removed);
    new_host_find_lacking(o, s->program.unit, &s->lacking);
    return 0;
}
