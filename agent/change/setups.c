/* The state of the setups is on the disk, since a run outlives its agent. So the agent polls it, as
 * long as a setup runs or a service waits. */
#include "setups.h"

#include "cert.h"
#include "log.h"
#include "record_store.h"
#include "setup_record.h"

enum { TICK_MS = 100 };

static struct digest_id id_of_text(struct bytes text)
{
    const struct digest digest = cert_digest(text);

    return digest_id(&digest);
}

static struct digest_id id_of(const struct service *s)
{
    return id_of_text(service_setup(s));
}

/* Of the setup that has come with the current files of the service; or of an empty text. */
static struct digest_id installed_id_of(const struct service *s)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    (void)file_read(service_file_for(s, PURPOSE_SETUP)->dest, SETUP_SCRIPT_MAX, &text, NULL);
    return id_of_text(strbuf_bytes(&text));
}

/* ---- questions ---- */

bool setups_lack(const struct setups *all, const struct service *s)
{
    if (service_setup(s).len == 0) {
        return false;
    }
    return !setup_record_is_done(all->directory, s->name, id_of(s).text);
}

/* A local service gets no apply that could run its setup later. */
bool setups_is_left(const struct setups *all, const struct service *s)
{
    if (s->group == NULL || !setups_lack(all, s)) {
        return false;
    }
    return strcmp(installed_id_of(s).text, id_of(s).text) == 0;
}

bool setups_is_prepared(const struct setups *all, const struct service *s)
{
    if (service_setup(s).len == 0 || !setup_record_exists(all->directory, s->name)) {
        return false;
    }
    return !setup_record_is_done(all->directory, s->name, installed_id_of(s).text);
}

bool setups_has_failed(const struct setups *all, unsigned number)
{
    if (number == 0 || number != all->n_begun) {
        return false;
    }
    return !service_command_is_running(&all->command) && !all->command.ok;
}

bool setups_know_service(const struct state_dir *dir, const struct service *s)
{
    _cleanup_record_set_ struct record_set record = record_store_service(dir, s->name);

    return record.revision != 0 && !record.is_off;
}

bool setups_awaits_first_files(const struct record_set *record)
{
    const bool has_never_loaded = record->is_owed && record->taken_ms == 0;

    return record->revision == 0 || record->is_off || has_never_loaded;
}

/* ---- runs ---- */

bool setups_inherit(const struct setups *all, const struct service *s)
{
    if (service_setup(s).len == 0 || setup_record_exists(all->directory, s->name)) {
        return false;
    }
    return !setups_lack(all, s) && setup_record_write(all->directory, s->name, id_of(s).text) == 0;
}

static void look(struct setups *all)
{
    const pid_t before = all->run.group;

    all->run = setup_find_run(all->directory);
    if (all->run.group != before) {
        all->on_news(all);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct setups *all = container_of(timer, struct setups, timer);

    look(all);
    if (all->on_tick(all) || all->run.exists || service_command_is_running(&all->command)) {
        setups_wait(all);
    }
}

void setups_wait(struct setups *all)
{
    if (!uv_is_active((uv_handle_t *)&all->timer)) {
        (void)uv_timer_start(&all->timer, on_timer, TICK_MS, 0);
    }
}

static void on_end(struct service_command *c)
{
    struct setups *all = container_of(c, struct setups, command);

    log_info("its setup has %s service=%s took_ms=%" PRIu64, c->ok ? "succeeded" : "failed",
        c->s->name, c->took_ms);
    (void)uv_timer_start(&all->timer, on_timer, 0, 0);
}

static void start(struct setups *all, const struct service *s)
{
    static char word[] = SETUP_WORD;
    _cleanup_free_ char *agent = service_command_helper("decreed-agent");
    _cleanup_close_ int script = file_in_memory(service_setup(s));
    const struct command command = {
        .argv = (char *[]){agent, word, all->directory, s->name, all->begun_id.text, NULL}};

    log_info("runs its setup service=%s", s->name);
    all->begun_id = id_of(s);
    all->n_begun++;
    str_list_put(&all->begun, s->name);
    all->command.input_fd = MAX(script, 0); /* without a script the helper says so, and fails */
    service_command_start(&all->command, s, &command, NULL, NULL, NULL, on_end);
    all->command.input_fd = 0;
}

unsigned setups_begin(struct setups *all, const struct service *s)
{
    if (service_command_is_running(&all->command)) {
        return strcmp(all->begun_id.text, id_of(s).text) == 0 ? all->n_begun : 0;
    }
    if (setup_find_run(all->directory).exists) {
        return 0;
    }
    start(all, s);
    return all->n_begun;
}

void setups_forget_begun(struct setups *all)
{
    str_list_deinit(&all->begun);
    all->begun = (struct str_list){0};
}

/* ---- life ---- */

void setups_init(struct setups *all, const char *state_dir)
{
    _cleanup_free_ char *absolute = realpath(state_dir, NULL);

    all->directory = xasprintf("%s/" STATE_SETUPS, absolute != NULL ? absolute : state_dir);
    all->command.program = NULL;
    all->command.is_setup = true;
    (void)uv_timer_init(all->command.loop, &all->timer);
    setups_wait(all);
}

void setups_close(struct setups *all)
{
    if (all->directory == NULL) {
        return;
    }
    service_command_abandon(&all->command);
    service_command_deinit(&all->command);
    setups_forget_begun(all);
    free(TAKE_PTR(all->directory));
    uv_close((uv_handle_t *)&all->timer, NULL);
}
