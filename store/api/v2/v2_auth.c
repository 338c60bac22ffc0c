/* /v2/auth, on the users and roles of v3. A pattern that ends with a star is a prefix; any other
 * pattern is a single key.
 *
 *     linearizable read --> check the request, plan its changes --> hash the password
 *                       --> one change after the other --> reply
 *
 * Each change is an entry of the log, as in v3. After a failure the first changes may have
 * happened.
 */
#include <jansson.h>

#include "login.h"
#include "v2_impl.h"

enum {
    SLICE_STEPS = 800,
    SLICE_BYTES = 128 * 1024,
    /* Each user repeats its roles, so a list could be far larger than AUTH_BYTES_MAX. */
    BODY_BYTES_MAX = AUTH_BYTES_MAX / 2,
};
enum { ITEMS_MAX = 64 /* in a list of roles or patterns */, CHANGES_MAX = 4 * ITEMS_MAX + 2 };

/* A body is written in slices. The indexes say where the next slice goes on. */
struct writer {
    struct strbuf *out;
    const struct auth *auth;
    size_t item;    /* in the list of users or roles */
    size_t role;    /* of that user */
    size_t pattern; /* of that role: first all for reading, then all for writing */
    size_t steps;   /* in this slice */
    uint8_t last;   /* byte of the slice before; 0: none */
};

struct plan {
    const char *name; /* from the URL; "": the list */
    struct auth_change changes[CHANGES_MAX];
    size_t n, done;
    struct auth_change *needs_hash;
    int status;
    bool (*write)(struct writer *w, const char *name); /* NULL: no body */
    struct writer writer;
};

static const char *const right_names[] = {[AUTH_READ] = "read", [AUTH_WRITE] = "write"};

static const struct auth *auth_of(const struct v2_request *r)
{
    return store_auth(api_store(r->ex));
}

/* ---- patterns ---- */

static struct bytes prefix_end(struct arena *arena, struct bytes prefix)
{
    uint8_t *end;

    while (prefix.len != 0 && prefix.data[prefix.len - 1] == 0xff) {
        prefix.len--;
    }
    if (prefix.len == 0) {
        return BYTES_LITERAL("\0");
    }
    end = memcpy(arena_alloc(arena, prefix.len), prefix.data, prefix.len);
    end[prefix.len - 1]++;
    return bytes_make(end, prefix.len);
}

/* A star alone means all keys of v2, not the keys outside of the root. */
static struct auth_permission permission_of(struct arena *arena, const char *pattern)
{
    struct auth_permission p = {
        .key = arena_copy(arena, bytes_str(strcmp(pattern, "*") == 0 ? "/*" : pattern))};

    if (p.key.data[p.key.len - 1] == '*') {
        p.key.len--;
        p.range_end = prefix_end(arena, p.key);
    }
    return p;
}

/* A range of v3 without a pattern appears as "[from, to)": no right stays unseen. A text that
 * is longer than two paths of v2 is cut. */
static void write_pattern(struct strbuf *out, const struct auth_permission *p)
{
    _cleanup_arena_ struct arena arena = {0};
    const size_t most = 2 * V2_PATH_BYTES_MAX + strlen("[, )");
    struct bytes text = p->key;

    if (bytes_eq(p->range_end, prefix_end(&arena, p->key))) {
        text = v2_key(&arena, "", p->key, "*");
    } else if (p->range_end.len != 0) {
        text =
            v2_key(&arena, "[", p->key, (const char *)v2_key(&arena, ", ", p->range_end, ")").data);
    }
    json_text_string(
        out, text.len <= most ? text : v2_key(&arena, "", bytes_make(text.data, most), "..."));
}

/* ---- replies: each writer returns false if it has to go on in the next slice ---- */

/* Moves an index on. Returns false if the slice is full. */
static bool advance(struct writer *w, size_t *index)
{
    ++*index;
    return ++w->steps < SLICE_STEPS && w->out->len < SLICE_BYTES;
}

static bool write_role(struct writer *w, const char *name)
{
    bool is_root = strcmp(name, AUTH_ROOT) == 0;
    const struct auth_role *role = is_root ? NULL : auth_find_role(w->auth, name);
    size_t n = role != NULL ? role->n_permissions : 0;

    if (w->pattern == 0) {
        v2_json_comma(w->out);
        strbuf_append_str(w->out, "{\"role\":");
        json_text_string(w->out, bytes_str(name));
        strbuf_append_str(w->out, ",\"permissions\":{\"kv\":{\"read\":[");
    }
    if (n == 0) {
        strbuf_append_str(w->out, is_root ? "\"/*\"],\"write\":[\"/*\"" : "],\"write\":[");
    }
    while (w->pattern < 2 * n) {
        const struct auth_permission *p = &role->permissions[w->pattern % n];

        strbuf_append_str(w->out, w->pattern == n ? "],\"write\":[" : "");
        if ((p->rights & (w->pattern < n ? AUTH_READ : AUTH_WRITE)) != 0) {
            v2_json_comma(w->out);
            write_pattern(w->out, p);
        }
        if (!advance(w, &w->pattern)) {
            return false;
        }
    }
    w->pattern = 0;
    strbuf_append_str(w->out, "]}}}");
    return true;
}

static bool write_name(struct writer *w, const char *name)
{
    v2_json_comma(w->out);
    json_text_string(w->out, bytes_str(name));
    return true;
}

static bool write_user_as(struct writer *w, const char *name, bool in_full)
{
    const struct auth_user *u = auth_find_user(w->auth, name);

    if (w->role == 0 && w->pattern == 0) {
        v2_json_comma(w->out);
        strbuf_append_str(w->out, "{\"user\":");
        json_text_string(w->out, bytes_str(name));
        strbuf_append_str(w->out, ",\"roles\":[");
    }
    while (u != NULL && w->role < u->n_roles) {
        if (!(in_full ? write_role : write_name)(w, u->roles[w->role]) || !advance(w, &w->role)) {
            return false;
        }
    }
    w->role = 0;
    strbuf_append_str(w->out, "]}");
    return true;
}

static bool write_user(struct writer *w, const char *name)
{
    return write_user_as(w, name, true);
}

static bool write_changed_user(struct writer *w, const char *name)
{
    return write_user_as(w, name, false);
}

static bool write_users(struct writer *w, const char *name _unused_)
{
    size_t n;
    const struct auth_user *users = auth_users(w->auth, &n);

    strbuf_append_str(w->out, w->last == 0 ? "{\"users\":[" : "");
    while (w->item < n) {
        if (!write_user(w, users[w->item].name) || !advance(w, &w->item)) {
            return false;
        }
    }
    strbuf_append_str(w->out, "]}");
    return true;
}

/* Name i of the sorted roles with root among them, which may have no record. NULL: the end. */
static const char *role_name_at(const struct auth *a, size_t i)
{
    size_t n;
    const struct auth_role *roles = auth_roles(a, &n);

    if (auth_find_role(a, AUTH_ROOT) != NULL || (i < n && strcmp(roles[i].name, AUTH_ROOT) < 0)) {
        return i < n ? roles[i].name : NULL;
    }
    if (i > n) {
        return NULL;
    }
    return i == 0 || strcmp(roles[i - 1].name, AUTH_ROOT) < 0 ? AUTH_ROOT : roles[i - 1].name;
}

static bool write_roles(struct writer *w, const char *name)
{
    strbuf_append_str(w->out, w->last == 0 ? "{\"roles\":[" : "");
    while ((name = role_name_at(w->auth, w->item)) != NULL) {
        if (!write_role(w, name) || !advance(w, &w->item)) {
            return false;
        }
    }
    strbuf_append_str(w->out, "]}");
    return true;
}

static bool write_enabled(struct writer *w, const char *name _unused_)
{
    strbuf_printf(w->out, "{\"enabled\":%s}", auth_is_enabled(w->auth) ? "true" : "false");
    return true;
}

/* Writes a slice to the exchange. It begins with the last byte, for v2_json_comma. */
static bool write_slice(struct v2_request *r)
{
    struct plan *p = r->work;
    struct writer *w = &p->writer;
    _cleanup_strbuf_ struct strbuf out = {0};
    bool is_complete;

    strbuf_append_char(&out, w->last != 0 ? (char)w->last : '[');
    w->out = &out;
    w->auth = auth_of(r);
    w->steps = 0;
    is_complete = p->write(w, p->name);
    w->out = NULL;
    w->last = out.data[out.len - 1];
    segq_append(&r->ex->out, out.data + 1, out.len - 1);
    return is_complete;
}

/* The user may have lost its right, or the name its meaning, while the visit has waited. */
static bool is_still_valid(struct v2_request *r)
{
    const struct plan *p = r->work;

    return v2_identify(r) == 0 && v2_has_right(r, RIGHT_ROOT) &&
        (p->write != write_user || auth_find_user(auth_of(r), p->name) != NULL) &&
        (p->write != write_role || auth_find_role(auth_of(r), p->name) != NULL);
}

/* A change has succeeded, whatever has stopped its reply. */
static void reply_with_name(struct v2_request *r, int code _unused_)
{
    const struct plan *p = r->work;
    _cleanup_strbuf_ struct strbuf body = {0};

    strbuf_append_str(&body, p->write == write_role ? "{\"role\":" : "{\"user\":");
    json_text_string(&body, bytes_str(p->name));
    strbuf_append_str(&body, "}\n");
    segq_clear(&r->ex->out);
    v2_reply(r, p->status, strbuf_bytes(&body));
}

static bool on_visit(struct store_call *call, const struct store_part *part _unused_)
{
    struct v2_request *r = call->data;
    struct plan *p = r->work;
    bool is_valid = p->writer.last != 0 || is_still_valid(r);
    bool is_complete = is_valid && write_slice(r);

    if (p->n > 0 && (!is_valid || r->ex->out.bytes > BODY_BYTES_MAX)) {
        reply_with_name(r, 0);
        return false;
    }
    if (!is_valid) {
        api_call_release(r->ex, &r->call);
        v2_begin(r);
        return false;
    }
    if (r->ex->out.bytes > BODY_BYTES_MAX) {
        segq_clear(&r->ex->out);
        v2_message(
            r, 500, "auth: The list is too large. Use `decree user list` or `decree role list`.");
        return false;
    }
    if (is_complete) {
        v2_reply(r, p->status, BYTES_LITERAL("\n"));
        return false;
    }
    conn_mark_dirty(r->ex->conn); /* conn_flush counts it in the budget */
    return v2_count(r);
}

/* A body of several slices begins again in a visit, so that it shows a single moment. */
static void write_body(struct v2_request *r)
{
    struct plan *p = r->work;

    if (write_slice(r)) {
        v2_reply(r, p->status, BYTES_LITERAL("\n"));
        return;
    }
    segq_clear(&r->ex->out);
    p->writer = (struct writer){0};
    r->refused = p->n > 0 ? reply_with_name : NULL;
    v2_call(r, &(struct store_call){.kind = STORE_AUTH_VISIT, .part = on_visit}, true, NULL);
}

/* ---- plans ---- */

static struct auth_change *plan_add(struct v2_request *r, enum auth_action action, const char *role)
{
    struct plan *p = r->work;

    decree_assert(p->n < CHANGES_MAX);
    p->changes[p->n] = (struct auth_change){.action = action,
        .name = action < AUTH_ROLE_ADD ? p->name : "",
        .role = (const char *)arena_copy(&r->attempt, bytes_str(role)).data};
    return &p->changes[p->n++];
}

static void run(struct v2_request *r, const struct store_reply *reply);

static void on_refused(struct v2_request *r, int code)
{
    if (code == DECREE_EAUTH_OLD_REVISION && uv_now(r->ex->server->loop) <= r->give_up_ms) {
        run(r, NULL);
    } else if (code == DECREE_EINVALID_AUTH_MANAGEMENT && r->ex->verb == VERB_DELETE) {
        v2_message(r, 403, "auth: Cannot delete root user while auth is enabled.");
    } else if (code == DECREE_EINVALID_AUTH_MANAGEMENT || code == DECREE_EALWAYS_SECURE) {
        v2_message(r, 403, "auth: %s", err_text(code));
    } else if (code == DECREE_EAUTH_NAME_TOO_LONG || code == DECREE_ETOO_MANY_AUTH_ITEMS) {
        v2_message(r, 400, "auth: %s", err_text(code));
    } else {
        v2_fail(r, code);
    }
}

/* reply: of the last change; NULL: none has succeeded. */
static void run(struct v2_request *r, const struct store_reply *reply)
{
    struct plan *p = r->work;

    p->done += reply != NULL;
    if (p->done < p->n) {
        if (v2_identify(r) != 0 ||
            r->login.is_guest) { /* each change makes a new revision of rights */
            v2_fail(r, DECREE_EPERMISSION_DENIED);
            return;
        }
        r->refused = on_refused;
        v2_call(
            r, &(struct store_call){.kind = STORE_AUTH, .auth = p->changes[p->done]}, false, run);
        return;
    }
    if (p->write != NULL) {
        write_body(r);
    } else {
        v2_reply(r, p->status, (struct bytes){0});
    }
}

static void begin(struct v2_request *r, enum store_kind read, v2_step next)
{
    struct plan *p = arena_calloc(&r->attempt, 1, sizeof(*p));
    struct bytes name;

    if (!url_unescape(bytes_skip(r->rest, r->rest.len != 0), false, &r->attempt, &name) ||
        strcspn((const char *)name.data, "/") != name.len) {
        v2_message(r, 400, "Invalid path");
    } else if (read != STORE_AUTH_STATUS && name.len == 0 && r->ex->verb != VERB_GET) {
        v2_not_allowed(r, "GET");
    } else {
        p->name = (const char *)name.data;
        p->status = 200;
        r->work = p;
        v2_call(r, &(struct store_call){.kind = read}, false, next);
    }
}

static const char *text_of(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "";
}

/* False: the request has ended. The same holds for the functions below. */
static bool check_list(struct v2_request *r, const json_t *list)
{
    bool ok = list == NULL || json_is_null(list) ||
        (json_is_array(list) && json_array_size(list) <= ITEMS_MAX);

    for (size_t i = 0; ok && i < json_array_size(list); i++) {
        ok = *text_of(json_array_get(list, i)) != '\0';
    }
    if (!ok) {
        v2_message(r, 400, "A list holds up to %d strings, none of them empty.", ITEMS_MAX);
    }
    return ok;
}

static bool check_change(struct v2_request *r, const char *what)
{
    if (((struct plan *)r->work)->n == 0) {
        v2_message(r, 400, "auth: %s not updated. Use grant or revoke to update it.", what);
        return false;
    }
    return true;
}

/* ---- users ---- */

static bool role_exists(const struct v2_request *r, const char *name)
{
    return strcmp(name, AUTH_ROOT) == 0 || auth_find_role(auth_of(r), name) != NULL;
}

static bool plan_roles(struct v2_request *r, const json_t *list, enum auth_action action)
{
    const char *name = ((struct plan *)r->work)->name;
    bool grants = action == AUTH_USER_GRANT;

    if (!check_list(r, list)) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *role = text_of(json_array_get(list, i));

        if (auth_has_role(auth_of(r), name, role) == grants) {
            v2_message(r, 409, "auth: %s role %s for user %s",
                grants ? "Granting duplicate" : "Revoking ungranted", role, name);
            return false;
        }
        if (!role_exists(r, role)) {
            v2_message(r, 404, "auth: Role %s does not exist.", role);
            return false;
        }
        (void)plan_add(r, action, role);
    }
    return true;
}

static void on_hashed(void *data, const char *hash)
{
    struct v2_request *r = v2_request_of(data);

    login_hashed(r->ex);
    intake_set_phase(r->ex, PHASE_REPLYING);
    if (hash == NULL) {
        v2_message(r, 500, "the password could not be hashed");
        return;
    }
    ((struct plan *)r->work)->needs_hash->hash =
        (const char *)arena_copy(&r->attempt, bytes_str(hash)).data;
    run(r, NULL);
}

static void plan_user(struct v2_request *r, const json_t *body, bool exists)
{
    const char *password = text_of(json_object_get(body, "password"));
    struct plan *p = r->work;

    p->write = write_changed_user;
    p->needs_hash = exists ? NULL : plan_add(r, AUTH_USER_ADD, "");
    if (!exists && strcmp(p->name, AUTH_ROOT) == 0) {
        (void)plan_add(r, AUTH_USER_GRANT, AUTH_ROOT);
    }
    if (!plan_roles(r, json_object_get(body, exists ? "grant" : "roles"), AUTH_USER_GRANT) ||
        !plan_roles(r, json_object_get(body, "revoke"), AUTH_USER_REVOKE)) {
        return;
    }
    if (*password != '\0') { /* a new password comes last: it may end the login of this request */
        p->needs_hash = exists ? plan_add(r, AUTH_USER_SET_HASH, "") : p->needs_hash;
        login_hash(r->ex, password, on_hashed);
    } else if (check_change(r, "User")) {
        run(r, NULL);
    }
}

static void put_user(struct v2_request *r, const json_t *body, bool exists)
{
    struct plan *p = r->work;
    const char *password = text_of(json_object_get(body, "password"));
    size_t len = strlen(password), len_min = api_options(r->ex)->password_bytes_min;
    bool has_roles = json_array_size(json_object_get(body, "roles")) != 0;
    bool updates = json_array_size(json_object_get(body, "grant")) +
            json_array_size(json_object_get(body, "revoke")) !=
        0;

    if (strcmp(text_of(json_object_get(body, "user")), p->name) != 0) {
        v2_message(r, 400, "User JSON name does not match the name in the URL");
    } else if (updates && has_roles) {
        v2_message(r, 400, "User JSON contains both roles and grant/revoke");
    } else if (updates && !exists) {
        v2_message(r, 404, "auth: User %s does not exist.", p->name);
    } else if (len == 0 && (!exists || has_roles)) {
        v2_message(r, 400, "auth: Cannot create user %s with an empty password", p->name);
    } else if (has_roles && exists) {
        v2_message(r, 409, "auth: User %s already exists.", p->name);
    } else if (len != 0 && (len < len_min || len > PASSWORD_BYTES_MAX)) {
        v2_message(
            r, 400, "auth: Choose a password of %zu to %d bytes.", len_min, PASSWORD_BYTES_MAX);
    } else {
        p->status = exists || has_roles ? 200 : 201;
        plan_user(r, body, exists);
    }
    explicit_bzero((char *)(uintptr_t)password, len);
}

static void on_users(struct v2_request *r, const struct store_reply *reply _unused_)
{
    struct plan *p = r->work;
    bool exists = auth_find_user(auth_of(r), p->name) != NULL;

    if (r->ex->verb == VERB_PUT) {
        json_auto_t *body = v2_body(r);

        if (body != NULL) {
            put_user(r, body, exists);
        }
    } else if (*p->name != '\0' && !exists) {
        v2_message(
            r, 404, "auth: User %s does not exist%s", p->name, r->ex->verb == VERB_GET ? "." : "");
    } else if (r->ex->verb == VERB_DELETE) {
        (void)plan_add(r, AUTH_USER_DELETE, "");
        run(r, NULL);
    } else {
        p->write = exists ? write_user : write_users;
        run(r, NULL);
    }
}

void v2_auth_users(struct v2_request *r)
{
    begin(r, STORE_USER_LIST, on_users);
}

/* ---- roles ---- */

/* The rights of the role on exactly these keys, after the changes planned so far. */
static unsigned planned_rights(const struct v2_request *r, const struct auth_permission *keys)
{
    const struct plan *p = r->work;
    const struct auth_role *role = auth_find_role(auth_of(r), p->name);
    bool is_found = false;
    size_t at;

    for (size_t i = p->n; i-- > 0;) {
        if (bytes_eq(p->changes[i].key, keys->key) &&
            bytes_eq(p->changes[i].range_end, keys->range_end)) {
            return p->changes[i].rights;
        }
    }
    at = role != NULL ? auth_permission_find(role, keys->key, keys->range_end, &is_found) : 0;
    return is_found ? role->permissions[at].rights : 0;
}

static void plan_rights(
    struct v2_request *r, const char *role, struct auth_permission keys, unsigned rights)
{
    struct auth_change *c = plan_add(r, rights != 0 ? AUTH_ROLE_GRANT : AUTH_ROLE_REVOKE, role);

    c->rights = rights;
    c->key = keys.key;
    c->range_end = keys.range_end;
}

static const json_t *patterns(const json_t *body, const char *field, unsigned right)
{
    return json_object_get(json_object_get(json_object_get(body, field), "kv"), right_names[right]);
}

static bool has_patterns(const json_t *body, const char *field)
{
    return json_array_size(patterns(body, field, AUTH_READ)) +
        json_array_size(patterns(body, field, AUTH_WRITE)) !=
        0;
}

static bool plan_patterns(struct v2_request *r, const json_t *body, const char *field, bool grants)
{
    for (unsigned right = AUTH_READ; right <= AUTH_WRITE; right++) {
        const json_t *list = patterns(body, field, right);

        if (!check_list(r, list)) {
            return false;
        }
        for (size_t i = 0; i < json_array_size(list); i++) {
            const char *pattern = text_of(json_array_get(list, i));
            struct auth_permission keys = permission_of(&r->attempt, pattern);
            unsigned has = planned_rights(r, &keys);

            if (((has & right) != 0) != grants) {
                plan_rights(r, ((struct plan *)r->work)->name, keys, has ^ right);
            } else if (grants) {
                v2_message(r, 409, "auth: Granting duplicate %s permission %s", right_names[right],
                    pattern);
                return false;
            }
        }
    }
    return true;
}

static void put_role(struct v2_request *r, const json_t *body, bool exists)
{
    struct plan *p = r->work;
    bool updates = has_patterns(body, "grant") || has_patterns(body, "revoke");

    p->write = write_role;
    if (strcmp(text_of(json_object_get(body, "role")), p->name) != 0) {
        v2_message(r, 400, "Role JSON name does not match the name in the URL");
    } else if (updates && has_patterns(body, "permissions")) {
        v2_message(r, 400, "Role JSON contains both permissions and grant/revoke");
    } else if (updates != exists) {
        v2_message(r, exists ? 409 : 404, "auth: Role %s %s.", p->name,
            exists ? "already exists" : "does not exist");
    } else if (!exists) {
        p->status = 201;
        (void)plan_add(r, AUTH_ROLE_ADD, p->name);
        if (plan_patterns(r, body, "permissions", true)) {
            run(r, NULL);
        }
    } else if (plan_patterns(r, body, "grant", true) && plan_patterns(r, body, "revoke", false) &&
        check_change(r, "Role")) {
        run(r, NULL);
    }
}

static void on_roles(struct v2_request *r, const struct store_reply *reply _unused_)
{
    struct plan *p = r->work;
    bool exists = role_exists(r, p->name);

    if (r->ex->verb != VERB_GET && strcmp(p->name, AUTH_ROOT) == 0) {
        v2_message(r, 403, "auth: Cannot modify role root: is root role.");
    } else if (r->ex->verb == VERB_PUT) {
        json_auto_t *body = v2_body(r);

        if (body != NULL) {
            put_role(r, body, exists);
        }
    } else if (*p->name != '\0' && !exists) {
        v2_message(r, 404, "auth: Role %s does not exist.", p->name);
    } else if (r->ex->verb == VERB_DELETE) {
        (void)plan_add(r, AUTH_ROLE_DELETE, p->name);
        run(r, NULL);
    } else {
        p->write = exists ? write_role : write_roles;
        run(r, NULL);
    }
}

void v2_auth_roles(struct v2_request *r)
{
    begin(r, STORE_ROLE_LIST, on_roles);
}

/* ---- on and off ---- */

static void on_enable(struct v2_request *r, const struct store_reply *reply)
{
    bool enables = r->ex->verb == VERB_PUT;

    if (r->ex->verb == VERB_GET) {
        ((struct plan *)r->work)->write = write_enabled;
        run(r, NULL);
    } else if (reply->auth.is_enabled == enables) {
        v2_message(r, 409, "auth: already %s", enables ? "enabled" : "disabled");
    } else if (enables && !auth_is_root(auth_of(r), AUTH_ROOT)) {
        v2_message(r, 409, "auth: No root user available, please create one");
    } else {
        if (enables && !role_exists(r, LOGIN_GUEST)) {
            (void)plan_add(r, AUTH_ROLE_ADD, LOGIN_GUEST);
            plan_rights(r, LOGIN_GUEST, permission_of(&r->attempt, "*"), AUTH_READ | AUTH_WRITE);
        }
        (void)plan_add(r, enables ? AUTH_ENABLE : AUTH_DISABLE, "");
        run(r, NULL);
    }
}

void v2_auth_enable(struct v2_request *r)
{
    begin(r, STORE_AUTH_STATUS, on_enable);
}
