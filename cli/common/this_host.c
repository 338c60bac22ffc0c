/* Finds the store on this host: its settings, its socket and its member's certificate. */
#include "this_host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "file.h"
#include "ini_file.h"
#include "joining.h"
#include "member_files.h"

const char *const this_host_keys[HOST_SETTINGS] = {"data-dir", "state-dir", "agent-socket",
    "listen-client-urls", "endpoints", "cacert", "cert", "key", "name", "role", "dns-name",
    "backup-dir", "backup-keep", "backup-recipient", "backup-hook", "backup-unencrypted", "secure",
    "services-from-store", "username", "password-file", "advertise-client-urls"};

struct this_host {
    char *values[HOST_SETTINGS]; /* owned */
    char *socket_url;          /* owned */
    struct strbuf text; /* of the file */
    struct err mistake;
    struct member_files files;
};

/* ---- the settings ---- */

/* The first value stays, as in the daemon. */
static void offer(struct this_host *h, enum host_setting id, char *value_consume)
{
    if (h->values[id] == NULL) {
        h->values[id] = value_consume;
    } else {
        free(value_consume);
    }
}

static struct err *first_mistake(struct this_host *h)
{
    return h->mistake.text == NULL ? &h->mistake : NULL;
}

/* decreed notices other unknown keys at its start. A backup would be without encryption until then.
 */
static void check_backup_key(struct this_host *h, const struct ini *ini)
{
    for (enum host_setting id = 0; id < HOST_SETTINGS; id++) {
        if (ini_name_is(ini, this_host_keys[id])) {
            return;
        }
    }
    if (strcasestr(ini->name, "backup") != NULL || strcasestr(ini->name, "recipient") != NULL) {
        (void)err_set(first_mistake(h), -EINVAL,
            "%s:%d: unknown key \"%s\" (decreed --help lists all)", ini->path, ini->line,
            ini->name);
    }
}

/* Mistakes must not keep an operator from a store that still runs. */
static void read_settings(struct this_host *h, const char *path)
{
    _cleanup_ini_ struct ini ini = {0};
    struct ini_value v;

    if (access(path, F_OK) == 0 && file_read(path, INI_BYTES_MAX, &h->text, &h->mistake) == 0) {
        (void)ini_init(&ini, path, strbuf_bytes(&h->text), &h->mistake);
    }
    for (int item; (item = ini_next(&ini, first_mistake(h))) != INI_END;) {
        if (item == INI_PAIR) {
            check_backup_key(h, &ini);
        }
        for (enum host_setting id = 0; item == INI_PAIR && id < HOST_SETTINGS; id++) {
            if (ini_name_is(&ini, this_host_keys[id]) &&
                ini_value(&ini, &v, first_mistake(h)) == 0 && v.text[0] != '\0') {
                offer(h, id, id <= HOST_KEY ? ini_former_path(&ini, v) : NULL);
                offer(h, id, xstrdup(v.text));
            }
        }
    }
}

/* The agent keeps no state in a directory of another user. */
static char *default_state_dir(const char *data_dir)
{
    _cleanup_free_ char *beside = xasprintf("%s-agent", data_dir);
    struct stat st;

    return access(beside, F_OK) < 0 && stat(data_dir, &st) == 0 && st.st_uid == geteuid()
        ? xasprintf("%s/agent", data_dir)
        : TAKE_PTR(beside);
}

const char *this_host_file(void)
{
    const char *file = getenv("DECREE_CONFIG_FILE");

    return file != NULL && file[0] != '\0' ? file : "/etc/decree/decree.conf";
}

struct this_host *this_host_new(void)
{
    struct this_host *h = xcalloc(1, sizeof(*h));

    read_settings(h, this_host_file());
    offer(h, HOST_DATA_DIR, xstrdup(DATA_DIR_DEFAULT));
    offer(h, HOST_STATE_DIR, default_state_dir(h->values[HOST_DATA_DIR]));
    offer(h, HOST_SOCKET, xasprintf("%s/agent.sock", h->values[HOST_DATA_DIR]));
    h->socket_url = xasprintf("unix://%s", h->values[HOST_SOCKET]);
    return h;
}

struct this_host *this_host_free(struct this_host *h)
{
    if (h == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < HOST_SETTINGS; i++) {
        free(h->values[i]);
    }
    member_files_deinit(&h->files);
    strbuf_deinit(&h->text);
    err_clear(&h->mistake);
    free(h->socket_url);
    free(h);
    return NULL;
}

const char *this_host_setting(const struct this_host *h, enum host_setting id)
{
    return h->values[id];
}

bool this_host_has_option(const struct this_host *h, const char *name)
{
    _cleanup_ini_ struct ini ini = {0};

    (void)ini_init(&ini, "", strbuf_bytes(&h->text), NULL);
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        if (item == INI_PAIR && ini_name_is(&ini, name)) {
            return true;
        }
    }
    return false;
}

const char *this_host_mistake(const struct this_host *h)
{
    return h->mistake.text;
}

static bool has_credentials(const char *dir)
{
    return file_exists(dir, CREDENTIALS_DIR "/" CREDENTIALS_CA);
}

const char *this_host_endpoints(const struct this_host *h, struct tls_files *ret_tls)
{
    bool is_secured = has_credentials(h->values[HOST_DATA_DIR]);
    const char *key = h->values[HOST_KEY];

    *ret_tls = (struct tls_files){0};
    if (h->values[HOST_ENDPOINTS] != NULL && !is_secured) {
        *ret_tls = key != NULL && access(key, R_OK) == 0
            ? tls_files_of(h->values[HOST_CA], h->values[HOST_CERT], key)
            : tls_files_of(h->values[HOST_CA], NULL, NULL);
        return h->values[HOST_ENDPOINTS];
    }
    return h->values[HOST_SOCKET][0] == '/' &&
            (is_secured || access(h->values[HOST_SOCKET], W_OK) == 0)
        ? h->socket_url
        : h->values[HOST_CLIENT_URLS];
}

const char *this_host_agent_dir(const struct this_host *h)
{
    return has_credentials(h->values[HOST_STATE_DIR]) ? h->values[HOST_STATE_DIR] : NULL;
}

static bool is_closed(const char *dir)
{
    return access(dir, X_OK) < 0 && errno == EACCES;
}

bool this_host_is_closed(const struct this_host *h)
{
    return is_closed(h->values[HOST_DATA_DIR]) || is_closed(h->values[HOST_STATE_DIR]);
}

bool this_host_is_secured(const struct this_host *h)
{
    const char *role = h->values[HOST_ROLE], *secure = h->values[HOST_SECURE];

    if (role != NULL && strcmp(role, "agent") == 0) {
        return h->values[HOST_ENDPOINTS] == NULL;
    }
    return secure != NULL && ini_boolean(secure) == 1;
}

/* ---- the member's certificate ---- */

/* The caller's. */
static char *data_dir_behind(const struct this_host *h, const char *endpoints)
{
    static const char scheme[] = "unix:///";
    const char *path = endpoints + strnlen(endpoints, strlen(scheme) - 1);

    return strncmp(endpoints, scheme, strlen(scheme)) == 0 && strcmp(endpoints, h->socket_url) != 0
        ? xstrndup(path, (size_t)(strrchr(path, '/') - path))
        : xstrdup(h->values[HOST_DATA_DIR]);
}

bool this_host_read_credential(
    const struct this_host *h, const char *endpoints, const char *name, struct strbuf *out)
{
    _cleanup_free_ char *dir = data_dir_behind(h, endpoints);

    return member_files_read(dir, name, out);
}

bool this_host_member_files(struct this_host *h, const char *endpoints, struct tls_files *ret)
{
    _cleanup_free_ char *dir = data_dir_behind(h, endpoints);

    return member_files_copy(&h->files, dir, ret);
}

void this_host_keep_over_exec(const struct this_host *h)
{
    for (size_t i = 0; i < MEMBER_FILES && h->files.copies[i].path[0] != '\0'; i++) {
        (void)fcntl(h->files.copies[i].fd, F_SETFD, 0);
    }
}
