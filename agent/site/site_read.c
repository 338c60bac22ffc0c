/*   GROUPS ──> AUTH ──> ROLE … ──> CURRENT ──> BUNDLE … ──> done
 *      ^                             │ the groups have changed
 *      └─────────────────────────────┘
 *
 * A bundle runs commands as root. The store guards it only with authentication, and only since the
 * role of its group exists. So both are asked first, and CURRENT reads the groups again. */
#include "site_read.h"

#include "cert.h"
#include "sync.h"

enum read_state { READ_GROUPS, READ_AUTH, READ_ROLE, READ_CURRENT, READ_BUNDLE };

/* The reply in CURRENT has the host's key, and then these keys of each group. */
enum group_key { KEY_CURRENT, KEY_PROOF, KEY_RESTORED, GROUP_KEYS };

struct site_read {
    struct site_read_env env;
    bool takes_trial;
    enum read_state state;
    struct v3_request *request;
    struct site_result result;
    json_t *membership; /* owned */
    int64_t membership_revision;
    json_t *current; /* owned; the reply in CURRENT */
    size_t index;    /* of the next role or bundle */
};

json_t *site_get_operation(const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf key = {0};
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&key, format, ap);
    va_end(ap);
    return json_pack("{s:{s:o}}", "request_range", "key", v3_from_bytes(strbuf_bytes(&key)));
}

const json_t *site_get_result(const json_t *reply, size_t i)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), i);

    return json_array_get(json_object_get(json_object_get(response, "response_range"), "kvs"), 0);
}

json_t *site_bundle_operation(char *key_consume)
{
    _cleanup_free_ char *key = key_consume, *end = xasprintf("%s/", key); /* it follows the dot */

    return json_pack("{s:o}", "request_range", v3_keys(bytes_str(key), bytes_str(end)));
}

struct buf *site_bundle_result(const json_t *reply, size_t i)
{
    const json_t *response = json_array_get(json_object_get(reply, "responses"), i);
    const json_t *kvs = json_object_get(json_object_get(response, "response_range"), "kvs");
    struct strbuf bundle;

    if (json_array_size(kvs) == 0) {
        return NULL;
    }
    bundle = strbuf_begin_buf(0);
    for (size_t k = json_array_size(kvs) > 1 ? 1 : 0; k < json_array_size(kvs); k++) {
        (void)v3_append_bytes(json_array_get(kvs, k), "value", &bundle);
    }
    return strbuf_take_buf(&bundle);
}

static json_t *parse_value(const json_t *kv)
{
    _cleanup_free_ char *memory = NULL;
    struct bytes text = v3_bytes(kv, "value", &memory);

    return json_loadb((const char *)text.data, text.len, 0, NULL);
}

static void finish(struct site_read *r, const char *failure)
{
    r->result.failure = failure;
    r->env.done(r->env.data, &r->result);
    site_read_cancel(r);
}

/* ---- questions ---- */

static void on_reply(void *data, const struct v3_reply *reply);

static void ask(struct site_read *r, enum read_state state, const char *path, json_t *body_consume)
{
    r->state = state;
    r->request = v3_post(r->env.client, V3_READ, path, body_consume, on_reply, r);
}

static void ask_keys(struct site_read *r, enum read_state state)
{
    static const char *const keys[GROUP_KEYS] = {SITE_CURRENT, SITE_PROOF, SITE_RESTORED};
    json_t *reads = json_pack("[o]", site_get_operation(SITE_HOSTS "%s", r->env.host));

    for (size_t i = 0; i < GROUP_KEYS * r->result.site.n; i++) {
        json_array_append_new(reads,
            site_get_operation(
                SITE_GROUPS "%s%s", r->result.site.groups[i / GROUP_KEYS], keys[i % GROUP_KEYS]));
    }
    r->index = 0;
    ask(r, state, "/kv/txn", json_pack("{s:o}", "success", reads));
}

static const char *listed_group(const struct site_read *r, size_t i)
{
    return i < SITE_HOST_GROUPS_MAX
        ? json_string_value(json_array_get(json_object_get(r->membership, "groups"), i))
        : NULL;
}

static void ask_next_role(struct site_read *r)
{
    const char *group = listed_group(r, r->index++);

    if (group != NULL) {
        ask(r, READ_ROLE, "/auth/role/get", json_pack("{s:s+}", "role", SITE_GROUP_ROLE, group));
    } else {
        ask_keys(r, READ_CURRENT);
    }
}

static struct buf *known_bundle(const struct host_site *present, const char *id)
{
    for (size_t i = 0; i < present->n; i++) {
        if (present->bundles[i] != NULL) {
            struct digest digest = cert_digest(buf_bytes(present->bundles[i]));

            if (strcmp(digest_id(&digest).text, id) == 0) {
                return buf_ref(present->bundles[i]);
            }
        }
    }
    return NULL;
}

static const json_t *group_key(const struct site_read *r, size_t i, enum group_key key)
{
    return site_get_result(r->current, 1 + GROUP_KEYS * i + key);
}

/* Earlier commands and the page write versions without a proof. Nor has a canary seen the groups
 * that this host has got since. */
static void take_proof(struct site_read *r, size_t i, int64_t bundle_revision)
{
    struct host_site *s = &r->result.site;
    const json_t *kv = group_key(r, i, KEY_PROOF);
    _cleanup_free_ char *memory = NULL;
    struct version_proof *p = &s->proofs[i];

    *p =
        version_proof_parse(&s->memory, v3_bytes(kv, "value", &memory), v3_int(kv, "mod_revision"));
    if (bundle_revision > p->revision || r->membership_revision > p->plan) {
        p->services.n = 0;
    }
    s->written_revision = MAX(s->written_revision, MAX(bundle_revision, p->revision));
    r->result.restored_revision =
        MAX(r->result.restored_revision, v3_int(group_key(r, i, KEY_RESTORED), "mod_revision"));
}

static void ask_next_bundle(struct site_read *r)
{
    struct host_site *s = &r->result.site;

    while (r->index < s->n) {
        size_t i = r->index++;
        const json_t *kv = group_key(r, i, KEY_CURRENT);
        json_auto_t *current = parse_value(kv);
        const char *id = v3_text(current, "bundle");

        take_proof(r, i, v3_int(kv, "mod_revision"));
        s->bundles[i] = known_bundle(r->env.present, id);
        if (kv != NULL && s->bundles[i] == NULL) {
            ask(r, READ_BUNDLE, "/kv/txn",
                json_pack("{s:[o]}", "success",
                    site_bundle_operation(
                        xasprintf(SITE_GROUPS "%s" SITE_BUNDLES "%s", s->groups[i], id))));
            return;
        }
    }
    finish(r, NULL);
}

/* ---- answers ---- */

/* A refusal of the login, or for lack of room, says nothing about the groups of this host. */
static bool is_answer(const struct site_read *r, const struct v3_reply *reply)
{
    return reply->outcome == V3_OK ||
        ((r->state == READ_GROUPS || r->state == READ_ROLE) && reply->outcome == V3_REFUSED &&
            (sync_is_denial(reply->error) ||
                strstr(reply->error, err_text(DECREE_EROLE_NOT_FOUND)) != NULL));
}

static void take_groups(struct site_read *r, const json_t *body)
{
    const json_t *kv = site_get_result(body, 0);

    host_site_deinit(&r->result.site);
    json_decref(r->membership);
    r->membership = parse_value(kv);
    if (r->takes_trial) {
        (void)json_array_append(
            json_object_get(r->membership, "groups"), json_object_get(r->membership, "trial"));
    }
    r->membership_revision = v3_int(kv, "mod_revision");
    r->result = (struct site_result){.site.read_revision = v3_revision(body),
        .may_watch = body != NULL,
        .lack = body == NULL ? "this host is in no group; see decree group add" : NULL};
    if (listed_group(r, 0) != NULL) {
        ask(r, READ_AUTH, "/auth/status", json_object());
    } else {
        finish(r, NULL);
    }
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct site_read *r = data;
    struct host_site *s = &r->result.site;
    const json_t *kv = site_get_result(reply->body, 0);

    r->request = NULL;
    if (!is_answer(r, reply)) {
        finish(r, reply->error);
    } else if (r->state == READ_GROUPS ||
        (r->state == READ_CURRENT && v3_int(kv, "mod_revision") != r->membership_revision)) {
        take_groups(r, reply->body);
    } else if (r->state == READ_AUTH && !v3_bool(reply->body, "enabled")) {
        r->result.lack = "the store has no authentication; see decree auth enable";
        finish(r, NULL);
    } else if (r->state == READ_AUTH) {
        ask_next_role(r);
    } else if (r->state == READ_ROLE) {
        if (reply->outcome == V3_OK) {
            s->groups[s->n++] = xstrdup(listed_group(r, r->index - 1));
        } else {
            r->result.lack = "this host lacks the role of a group; run decree group add again";
        }
        ask_next_role(r);
    } else if (r->state == READ_CURRENT) {
        r->current = json_incref(reply->body);
        s->read_revision = v3_revision(reply->body);
        ask_next_bundle(r);
    } else if (kv == NULL) {
        finish(r, "the bundle of a group is missing; if this lasts, run decree apply again");
    } else {
        s->bundles[r->index - 1] = site_bundle_result(reply->body, 0);
        ask_next_bundle(r);
    }
}

/* ---- life ---- */

struct site_read *site_read_start(const struct site_read_env *env)
{
    struct site_read *r = xcalloc(1, sizeof(*r));

    r->env = *env;
    ask_keys(r, READ_GROUPS);
    return r;
}

struct site_read *site_read_start_trial(const struct site_read_env *env)
{
    struct site_read *r = site_read_start(env);

    r->takes_trial = true;
    return r;
}

struct site_read *site_read_cancel(struct site_read *r)
{
    if (r != NULL) {
        v3_cancel(r->request);
        host_site_deinit(&r->result.site);
        json_decref(r->membership);
        json_decref(r->current);
        free(r);
    }
    return NULL;
}
