/* A cluster may get its name after the login, or change it. So the clusters are asked, and the
 * noted names only decide the order: logins with another name come last. A cluster without an
 * answer keeps its noted name, and the command then reports the real failure. */
#include "named_login.h"

#include "file.h"
#include "kept_logins.h"

enum { ASK_TIMEOUT_MS = 2000 }; /* the cluster of an old login may be gone */

/* Returns the token of a password, the caller's; or NULL. */
static char *open_login(const char *place, const char *kind, struct credentials *ret)
{
    json_auto_t *login = NULL;

    if (strcmp(kind, LOGIN_CERTIFICATE) == 0) {
        (void)credentials_init(ret, place);
        return NULL;
    }
    login = kept_login_read(place);
    ret->endpoints = xstrdup(v3_text(login, "endpoints"));
    if (v3_text(login, "cacert")[0] != '\0') { /* the file stays open until the exit */
        ret->ca =
            xasprintf("/proc/self/fd/%d", file_in_memory(bytes_str(v3_text(login, "cacert"))));
    }
    return xstrdup(v3_text(login, "token"));
}

/* Also fills the empty `ret`. */
static struct cluster_name ask(const char *place, const char *kind, struct credentials *ret)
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

    return places.n > 0 ? ask(places.items[0], kind, &c) : (struct cluster_name){0};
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
        name = ask(places.items[i], kind, ret);
        if (strcmp(name.text, cluster) == 0) {
            return true;
        }
        if (others != NULL && ret->endpoints != NULL) {
            strbuf_append_str(others, others->len > 0 ? ", " : "");
            strbuf_append_str(others, name.text[0] != '\0' ? name.text : ret->endpoints);
        }
        credentials_deinit(ret);
    }
    return false;
}

bool named_login_find(const char *cluster, struct credentials *ret, struct strbuf *ret_others)
{
    if (search(cluster, LOGIN_CERTIFICATE, ret, NULL) ||
        search(cluster, LOGIN_PASSWORD, ret, NULL)) {
        return true;
    }
    return search(cluster, LOGIN_CERTIFICATE, ret, ret_others) ||
        search(cluster, LOGIN_PASSWORD, ret, ret_others);
}
