/* Each line has an option in lower case, a blank, and the value. Paths are already expanded. */
#include "ssh_settings.h"

static void set_text(char **field, struct bytes value)
{
    free(*field);
    *field = value.len > 0 ? xstrndup((const char *)value.data, value.len) : NULL;
}

struct ssh_settings ssh_settings_parse(struct bytes text)
{
    struct ssh_settings s = {0};
    bool opens_master = false, persists = false;

    while (text.len > 0) {
        struct bytes value = bytes_cut(&text, '\n');
        const struct bytes option = bytes_cut(&value, ' ');

        if (bytes_is(option, "hostname")) {
            set_text(&s.host_name, value);
        } else if (bytes_is(option, "controlpath") && !bytes_is(value, "none")) {
            set_text(&s.control_path, value);
        } else if (bytes_is(option, "controlmaster")) {
            opens_master = bytes_is(value, "auto");
        } else if (bytes_is(option, "controlpersist")) {
            persists = !bytes_is(value, "no");
        } else if (bytes_is(option, "forkafterauthentication")) {
            s.forks = bytes_is(value, "yes");
        } else if (bytes_is(option, "connecttimeout")) {
            s.has_connect_timeout = !bytes_is(value, "none");
        } else if (bytes_is(option, "proxyjump") || bytes_is(option, "proxycommand")) {
            s.has_proxy = true;
        }
    }
    s.keeps_master = s.control_path != NULL && opens_master && persists;
    return s;
}

void ssh_settings_deinit(struct ssh_settings *s)
{
    free(s->host_name);
    free(s->control_path);
    *s = (struct ssh_settings){0};
}
