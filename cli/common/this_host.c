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

enum setting { DATA_DIR, STATE_DIR, SOCKET, CLIENT_URLS, ENDPOINTS, CA, CERT, KEY, SETTING_END };
static const char *const keys[SETTING_END] = {"data-dir", "state-dir", "agent-socket",
    "listen-client-urls", "endpoints", "cacert", "cert", "key"};

static const char *const pem_names[] = {CREDENTIALS_CA, CREDENTIALS_CERT, CREDENTIALS_KEY};

struct copy {
    int fd; /* owned; -1: none */
    char path[32];
};

struct this_host {
    char *values[SETTING_END]; /* owned */
    char *socket_url;          /* owned */
    struct copy copies[ARRAY_SIZE(pem_names)];
};

/* ---- the settings ---- */

/* The first value stays, as in the daemon. */
static void offer(struct this_host *h, enum setting id, char *value_consume)
{
    if (h->values[id] == NULL) {
        h->values[id] = value_consume;
    } else {
        free(value_consume);
    }
}

/* The daemon reports mistakes. They must not keep an operator from a store that still runs. */
static void read_settings(struct this_host *h, const char *path)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_ini_ struct ini ini = {0};
    struct ini_value v;

    if (file_read(path, INI_BYTES_MAX, &saved, NULL) == 0) {
        (void)ini_init(&ini, path, strbuf_bytes(&saved), NULL);
    }
    for (int item; (item = ini_next(&ini, NULL)) != INI_END;) {
        for (enum setting id = 0; item == INI_PAIR && id < SETTING_END; id++) {
            if (ini_name_is(&ini, keys[id]) && ini_value(&ini, &v, NULL) == 0 &&
                v.text[0] != '\0') {
                offer(h, id, ini_former_path(&ini, v));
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

struct this_host *this_host_new(void)
{
    struct this_host *h = xcalloc(1, sizeof(*h));
    const char *file = getenv("DECREE_CONFIG_FILE");

    read_settings(h, file != NULL && file[0] != '\0' ? file : "/etc/decree/decree.conf");
    offer(h, DATA_DIR, xstrdup(DATA_DIR_DEFAULT));
    offer(h, STATE_DIR, default_state_dir(h->values[DATA_DIR]));
    offer(h, SOCKET, xasprintf("%s/agent.sock", h->values[DATA_DIR]));
    h->socket_url = xasprintf("unix://%s", h->values[SOCKET]);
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
    for (size_t i = 0; i < SETTING_END; i++) {
        free(h->values[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(h->copies); i++) {
        cleanup_close_(&h->copies[i].fd);
    }
    free(h->socket_url);
    free(h);
    return NULL;
}

static bool has_credentials(const char *dir)
{
    return file_exists(dir, CREDENTIALS_DIR "/" CREDENTIALS_CA);
}

const char *this_host_endpoints(const struct this_host *h, struct tls_files *ret_tls)
{
    bool is_secured = has_credentials(h->values[DATA_DIR]);
    const char *key = h->values[KEY];

    *ret_tls = (struct tls_files){0};
    if (h->values[ENDPOINTS] != NULL && !is_secured) {
        *ret_tls = key != NULL && access(key, R_OK) == 0
            ? tls_files_of(h->values[CA], h->values[CERT], key)
            : tls_files_of(h->values[CA], NULL, NULL);
        return h->values[ENDPOINTS];
    }
    return h->values[SOCKET][0] == '/' && (is_secured || access(h->values[SOCKET], W_OK) == 0)
        ? h->socket_url
        : h->values[CLIENT_URLS];
}

const char *this_host_agent_dir(const struct this_host *h)
{
    return has_credentials(h->values[STATE_DIR]) ? h->values[STATE_DIR] : NULL;
}

static bool is_closed(const char *dir)
{
    return access(dir, X_OK) < 0 && errno == EACCES;
}

bool this_host_is_closed(const struct this_host *h)
{
    return is_closed(h->values[DATA_DIR]) || is_closed(h->values[STATE_DIR]);
}

/* ---- the member's certificate ---- */

static bool copy_pem(const char *data_dir, const char *name, struct copy *ret)
{
    _cleanup_free_ char *path = xasprintf("%s/" CREDENTIALS_DIR "/%s", data_dir, name);
    _cleanup_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC);
    _cleanup_strbuf_ struct strbuf text = {0};
    struct stat dir, file;

    /* OpenSSL would wait for the password of an encrypted key. */
    if (fd < 0 || fstat(fd, &file) < 0 || !S_ISREG(file.st_mode) || stat(data_dir, &dir) < 0 ||
        (dir.st_uid != 0 && file.st_uid != dir.st_uid) ||
        file_read_fd(fd, PEM_BYTES_MAX, &text) < 0 ||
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

bool this_host_member_files(struct this_host *h, const char *endpoints, struct tls_files *ret)
{
    static const char scheme[] = "unix:///";
    const char *path = endpoints + strnlen(endpoints, strlen(scheme) - 1);
    _cleanup_free_ char *dir =
        strncmp(endpoints, scheme, strlen(scheme)) == 0 && strcmp(endpoints, h->socket_url) != 0
        ? xstrndup(path, (size_t)(strrchr(path, '/') - path))
        : xstrdup(h->values[DATA_DIR]);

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
