/* Reads a few properties of the interfaces Unit and Service (org.freedesktop.systemd1(5)), from a
 * signal or from the reply to GetAll. */
#include "unit_properties.h"

#include <fnmatch.h>

#include "argv.h"
#include "buf.h"

enum { EXIT_LOST_LOCK = 76 }; /* of `decree lock`, `decree elect` and `decree once` */

static bool matches(const char *text, const char *pattern)
{
    return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* Reads an array of strings. */
static bool has_word(sd_bus_message *m, const char *pattern)
{
    char **words = NULL;
    bool ret = false;

    (void)sd_bus_message_read_strv(m, &words);
    for (char **word = words; word != NULL && *word != NULL; word++) {
        ret = ret || matches(*word, pattern);
    }
    argv_free(words);
    return ret;
}

static bool starts_decree(sd_bus_message *m)
{
    bool ret = false;

    if (sd_bus_message_enter_container(m, 'a', "(sasbttttuii)") <= 0) {
        return false;
    }
    while (sd_bus_message_enter_container(m, 'r', "sasbttttuii") > 0) {
        (void)sd_bus_message_skip(m, "s");
        ret = has_word(m, "?(*[/ ])decree?( *)") || ret;
        (void)sd_bus_message_skip(m, "bttttuii");
        (void)sd_bus_message_exit_container(m);
    }
    (void)sd_bus_message_exit_container(m);
    return ret;
}

static void take_text(struct unit_properties *p, const char *name, const char *text)
{
    if (strcmp(name, "Id") == 0) {
        free(p->id);
        p->id = xstrdup(text);
    } else if (strcmp(name, "SubState") == 0) {
        p->is_running = matches(text, "@(start*|running|reload*)");
        p->is_starting = matches(text, "start*");
    } else if (strcmp(name, "Result") == 0) {
        p->has_failed = strcmp(text, "success") != 0;
        p->has_timed_out = strcmp(text, "timeout") == 0;
    }
}

static void read_value(
    struct unit_properties *p, const char *name, const char *type, sd_bus_message *m)
{
    const char *text;
    int32_t status;
    int flag;

    if (strcmp(type, "s") == 0 && sd_bus_message_read(m, "s", &text) > 0) {
        take_text(p, name, text);
    } else if (strcmp(name, "ExecMainStatus") == 0 && sd_bus_message_read(m, "i", &status) > 0) {
        p->has_code_of_lost_lock = status == EXIT_LOST_LOCK;
    } else if (strcmp(name, "CanReload") == 0 && sd_bus_message_read(m, "b", &flag) > 0) {
        p->cannot_reload = flag == 0;
    } else if (strcmp(name, "TriggeredBy") == 0) {
        p->is_job = has_word(m, "*.timer");
    } else if (strcmp(name, "ExecStart") == 0) {
        p->takes_lock = starts_decree(m);
    } else {
        (void)sd_bus_message_skip(m, type);
    }
}

void unit_properties_read(struct unit_properties *p, sd_bus_message *m)
{
    const char *name, *type;

    if (sd_bus_message_enter_container(m, 'a', "{sv}") <= 0) {
        return;
    }
    while (sd_bus_message_enter_container(m, 'e', "sv") > 0) {
        if (sd_bus_message_read(m, "s", &name) <= 0 ||
            sd_bus_message_peek_type(m, NULL, &type) <= 0 ||
            sd_bus_message_enter_container(m, 'v', type) <= 0) {
            return;
        }
        read_value(p, name, type, m);
        (void)sd_bus_message_exit_container(m);
        (void)sd_bus_message_exit_container(m);
    }
}
