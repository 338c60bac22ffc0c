/* The page is a client of the JSON gateway like any other, with the rights of its user. */
#include "status_page.h"

#include <assert.h>
#include <inttypes.h>

#include "api_env.h"
#include "audit.h"
#include "auth.h"
#include "base64.h"
#include "login.h"
#include "page_html.h"

/* ---- the page ---- */

void status_page_send(struct exchange *ex)
{
    static struct header headers[] = {{.name = BYTES_INIT("Content-Security-Policy")},
        /* No other window steers this page. */
        {BYTES_INIT("Cross-Origin-Opener-Policy"), BYTES_INIT("same-origin")},
        {BYTES_INIT("Cache-Control"), BYTES_INIT("no-store")}};

    static_assert(ARRAY_SIZE(headers) <= EXTRA_HEADERS_MAX, "transports have room for the headers");
    headers[0].value = bytes_str(page_html_policy());
    ex->headers = headers;
    ex->n_headers = ARRAY_SIZE(headers);
    exchange_page(ex, 200, "text/html; charset=utf-8", page_html());
}

/* ---- the overview ---- */

/* About 500 permissions. The page makes a call for each of them, and says when the list is cut. */
enum { RIGHTS_BYTES_MAX = 32 * 1024, ROLES_MAX = 500 };

static const char *boolean(bool b)
{
    return b ? "true" : "false";
}

static void add_bytes(struct strbuf *out, const char *name, struct bytes value)
{
    strbuf_printf(out, ",\"%s\":\"", name);
    base64_encode(out, value);
    strbuf_append_char(out, '"');
}

/* Returns false if the list is cut. */
static bool list_rights(struct strbuf *out, const struct auth *a, const struct auth_user *user)
{
    const char *comma = "";

    for (size_t i = 0; i < user->n_roles; i++) {
        const struct auth_role *role = auth_find_role(a, user->roles[i]);

        if (i == ROLES_MAX) {
            return false;
        }
        for (size_t k = 0; role != NULL && k < role->n_permissions; k++) {
            const struct auth_permission *p = &role->permissions[k];

            if (out->len > RIGHTS_BYTES_MAX) {
                return false;
            }
            strbuf_printf(out, "%s{\"read\":%s,\"write\":%s", comma,
                boolean((p->rights & AUTH_READ) != 0), boolean((p->rights & AUTH_WRITE) != 0));
            add_bytes(out, "key", p->key);
            add_bytes(out, "range_end", p->range_end);
            strbuf_append_char(out, '}');
            comma = ",";
        }
    }
    return true;
}

static void add_rights(struct strbuf *out, const struct auth *a, const struct auth_user *user)
{
    strbuf_append_str(out, ",\"rights\":[");
    strbuf_append_str(out, list_rights(out, a, user) ? "]" : "],\"more_rights\":true");
}

/* v: NULL without a recent report. */
static void add_member(struct strbuf *out, uint64_t id, bool linked, const struct store_vitals *v)
{
    strbuf_printf(out, "\"%" PRIu64 "\":{\"linked\":%s", id, boolean(linked));
    if (v != NULL) {
        strbuf_printf(out,
            ",\"lag\":%" PRIu64 ",\"db_bytes\":%" PRIu64 ",\"quota_bytes\":%" PRIu64
            ",\"disk_bytes\":%" PRIu64 ",\"disk_free_bytes\":%" PRIu64
            ",\"repairing\":%s,\"disk_full\":%s",
            v->lag, v->db_bytes, v->quota_bytes, v->disk_bytes, v->disk_free_bytes,
            boolean(v->repairing), boolean(v->disk_full));
    }
    strbuf_append_char(out, '}');
}

static void add_members(struct strbuf *out, struct store *store)
{
    struct store_metrics m;

    store_metrics(store, &m);
    strbuf_append_str(out, ",\"vitals\":{");
    add_member(out, store_header(store).member_id, true, &m.vitals);
    for (const struct store_peer_metrics *p = m.peers; p < m.peers + m.n_peers; p++) {
        strbuf_append_char(out, ',');
        add_member(out, p->id, p->active, p->has_vitals ? &p->vitals : NULL);
    }
    strbuf_append_char(out, '}');
}

void status_page_overview(struct exchange *ex)
{
    static const struct header no_store = {BYTES_INIT("Cache-Control"), BYTES_INIT("no-store")};
    const struct auth *a = store_auth(api_store(ex));
    _cleanup_strbuf_ struct strbuf out = {0};
    struct requester by;
    int err = login_identify(ex, &by);
    const struct auth_user *user =
        err == 0 && auth_is_enabled(a) && by.user != NULL ? auth_find_user(a, by.user) : NULL;
    bool needs_login = auth_is_enabled(a) && user == NULL;

    if (err < 0) {
        audit_refusal(ex, err, ex->path, (struct bytes){0});
    }
    strbuf_printf(&out, "{\"needs_login\":%s,\"own_ca\":%s", boolean(needs_login),
        boolean(api_options(ex)->has_own_ca));
    if (user != NULL) {
        add_bytes(&out, "user", bytes_str(user->name));
        if (!auth_is_root(a, user->name)) {
            add_rights(&out, a, user);
        }
    }
    if (!needs_login) {
        add_members(&out, api_store(ex));
    }
    strbuf_append_char(&out, '}');
    ex->headers = &no_store;
    ex->n_headers = 1;
    exchange_page(ex, 200, "application/json", strbuf_bytes(&out));
}

/* ---- sessions ---- */

void status_page_begin_session(struct exchange *ex)
{
    static const struct header no_store = {BYTES_INIT("Cache-Control"), BYTES_INIT("no-store")};
    _cleanup_strbuf_ struct strbuf out = {0};

    strbuf_append_str(&out, "{\"token\":\"");
    if (!login_begin_session(ex, &out)) {
        exchange_page(ex, 403, "text/plain", BYTES_LITERAL("A session needs a password.\n"));
        return;
    }
    strbuf_append_str(&out, "\"}");
    ex->headers = &no_store;
    ex->n_headers = 1;
    exchange_page(ex, 200, "application/json", strbuf_bytes(&out));
}
