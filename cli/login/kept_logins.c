/* A *place* is a directory with a login. The newest login always lies in the home itself, where
 * other programs look for it. A login at another cluster moves it aside:
 *
 *     HOME/credentials/, HOME/login     the newest certificate, and the newest token of a password
 *     HOME/logins/NUMBER/…              the same for earlier logins; a higher number is newer
 *     PLACE/KIND.cluster                the last known name of the cluster
 *     PLACE/credentials/ssh, …/names    its SSH hosts, and the last known names of its members
 *
 * HOME is $XDG_CONFIG_HOME/decree or ~/.config/decree. New logins go to the first, and both are
 * searched. */
#include "kept_logins.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>

#include "cert.h"
#include "file.h"
#include "login_reach.h"
#include "tunnel.h"

#define EARLIER "/logins"
#define NAME_SUFFIX ".cluster"
#define NO_HOME "HOME is not set, so the login cannot be kept"

/* ---- places ---- */

static void add_home(struct str_list *homes, const char *variable, const char *below)
{
    const char *top = getenv(variable);
    _cleanup_free_ char *home = top != NULL && top[0] == '/' ? xasprintf("%s%s", top, below) : NULL;

    if (home != NULL && names_find(homes->items, homes->n, home) < 0) {
        LIST_ADD(homes->items, homes->n) = TAKE_PTR(home);
    }
}

static struct str_list list_homes(void)
{
    struct str_list homes = {0};

    add_home(&homes, "XDG_CONFIG_HOME", "/decree");
    add_home(&homes, "HOME", "/.config/decree");
    return homes;
}

static int is_numbered(const struct dirent *e)
{
    return e->d_name[strspn(e->d_name, "0123456789")] == '\0';
}

/* The newest first. */
static struct str_list list_places(const char *home)
{
    _cleanup_free_ char *dir = xasprintf("%s" EARLIER, home);
    _cleanup_free_ struct dirent **entries = NULL;
    struct str_list places = {0};

    LIST_ADD(places.items, places.n) = xstrdup(home);
    for (int i = scandir(dir, &entries, is_numbered, versionsort); i > 0; i--) {
        LIST_ADD(places.items, places.n) = xasprintf("%s/%s", dir, entries[i - 1]->d_name);
        free(entries[i - 1]);
    }
    return places;
}

static int make_place(const char *home, char **ret, struct err *reterr)
{
    _cleanup_str_list_ struct str_list places = list_places(home);
    const char *last = places.n > 1 ? strrchr(places.items[1], '/') + 1 : "0";

    *ret = xasprintf("%s" EARLIER "/%lu", home, strtoul(last, NULL, 10) + 1);
    return dir_make(*ret, reterr);
}

static bool has_login(const char *place, const char *kind)
{
    const bool is_certificate = strcmp(kind, LOGIN_CERTIFICATE) == 0;
    _cleanup_free_ char *path =
        xasprintf("%s/%s%s", place, kind, is_certificate ? "/" CREDENTIALS_CA : "");

    return access(path, R_OK) == 0;
}

struct str_list kept_logins_list(const char *kind)
{
    _cleanup_str_list_ struct str_list homes = list_homes();
    struct str_list found = {0};

    for (size_t h = 0; h < homes.n; h++) {
        _cleanup_str_list_ struct str_list places = list_places(homes.items[h]);

        for (size_t i = 0; i < places.n; i++) {
            if (has_login(places.items[i], kind)) {
                LIST_ADD(found.items, found.n) = xstrdup(places.items[i]);
            }
        }
    }
    return found;
}

/* ---- a single login ---- */

json_t *kept_login_read(const char *place)
{
    _cleanup_free_ char *text = file_load(place, LOGIN_PASSWORD);

    return text != NULL ? json_loads(text, 0, NULL) : NULL;
}

char *kept_login_name(const char *place, const char *kind)
{
    _cleanup_free_ char *file = xasprintf("%s" NAME_SUFFIX, kind);
    char *name = file_load(place, file);

    return name != NULL ? name : xstrdup("");
}

void kept_login_note_name(const char *place, const char *kind, const char *name)
{
    _cleanup_free_ char *file = xasprintf("%s" NAME_SUFFIX, kind);

    (void)file_save(place, file, bytes_str(name), NULL);
}

void kept_login_remove(const char *place, const char *kind)
{
    _cleanup_free_ char *path = xasprintf("%s/%s", place, kind);
    _cleanup_free_ char *name = xasprintf("%s" NAME_SUFFIX, path);

    if (unlink(path) < 0) {
        (void)dir_remove_at(AT_FDCWD, path);
    }
    (void)unlink(name);
    (void)rmdir(place); /* if it is empty */
}

static int move_login(const char *from, const char *to, const char *kind, struct err *reterr)
{
    _cleanup_free_ char *source = xasprintf("%s/%s", from, kind);
    _cleanup_free_ char *target = xasprintf("%s/%s", to, kind), *name = kept_login_name(from, kind);

    if (rename(source, target) < 0) {
        return err_because(reterr, -errno, "cannot move the login %s to %s", source, target);
    }
    kept_login_note_name(to, kind, name);
    kept_login_remove(from, kind);
    return 0;
}

char *kept_login_load(const struct credentials *c, const char *note)
{
    char *text = c->dir != NULL ? file_load(c->dir, note) : NULL;

    return text != NULL ? text : xstrdup("");
}

int kept_login_save_tunnel(const struct credentials *c, struct err *reterr)
{
    _cleanup_free_ char *hosts = tunnel_hosts();

    return file_save(c->dir, LOGIN_SSH_HOSTS, bytes_str(hosts), reterr);
}

/* ---- new logins ---- */

static int make_way(const char *home, const char *kind, struct err *reterr)
{
    _cleanup_free_ char *place = NULL;
    int r;

    if (!has_login(home, kind)) {
        return dir_make(home, reterr);
    }
    r = make_place(home, &place, reterr);
    if (r != 0) {
        return r;
    }
    return move_login(home, place, kind, reterr);
}

int kept_logins_add_password(const json_t *login, struct err *reterr)
{
    _cleanup_str_list_ struct str_list homes = list_homes();
    _cleanup_free_ char *text = json_dumps(login, JSON_COMPACT);
    int r;

    if (homes.n == 0) {
        return err_set(reterr, -EINVAL, NO_HOME);
    }
    r = make_way(homes.items[0], LOGIN_PASSWORD, reterr);
    if (r != 0) {
        return r;
    }
    return file_save(homes.items[0], LOGIN_PASSWORD, bytes_str(text), reterr);
}

int kept_logins_prefer(const struct credentials *c, struct err *reterr)
{
    _cleanup_str_list_ struct str_list homes = list_homes();
    _cleanup_free_ char *place = xstrndup(c->dir, strlen(c->dir) - strlen("/" CREDENTIALS_DIR));
    int r;

    if (homes.n == 0 || strcmp(place, homes.items[0]) == 0) {
        return 0;
    }
    r = make_way(homes.items[0], LOGIN_CERTIFICATE, reterr);
    if (r != 0) {
        return r;
    }
    return move_login(place, homes.items[0], LOGIN_CERTIFICATE, reterr);
}

static bool share_an_endpoint(const char *first, const char *second)
{
    _cleanup_str_list_ struct str_list a = str_list_split(first != NULL ? first : "");
    _cleanup_str_list_ struct str_list b = str_list_split(second != NULL ? second : "");

    for (size_t i = 0; i < a.n; i++) {
        if (names_find(b.items, b.n, a.items[i]) >= 0) {
            return true;
        }
    }
    return false;
}

/* An old CA also fits a copy of its cluster from a backup, and tunnels to two clusters may use the
 * same address. So after a rotation of the CA, both must match. */
static bool is_of_cluster(const char *place, const struct join_token *token)
{
    _cleanup_credentials_ struct credentials c = {0};
    _cleanup_free_ char *ca = credentials_init(&c, place) ? file_load(c.dir, CREDENTIALS_CA) : NULL;
    _cleanup_free_ char *same = ca != NULL ? cert_find(ca, &token->ca) : NULL;

    if (same != NULL) {
        return true;
    }
    return share_an_endpoint(c.endpoints, token->endpoints) &&
        login_reach_ca_fits(token->endpoints, c.ca);
}

static int join_in(const char *place, const struct join_token *token, struct err *reterr)
{
    _cleanup_credentials_ struct credentials c = {0};
    int r;

    (void)credentials_init(&c, place);
    r = credentials_join(&c, &(struct credentials_request){.token = token, .name = ""}, reterr);
    if (r != 0) {
        return r;
    }
    return kept_login_save_tunnel(&c, reterr);
}

/* After each step, both logins lie in some place. */
static int join_beside(const char *home, const struct join_token *token, struct err *reterr)
{
    _cleanup_free_ char *place = NULL;
    int r = make_place(home, &place, reterr);

    if (r == 0) {
        r = join_in(place, token, reterr);
    }
    if (r != 0) {
        kept_login_remove(place, LOGIN_CERTIFICATE);
        return r;
    }
    r = make_way(home, LOGIN_CERTIFICATE, reterr);
    if (r != 0) {
        return r;
    }
    return move_login(place, home, LOGIN_CERTIFICATE, reterr);
}

/* The token of a password would win over the new certificate. */
static void remove_replaced(const char *home, const struct join_token *token, const char *endpoints)
{
    _cleanup_str_list_ struct str_list places = list_places(home);
    _cleanup_str_list_ struct str_list passwords = kept_logins_list(LOGIN_PASSWORD);

    for (size_t i = 1; i < places.n; i++) {
        if (is_of_cluster(places.items[i], token)) {
            kept_login_remove(places.items[i], LOGIN_CERTIFICATE);
        }
    }
    for (size_t i = 0; i < passwords.n; i++) {
        json_auto_t *login = kept_login_read(passwords.items[i]);

        if (share_an_endpoint(v3_text(login, "endpoints"), endpoints)) {
            kept_login_remove(passwords.items[i], LOGIN_PASSWORD);
        }
    }
}

int kept_logins_join(const struct join_token *token, struct credentials *ret, struct err *reterr)
{
    _cleanup_str_list_ struct str_list homes = list_homes();
    const char *home = homes.n > 0 ? homes.items[0] : NULL;
    int r;

    if (home == NULL) {
        return err_set(reterr, -EINVAL, NO_HOME);
    }
    if (has_login(home, LOGIN_CERTIFICATE) && !is_of_cluster(home, token)) {
        r = join_beside(home, token, reterr);
    } else {
        r = join_in(home, token, reterr);
    }
    if (r == 0) {
        (void)credentials_init(ret, home);
        remove_replaced(home, token, ret->endpoints);
    }
    return r;
}
