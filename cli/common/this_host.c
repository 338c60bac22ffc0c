/* The data directory belongs to the user of the store, which faces the network. Root must not trust
 * it: a file there may be a FIFO, or a link to a secret of root. libcurl opens certificates by name
 * for each connection, so it gets checked copies in memory. */
#include "this_host.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "file.h"
#include "ini_file.h"
#include "joining.h"

enum { PEM_BYTES_MAX = 1 << 20 };

const char *const this_host_keys[HOST_SETTINGS] = {"data-dir", "state-dir", "agent-socket",
    "listen-client-urls", "endpoints", "cacert", "cert", "key", "name", "role", "dns-name",
    "backup-dir", "backup-keep", "backup-recipient", "backup-hook", "backup-unencrypted"};

static const char *const pem_names[] = {CREDENTIALS_CA, CREDENTIALS_CERT, CREDENTIALS_KEY};

struct copy {
    int fd; /* owned; -1: none */
    char path[32];
};

struct this_host {
    char *values[HOST_SETTINGS]; /* owned */
    char *socket_url;          /* owned */
    struct err mistake;
    struct copy copies[ARRAY_SIZE(pem_names)];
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
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_ini_ struct ini ini = {0};
    struct ini_value v;

    if (access(path, F_OK) == 0 && file_read(path, INI_BYTES_MAX, &saved, &h->mistake) == 0) {
        (void)ini_init(&ini, path, strbuf_bytes(&saved), &h->mistake);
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
    for (size_t i = 0; i < ARRAY_SIZE(h->copies); i++) {
        h->copies[i].fd = -1;
    }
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
    for (size_t i = 0; i < ARRAY_SIZE(h->copies); i++) {
        cleanup_close_(&h->copies[i].fd);
    }
    err_clear(&h->mistake);
    free(h->socket_url);
    free(h);
    return NULL;
}

const char *this_host_setting(const struct this_host *h, enum host_setting id)
{
    return h->values[id];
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

/* ---- the member's certificate ---- */

static bool read_credential(const char *data_dir, const char *name, struct strbuf *out)
{
    _cleanup_free_ char *path = xasprintf("%s/" CREDENTIALS_DIR "/%s", data_dir, name);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC);
    struct stat dir, file;

    return fd >= 0 && fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && stat(data_dir, &dir) == 0 &&
        (dir.st_uid == 0 || file.st_uid == dir.st_uid) && file_read_fd(fd, PEM_BYTES_MAX, out) == 0;
}

static bool copy_pem(const char *data_dir, const char *name, struct copy *ret)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    /* OpenSSL would wait for the password of an encrypted key. */
    if (!read_credential(data_dir, name, &text) ||
        strstr(strbuf_cstr(&text), "ENCRYPTED") != NULL) {
        return false;
    }
    ret->fd = file_in_memory(bytes_str(strbuf_cstr(&text)));
    (void)snprintf(ret->path, sizeof(ret->path), "/proc/self/fd/%d", ret->fd);
    return ret->fd >= 0;
}

static bool copy_all(struct this_host *h, const char *data_dir)
{
    size_t n = 0;

    while (n < ARRAY_SIZE(pem_names) && copy_pem(data_dir, pem_names[n], &h->copies[n])) {
        n++;
    }
    return n == ARRAY_SIZE(pem_names);
}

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

    return read_credential(dir, name, out);
}

bool this_host_member_files(struct this_host *h, const char *endpoints, struct tls_files *ret)
{
    _cleanup_free_ char *dir = data_dir_behind(h, endpoints);

    if (!copy_all(h, dir)) {
        return false;
    }
    *ret = tls_files_of(h->copies[0].path, h->copies[1].path, h->copies[2].path);
    return true;
}

void this_host_keep_over_exec(const struct this_host *h)
{
    for (size_t i = 0; i < ARRAY_SIZE(h->copies) && h->copies[i].fd >= 0; i++) {
        (void)fcntl(h->copies[i].fd, F_SETFD, 0);
    }
}
