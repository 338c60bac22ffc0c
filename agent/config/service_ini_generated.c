/* The options `keys` and `setup` of [service] each become a private file in the state directory. So
 * their change is a change of a file, and gets a plan, a canary, retries and a rollback as any
 * other.
 */
#include <errno.h>

#include "service_ini.h"
#include "setup.h"
#include "state_dir.h"

static int add_file(struct parser *p, const char *option, const char *suffix)
{
    const struct host_facts *host = p->origin->host;
    const bool knows_directory = host != NULL && host->state_dir != NULL;
    _cleanup_free_ char *name = xasprintf("[service] %s", option);
    _cleanup_free_ char *dest = xasprintf("%s/" STATE_GENERATED "/%s%s",
        knows_directory ? host->state_dir : STATE_USUAL_PATH, p->s.name, suffix);

    p->file = service_add_file(&p->s, name);
    p->file->src = xstrdup(p->path);
    p->file->prefix = xstrdup("");
    p->file->line = p->line;
    p->file->attrs.mode = file_attrs_private.mode;
    p->file->makes_dir = true; /* a preview has no state directory */
    if (service_file_set_dest(p->file, dest) < 0) {
        return fail(p, "the name of the service is too long; rename its file");
    }
    p->file->dirs.from = (size_t)(strrchr(p->file->dest, '/') - p->file->dest);
    return 0;
}

static int add_keys(struct parser *p)
{
    struct service *s = &p->s;

    p->line = p->hook.line;
    if (s->reload.argv == NULL) {
        return fail(p,
            "keys below [service] are for its reload, which is missing. Add reload = COMMAND, or "
            "move the keys of a template below its [file NAME]");
    }
    /* A hook is told of each deletion, so many deletions are no accident to it. */
    if (s->n_files == 0 && !p->has_shrink_max) {
        s->shrink_max_percent = 100;
    }
    if (add_file(p, "keys", SERVICE_KEYS_SUFFIX) < 0) {
        return -EINVAL;
    }
    p->file->purpose = PURPOSE_KEYS;
    p->keys = TAKE_PTR(p->hook.keys);
    p->n_keys = p->hook.n;
    p->hook.n = 0;
    if (service_ini_name_keys(p) < 0) {
        return -EINVAL;
    }
    service_file_set_keys(p->file, TAKE_PTR(p->keys), p->n_keys);
    p->n_keys = 0;
    return 0;
}

int service_ini_set_setup(struct parser *p, const char *value)
{
    _cleanup_free_ char *line = NULL;

    if (strstr(value, "{{value") != NULL || strstr(value, "{{ value") != NULL) {
        return fail(p,
            "setup is not a template, since it runs once for each text. Write the value itself, or "
            "let "
            "reload read it from a file of the service");
    }
    if (service_ini_mark_host(p, value, &line) < 0) {
        return -EINVAL;
    }
    (void)service_ini_fill_host(p, &line);
    p->setup_line = p->setup.len == 0 ? p->line : p->setup_line;
    strbuf_printf(&p->setup, "%s\n", line);
    if (p->setup.len > SETUP_SCRIPT_MAX) {
        return fail(p, "the setup lines have more than %d bytes; let them download a script",
            SETUP_SCRIPT_MAX);
    }
    return 0;
}

static int add_setup(struct parser *p)
{
    p->line = p->setup_line;
    if (add_file(p, "setup", SERVICE_SETUP_SUFFIX) < 0) {
        return -EINVAL;
    }
    p->file->purpose = PURPOSE_SETUP;
    service_file_set_text(p->file, strbuf_bytes(&p->setup));
    return 0;
}

int service_ini_add_generated(struct parser *p)
{
    const int line = p->line;

    if (p->hook.n > 0 && add_keys(p) < 0) {
        return -EINVAL;
    }
    if (p->setup.len > 0 && add_setup(p) < 0) {
        return -EINVAL;
    }
    p->line = MAX(line, 1);
    if (p->s.n_files == 0) {
        return fail(p,
            "the service has nothing to do; add a section [file NAME], a setup, or keys = /KEY and "
            "a "
            "reload");
    }
    return 0;
}
