/* A cluster may get its name after the login, or change it. So the clusters are asked, and the
 * noted names only decide the order: logins with another name come last. A cluster without an
 * answer keeps its noted name, and the command then reports the real failure. */
#include "named_login.h"

#include "file.h"
#include "kept_logins.h"
#include "tunnel.h"

enum { ASK_TIMEOUT_MS = 2000 }; /* the cluster of an old login may be gone */

/* Returns the token of a password, the caller's; or NULL. */
static char *open_login(const char *place, const char *kind, struct credentials *ret)
{
    json_auto_t *login = NULL;

    if (strcmp(kind, LOGIN_CERTIFICATE) == 0) {
        _cleanup_free_ char *ssh_hosts = NULL;

        (void)credentials_init(ret, place);
        ssh_hosts = kept_login_load(ret, LOGIN_SSH_HOSTS);
        (void)tunnel_use(ssh_hosts, NULL);
        return NULL;
    }
    login = kept_login_read(place);
    (void)tunnel_use(v3_text(login, LOGIN_SSH_HOSTS), NULL);
    ret->endpoints = xstrdup(v3_text(login, "endpoints"));
    if (v3_text(login, "cacert")[0] != '\0') { /* the file stays open until the exit */
        ret->ca =
            xasprintf("/proc/self/fd/%d", file_in_memory(bytes_str(v3_text(login, "cacert"))));
    }
    return xstrdup(v3_text(login, "token"));
}

static void note_members(struct rpc *rpc, const struct credentials *c)
{
    _cleanup_free_ char *names = cluster_member_names(rpc);

    if (names[0] != '\0') {
        (void)file_save(c->dir, LOGIN_MEMBERS, bytes_str(names), NULL);
    }
}

/* Also fills the empty `ret`. is_thorough: also notes the members. */
static struct cluster_name ask(
    const char *place, const char *kind, bool is_thorough, struct credentials *ret)
{
    _cleanup_free_ char *token = open_login(place, kind, ret);
    _cleanup_free_ char *noted = kept_login_name(place, kind);
    _cleanup_err_ struct err e = {0};
    const struct v3_options options = {.endpoints = ret->endpoints != NULL ? ret->endpoints : "",
        .timeout_ms = ASK_TIMEOUT_MS,
        .token = token,
        .tls = credentials_files(ret)};
    struct cluster_name name = {0};
    struct rpc *rpc = NULL;

    if (rpc_new(&options, &rpc, &e) == 0 && cluster_name_read(rpc, &name, &e) == 0) {
        kept_login_note_name(place, kind, name.text);
        if (is_thorough && ret->dir != NULL) {
            note_members(rpc, ret);
        }
    } else {
        (void)snprintf(name.text, sizeof(name.text), "%s", noted);
    }
    rpc_free(rpc);
    return name;
}

struct cluster_name named_login_learn(const char *kind)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(kind);
    _cleanup_credentials_ struct credentials c = {0};

    return places.n > 0 ? ask(places.items[0], kind, true, &c) : (struct cluster_name){0};
}

/* With `others`, it asks all logins of this kind, and lists them. */
static bool search(
    const char *cluster, const char *kind, struct credentials *ret, struct strbuf *others)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(kind);

    for (size_t i = 0; i < places.n; i++) {
        _cleanup_free_ char *noted = kept_login_name(places.items[i], kind);
        const bool is_likely = noted[0] == '\0' || strcmp(noted, cluster) == 0;
        struct cluster_name name;

        if (!is_likely && others == NULL) {
            continue;
        }
        name = ask(places.items[i], kind, others != NULL, ret);
        if (strcmp(name.text, cluster) == 0) {
            return true;
        }
        if (others != NULL && ret->endpoints != NULL) {
            _cleanup_free_ char *members = kept_login_load(ret, LOGIN_MEMBERS);
            const char *unnamed = members[0] != '\0' ? members : ret->endpoints;

            strbuf_append_str(others, others->len > 0 ? ", " : "");
            strbuf_append_str(others, name.text[0] != '\0' ? name.text : unnamed);
        }
        credentials_deinit(ret);
    }
    return false;
}

/* ---- by a member ---- */

static bool is_noted_cluster(const char *word, const char *kind)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(kind);
    bool is_noted = false;

    for (size_t i = 0; i < places.n; i++) {
        _cleanup_free_ char *noted = kept_login_name(places.items[i], kind);

        is_noted = is_noted || strcmp(noted, word) == 0;
    }
    return is_noted;
}

static bool has_member(const char *place, const char *word)
{
    _cleanup_free_ char *names = file_load(place, CREDENTIALS_DIR "/" LOGIN_MEMBERS);
    _cleanup_str_list_ struct str_list members = str_list_split(names != NULL ? names : "");

    return str_list_has(&members, word);
}

/* A server in a cloud calls itself ip-10-0-1-11, while its operator calls it web1. */
static bool has_member_for_ssh(const char *place, const char *word)
{
    _cleanup_free_ char *lines = file_load(place, CREDENTIALS_DIR "/" LOGIN_SSH_NAMES);

    for (char *rest = lines; rest != NULL;) {
        char *target = strsep(&rest, "\n");
        const char *name = strsep(&target, "=");

        if (target != NULL && strcmp(target, word) == 0 && has_member(place, name)) {
            return true;
        }
    }
    return false;
}

static struct str_list list_places(const char *word, bool (*fits)(const char *, const char *))
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);
    struct str_list found = {0};

    for (size_t i = 0; i < places.n; i++) {
        if (fits(places.items[i], word)) {
            str_list_put(&found, places.items[i]);
        }
    }
    return found;
}

/* The places of the certificates with this noted member. The name of a cluster wins, and then a
 * member's own name. */
static struct str_list list_by_member(const char *word)
{
    struct str_list found = {0};

    if (is_noted_cluster(word, LOGIN_CERTIFICATE) || is_noted_cluster(word, LOGIN_PASSWORD)) {
        return found;
    }
    found = list_places(word, has_member);
    return found.n > 0 ? found : list_places(word, has_member_for_ssh);
}

char *named_login_cluster_of(const char *member)
{
    _cleanup_str_list_ struct str_list places = list_by_member(member);

    return places.n == 1 ? kept_login_name(places.items[0], LOGIN_CERTIFICATE) : NULL;
}

/* A login of an earlier release has no note, and might have a member of the same name. */
static bool are_all_members_noted(void)
{
    _cleanup_str_list_ struct str_list places = kept_logins_list(LOGIN_CERTIFICATE);

    for (size_t i = 0; i < places.n; i++) {
        if (!file_exists(places.items[i], CREDENTIALS_DIR "/" LOGIN_MEMBERS)) {
            return false;
        }
    }
    return true;
}

/* Returns the number of fitting logins. Fills `ret` if there is a single one. */
static size_t search_member(const char *member, struct credentials *ret)
{
    _cleanup_str_list_ struct str_list places = list_by_member(member);

    if (places.n == 1) {
        (void)credentials_init(ret, places.items[0]);
    }
    return places.n;
}

size_t named_login_find(const char *cluster, struct credentials *ret, struct strbuf *ret_others)
{
    if (are_all_members_noted() && search_member(cluster, ret) == 1) {
        return 1;
    }
    if (search(cluster, LOGIN_CERTIFICATE, ret, NULL) ||
        search(cluster, LOGIN_PASSWORD, ret, NULL)) {
        return 1;
    }
    if (search(cluster, LOGIN_CERTIFICATE, ret, ret_others) ||
        search(cluster, LOGIN_PASSWORD, ret, ret_others)) {
        return 1;
    }
    return search_member(cluster, ret);
}
