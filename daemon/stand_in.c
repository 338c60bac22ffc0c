/* Neither confd nor consul-template has a state directory, and both find Consul by the variables of
 * Consul's own client. */
#include "stand_in.h"

#include <sys/prctl.h>
#include <sys/stat.h>

#include "crc32c.h"
#include "file.h"
#include "log.h"

void stand_in_begin(const char *name)
{
    log_open();
    log_set_tag(name);
    (void)umask(022);
    (void)prctl(PR_SET_DUMPABLE, 0); /* memory contains keys: no core dumps */
}

/* Containers often have a user who may not write in /var/lib, or a read-only root, in which only
 * /dev/shm can be written. The agent checks the owner. */
char *stand_in_state_dir(const char *name, const char *instance)
{
    static const char *const others[] = {"/tmp", "/dev/shm"};
    _cleanup_free_ char *suffix = instance != NULL
        ? xasprintf("-%08" PRIx32, crc32c(0, instance, strlen(instance)))
        : xstrdup("");
    char *dir = xasprintf("/var/lib/decree-%s%s", name, suffix);

    for (size_t i = 0; i < ARRAY_SIZE(others) && (dir_make(dir, NULL) < 0 || access(dir, W_OK) < 0);
        i++) {
        free(dir);
        dir = xasprintf("%s/decree-%s-%u%s", others[i], name, geteuid(), suffix);
    }
    return dir;
}

/* As in consul-template, a file for TLS switches TLS on, unless only a variable names it. */
static bool names_tls_file(const struct ct_block *top)
{
    for (enum ct_id id = CT_SSL_CA; id <= CT_SSL_NAME; id++) {
        if (ct_text(top, id, NULL) != NULL &&
            !ct_is_spelling(ct_names[id].variables, top->values[id]->origin)) {
            return true;
        }
    }
    return false;
}

struct consul_options stand_in_consul(const struct ct_block *top)
{
    return (struct consul_options){
        .address = ct_text(top, CT_ADDRESS, CONSUL_ADDRESS),
        .uses_tls = ct_number(top, CT_SSL, names_tls_file(top)) != 0,
        .tls.ca = ct_text(top, CT_SSL_CA, NULL),
        .tls.cert = ct_text(top, CT_SSL_CERT, NULL),
        .tls.key = ct_text(top, CT_SSL_KEY, NULL),
        .tls.ca_text =
            ct_number(top, CT_SSL_VERIFY, 1) != 0 ? ct_text(top, CT_SSL_CA_TEXT, NULL) : "",
        .ca_dir = ct_text(top, CT_SSL_CA_PATH, NULL),
        .server_name = ct_text(top, CT_SSL_NAME, NULL),
        .token = ct_text(top, CT_TOKEN, NULL),
        .token_file = ct_text(top, CT_TOKEN_FILE, NULL),
        .user = ct_number(top, CT_AUTH_ENABLED, 1) != 0 ? ct_text(top, CT_AUTH_USER, NULL) : NULL,
        .password = ct_text(top, CT_AUTH_PASSWORD, ""),
        .name_space = ct_text(top, CT_NAMESPACE, NULL),
        .wait_ms = ct_number(top, CT_QUERY_WAIT, 0),
    };
}
