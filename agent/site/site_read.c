/*   GROUPS ──> AUTH ──> ROLE … ──> CURRENT ──> BUNDLE ──> PIECES … ──> done
 *      ^                             │ the groups have changed
 *      └─────────────────────────────┘
 *
 * A bundle runs commands as root. The store guards it only with authentication, and only since the
 * role of its group exists. So both are asked first, and CURRENT reads the groups again.
 *
 * The guard of a group stays. So a read that trusts the known groups asks for no role, and for the
 * authentication only before it takes a bundle that it does not know.
 *
 * Before 3.7, etcd does not tell a host whether it has authentication, but a denial proves it. It
 * guards a bundle only by ranges of keys, so root must have accepted that with SITE_ETCD_ROLE. A
 * store counts as etcd unless it has a call of Decree's, which the client remembers:
 *
 *   AUTH ──> ETCD_AUTH, on 3.4; KIND, on 3.7 ──> ETCD_ROLE ──> ROLE …
 *
 * Each result passes site_gate.h, also a proposed or an empty site. */
#include "site_read.h"

#include <inttypes.h>

#include "cert.h"
#include "clock.h"
#include "piece_keys.h"
#include "plan_keys.h"
#include "sync.h"

enum read_state {
    READ_GROUPS,
    READ_AUTH,
    READ_KIND,
    READ_ETCD_AUTH,
    READ_ETCD_ROLE,
    READ_ROLE,
    READ_CURRENT,
    READ_BUNDLE,
    READ_PIECES
};

/* The reply in CURRENT has the host's key, and then a nested txn with these keys for each group. */
enum group_key {
    KEY_CURRENT,
    KEY_PROOF,
    KEY_RESTORED,
    KEY_SERIAL,
    KEY_SIGNED,
    KEY_PAUSE,
    KEY_REBOOT,
    KEY_HISTORY,
    KEY_PROPOSED,
    KEY_READER,
    KEY_PROPOSED_SIGNED,
};

struct site_read {
    struct site_read_env env;
    bool has_auth; /* the store has said so during this read */
    enum read_state state;
    struct v3_request *request;
    struct site_result result;
    json_t *membership; /* owned */
    int64_t membership_revision;
    json_t *current;       /* owned; the reply in CURRENT */
    int64_t history_after; /* the serial of the pin */
    size_t index;          /* of the next role or bundle */
    struct pieces pieces;  /* of the bundle before it, in PIECES */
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

static const json_t *response_of(const json_t *reply, size_t i, const char *kind)
{
    return json_object_get(json_array_get(json_object_get(reply, "responses"), i), kind);
}

static const json_t *pairs_of(const json_t *reply, size_t i)
{
    return json_object_get(response_of(reply, i, "response_range"), "kvs");
}

const json_t *site_get_result(const json_t *reply, size_t i)
{
    return json_array_get(pairs_of(reply, i), 0);
}

static const json_t *group_reply(const struct site_read *r, size_t i)
{
    return response_of(r->current, 1 + i, "response_txn");
}

/* A read of a bundle with its parts. */
static json_t *site_bundle_operation(char *key_consume)
{
    _cleanup_free_ char *key = key_consume, *end = xasprintf("%s/", key); /* it follows the dot */

    return json_pack("{s:o}", "request_range", v3_keys(bytes_str(key), bytes_str(end)));
}

/* The bundle that the i-th read has found, or NULL. */
static struct buf *site_bundle_result(const json_t *reply, size_t i)
{
    const json_t *kvs = pairs_of(reply, i);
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

    return json_of_text(text);
}

static struct statements read_statements(
    const struct site_read *r, struct arena *a, enum group_key key)
{
    struct statements all = {0};

    for (size_t i = 0; i < r->result.site.n; i++) {
        v3_for_each (kv, pairs_of(group_reply(r, i), key)) {
            _cleanup_free_ char *memory = NULL;

            statements_add(a, &all, v3_bytes(kv, "value", &memory));
        }
    }
    return all;
}

static void pass_gate(struct site_read *r)
{
    _cleanup_arena_ struct arena a = {0};
    struct pin_offer offer = {.host = r->env.host,
        .history = read_statements(r, &a, KEY_HISTORY),
        .written = read_statements(r, &a, KEY_SIGNED),
        .proposed = read_statements(r, &a, KEY_PROPOSED_SIGNED),
        .plan_time_ms = r->env.plan_lease != 0 ? (int64_t)clock_wall_ms() : 0};
    const struct pin_verdict verdict = site_gate_judge(&a, r->env.dir, &r->result.site, offer);

    r->result.pin = verdict.result;
    r->result.is_for_plan = verdict.is_for_plan;
    r->result.serial = verdict.serial;
    if (verdict.result == PIN_UNREADABLE) { /* a full disk may get room */
        r->result.lack = pin_refusal_text(verdict.result);
    }
    statements_deinit(&offer.history);
    statements_deinit(&offer.written);
    statements_deinit(&offer.proposed);
}

static void finish(struct site_read *r, enum read_failure cause, const char *failure)
{
    if (failure == NULL) {
        pass_gate(r);
    }
    r->result.cause = cause;
    r->result.failure = failure;
    r->env.done(r->env.data, &r->result);
    site_read_cancel(r);
}

enum read_failure read_failure_of(const struct v3_reply *reply)
{
    if (reply->code == DECREE_EPERMISSION_DENIED) {
        return READ_DENIED;
    }
    return reply->answered ? READ_STORE_ERROR : READ_NO_CONTACT;
}

/* ---- questions ---- */

static void on_reply(void *data, const struct v3_reply *reply);

static void ask(struct site_read *r, enum read_state state, const char *path, json_t *body_consume)
{
    r->state = state;
    r->request = v3_post(r->env.client, V3_READ, path, body_consume, on_reply, r);
}

static json_t *history_operation(const struct site_read *r, const char *group)
{
    _cleanup_free_ char *start =
        xasprintf(SITE_GROUPS "%s" SITE_SIGNERS_ENTRY, group, r->history_after + 1);
    _cleanup_free_ char *end = xasprintf(SITE_GROUPS "%s" SITE_SIGNERS_END, group);

    return json_pack("{s:o}", "request_range", v3_keys(bytes_str(start), bytes_str(end)));
}

static json_t *proposed_operation(const struct site_read *r, const char *group, const char *part)
{
    return site_bundle_operation(
        xasprintf(SITE_GROUPS "%s" SITE_PROPOSED "%s%" PRId64, group, part, r->env.plan_lease));
}

static json_t *group_operation(const struct site_read *r, const char *group)
{
    static const char *const keys[KEY_PAUSE] = {
        SITE_CURRENT, SITE_PROOF, SITE_RESTORED, SITE_SERIAL, SITE_SIGNED};
    json_t *reads = json_array();

    for (size_t i = 0; i < KEY_PAUSE; i++) {
        json_array_append_new(reads, site_get_operation(SITE_GROUPS "%s%s", group, keys[i]));
    }
    json_array_append_new(
        reads, site_get_operation(SITE_GROUPS "%s" SITE_PAUSE "%s", group, r->env.host));
    json_array_append_new(
        reads, site_get_operation(SITE_GROUPS "%s" SITE_REBOOT "%s", group, r->env.host));
    json_array_append_new(reads, history_operation(r, group));
    if (r->env.plan_lease != 0) {
        json_array_append_new(reads, proposed_operation(r, group, SITE_PROPOSED_BUNDLE));
        json_array_append_new(reads, proposed_operation(r, group, SITE_PROPOSED_READER));
        json_array_append_new(reads, proposed_operation(r, group, SITE_PROPOSED_SIGNED));
    }
    return json_pack("{s:{s:o}}", "request_txn", "success", reads);
}

static void ask_keys(struct site_read *r, enum read_state state)
{
    json_t *reads = json_pack("[o]", site_get_operation(SITE_HOSTS "%s", r->env.host));

    for (size_t i = 0; i < r->result.site.n; i++) {
        json_array_append_new(reads, group_operation(r, r->result.site.groups[i]));
    }
    r->index = 0;
    ask(r, state, "/kv/txn", json_pack("{s:o}", "success", reads));
}

static void ask_auth(struct site_read *r)
{
    ask(r, READ_AUTH, "/auth/status", json_object());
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

static struct digest_id id_of(const struct buf *stored)
{
    const struct digest digest = cert_digest(buf_bytes(stored));

    return digest_id(&digest);
}

/* Returns -1 unless the site, which may be NULL, has a bundle for the group. */
static int index_of_bundle(const struct host_site *site, const char *group)
{
    const int i = site != NULL ? names_find((const char *const *)site->groups, site->n, group) : -1;

    return i >= 0 && site->bundles[i] != NULL ? i : -1;
}

/* Gives the i-th group the site's bundle, if it has this id. */
static bool take_known(struct site_read *r, size_t i, const struct host_site *site, const char *id)
{
    struct host_site *s = &r->result.site;
    const int at = index_of_bundle(site, s->groups[i]);
    struct digest_id known;

    if (at < 0) {
        return false;
    }
    known = site->ids[at].text[0] != '\0' ? site->ids[at] : id_of(site->bundles[at]);
    if (strcmp(known.text, id) != 0) {
        return false;
    }
    s->bundles[i] = buf_ref(site->bundles[at]);
    s->ids[i] = known;
    return true;
}

static const json_t *group_key(const struct site_read *r, size_t i, enum group_key key)
{
    return site_get_result(group_reply(r, i), key);
}

/* ---- pieces ---- */

static void copy_known_pieces(struct site_read *r, const struct host_site *site, const char *group)
{
    const int at = index_of_bundle(site, group);
    _cleanup_pieces_ struct pieces known = {0};

    if (at >= 0 && !pieces_are_complete(&r->pieces)) {
        pieces_cut(&known, buf_bytes(site->bundles[at]));
        pieces_copy(&r->pieces, &known);
    }
}

/* Returns true if the bundle of the last group is complete. Else it has sent a request. */
static bool join_pieces(struct site_read *r)
{
    struct host_site *s = &r->result.site;
    const size_t i = r->index - 1;
    struct strbuf whole;

    if (!pieces_are_complete(&r->pieces)) {
        ask(r, READ_PIECES, "/kv/txn", pieces_request(&r->pieces, s->groups[i], r->env.plan_lease));
        return false;
    }
    whole = strbuf_begin_buf(0);
    pieces_join(&r->pieces, &whole);
    pieces_deinit(&r->pieces);
    s->bundles[i] = strbuf_take_buf(&whole);
    return true;
}

/* Takes the bundle of the last group, as the store has it. Returns as join_pieces. A corrupt list
 * stays, and is then reported like any unknown format. */
static bool take_stored(struct site_read *r, struct buf *stored_consume)
{
    struct host_site *s = &r->result.site;
    const size_t i = r->index - 1;

    s->ids[i] = id_of(stored_consume);
    if (!pieces_is_list(buf_bytes(stored_consume)) ||
        !pieces_decode(&r->pieces, buf_bytes(stored_consume))) {
        pieces_deinit(&r->pieces);
        s->bundles[i] = stored_consume;
        return true;
    }
    (void)buf_unref(stored_consume);
    copy_known_pieces(r, r->env.present, s->groups[i]);
    copy_known_pieces(r, r->env.spare, s->groups[i]);
    return join_pieces(r);
}

/* ---- bundles ---- */

/* NULL if the plan proposes none for the group. */
static struct buf *proposed_bundle(struct site_read *r, size_t i)
{
    if (r->env.plan_lease == 0) {
        return NULL;
    }
    if (r->result.reader == NULL) {
        r->result.reader = parse_value(group_key(r, i, KEY_READER));
    }
    return site_bundle_result(group_reply(r, i), KEY_PROPOSED);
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
    p->is_newcomer = r->membership_revision > p->plan;
    if (bundle_revision > p->revision) {
        p->services.n = p->settled.n = 0;
        p->is_forced = false;
    }
    s->written_revision = MAX(s->written_revision, MAX(bundle_revision, p->revision));
}

static void take_serial(struct site_read *r, size_t i, int64_t bundle_revision)
{
    struct host_site *s = &r->result.site;
    const json_t *kv = group_key(r, i, KEY_SERIAL);
    json_auto_t *json = parse_value(kv);

    s->serials[i] = site_serial_read(json);
    r->result.lacks_serial[i] =
        v3_int(kv, "mod_revision") < MAX(bundle_revision, s->proofs[i].revision);
    r->result.restored_revision =
        MAX(r->result.restored_revision, v3_int(group_key(r, i, KEY_RESTORED), "mod_revision"));
}

static void take_orders(struct site_read *r, size_t i)
{
    struct host_orders *orders = &r->result.orders;
    struct arena *memory = &r->result.site.memory;
    json_auto_t *pause = parse_value(group_key(r, i, KEY_PAUSE));
    json_auto_t *reboot = parse_value(group_key(r, i, KEY_REBOOT));

    if (field_count(pause, "since_ms") > orders->pause.since_ms) {
        orders->pause = operator_hold_read(memory, pause);
    }
    if (field_count(reboot, "since_ms") > orders->reboot_ms) {
        orders->reboot_ms = field_count(reboot, "since_ms");
        orders->reboot_group = text_keep(memory, r->result.site.groups[i]);
    }
}

/* Returns true if the group needs no request. */
static bool take_group(struct site_read *r, size_t i)
{
    struct host_site *s = &r->result.site;
    const json_t *kv = group_key(r, i, KEY_CURRENT);
    json_auto_t *current = parse_value(kv);
    const char *id = v3_text(current, "bundle");
    const bool had_bundle = s->bundles[i] != NULL;
    struct buf *proposed = proposed_bundle(r, i);

    take_proof(r, i, v3_int(kv, "mod_revision"));
    take_serial(r, i, v3_int(kv, "mod_revision"));
    take_orders(r, i);
    s->bundles[i] = buf_unref(s->bundles[i]);
    if (proposed != NULL) {
        return take_stored(r, proposed);
    }
    if (take_known(r, i, r->env.present, id) || take_known(r, i, r->env.offered, id)) {
        return true;
    }
    if (!r->has_auth && (kv != NULL || had_bundle)) {
        ask_auth(r);
        return false;
    }
    if (kv != NULL) {
        ask(r, READ_BUNDLE, "/kv/txn",
            json_pack("{s:[o]}", "success",
                site_bundle_operation(
                    xasprintf(SITE_GROUPS "%s" SITE_BUNDLES "%s", s->groups[i], id))));
    }
    return kv == NULL;
}

static void ask_next_bundle(struct site_read *r)
{
    struct host_site *s = &r->result.site;

    while (r->index < s->n) {
        if (!take_group(r, r->index++)) {
            return;
        }
    }
    s->groups_revision =
        r->result.lack == NULL && !r->result.has_unpinned_groups ? r->membership_revision : 0;
    finish(r, READ_NO_FAILURE, NULL);
}

/* ---- answers ---- */

/* A refusal of the login, or for lack of room, says nothing about the groups of this host. */
static bool is_answer(const struct site_read *r, const struct v3_reply *reply)
{
    return reply->outcome == V3_OK ||
        ((r->state == READ_GROUPS || r->state == READ_ROLE) && reply->outcome == V3_REFUSED &&
            (reply->code == DECREE_EPERMISSION_DENIED || reply->code == DECREE_EROLE_NOT_FOUND));
}

/* A further group waits for `decree pin`. After any other change, the gate refuses the site. */
static void keep_pinned_groups(struct site_read *r)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct texts pinned = site_gate_pin(&memory, r->env.dir).groups;
    const struct texts listed = field_texts(&memory, r->membership, "groups");

    r->result.has_unpinned_groups = pin_lacks_groups(pinned, listed);
    if (r->result.has_unpinned_groups) {
        (void)json_object_set_new(r->membership, "groups", texts_json(pinned));
    }
}

static void take_groups(struct site_read *r, const json_t *body)
{
    const json_t *kv = site_get_result(body, 0);

    host_site_deinit(&r->result.site);
    json_decref(r->membership);
    r->membership = parse_value(kv);
    if (r->env.takes_trial) {
        (void)json_array_append(
            json_object_get(r->membership, "groups"), json_object_get(r->membership, "trial"));
    }
    r->membership_revision = v3_int(kv, "mod_revision");
    json_decref(r->result.reader);
    r->result = (struct site_result){.site.read_revision = v3_revision(body),
        .may_watch = body != NULL,
        .lack = body == NULL ? "this host is in no group; see decree group add" : NULL};
    keep_pinned_groups(r);
    if (listed_group(r, 0) != NULL) {
        r->index = 0;
        ask_auth(r);
    } else {
        finish(r, READ_NO_FAILURE, NULL);
    }
}

static void take_fetched(struct site_read *r, struct buf *stored_consume)
{
    json_auto_t *current = parse_value(group_key(r, r->index - 1, KEY_CURRENT));

    if (strcmp(id_of(stored_consume).text, v3_text(current, "bundle")) != 0) {
        (void)buf_unref(stored_consume);
        finish(r, READ_STORE_ERROR,
            "the bundle of a group does not match its digest; apply a change of its files");
    } else if (take_stored(r, stored_consume)) {
        ask_next_bundle(r);
    }
}

static void take_bundle_reply(struct site_read *r, const json_t *body)
{
    const bool is_found = r->state == READ_BUNDLE ? site_get_result(body, 0) != NULL
                                                  : pieces_take_reply(&r->pieces, body);

    if (!is_found) {
        finish(r, READ_STORE_ERROR,
            "the bundle of a group is missing; if this lasts, run decree apply again");
    } else if (r->state == READ_BUNDLE) {
        take_fetched(r, site_bundle_result(body, 0));
    } else if (join_pieces(r)) {
        ask_next_bundle(r);
    }
}

static void lack_auth(struct site_read *r, const json_t *body, const char *lack)
{
    struct host_site *s = &r->result.site;
    const int64_t revision = MAX(s->read_revision, v3_revision(body));

    host_site_deinit(s);
    r->result.orders = (struct host_orders){};
    s->read_revision = revision;
    r->result.lack = lack;
    finish(r, READ_NO_FAILURE, NULL);
}

static void take_auth(struct site_read *r)
{
    r->has_auth = true;
    ask_next_role(r);
}

static void ask_etcd_role(struct site_read *r)
{
    ask(r, READ_ETCD_ROLE, "/auth/role/get", json_pack("{s:s}", "role", SITE_ETCD_ROLE));
}

static void follow_kind(struct site_read *r)
{
    switch (v3_client_store(r->env.client)) {
    case V3_STORE_UNKNOWN:
        ask(r, READ_KIND, "/auth/ca", json_object());
        break;
    case V3_STORE_DECREE:
        take_auth(r);
        break;
    case V3_STORE_ETCD:
        ask_etcd_role(r);
        break;
    }
}

static void take_kind(struct site_read *r, const struct v3_reply *reply)
{
    if (reply->outcome == V3_OK || reply->code == DECREE_ENO_CA) {
        v3_client_note_store(r->env.client, V3_STORE_DECREE);
    } else if (reply->outcome == V3_REFUSED || reply->code == DECREE_EUNIMPLEMENTED) {
        v3_client_note_store(r->env.client, V3_STORE_ETCD);
    } else {
        finish(r, read_failure_of(reply), reply->error);
        return;
    }
    follow_kind(r);
}

static void take_auth_reply(struct site_read *r, const struct v3_reply *reply)
{
    if (reply->code == DECREE_EPERMISSION_DENIED) {
        ask_etcd_role(r);
    } else if (reply->code == DECREE_EUNIMPLEMENTED && r->state == READ_AUTH) {
        ask(r, READ_ETCD_AUTH, "/auth/role/list", json_object());
    } else if (reply->outcome != V3_OK) {
        finish(r, read_failure_of(reply), reply->error);
    } else if (r->state == READ_ETCD_AUTH) {
        lack_auth(r, reply->body,
            "etcd has no authentication, or this host logs in as root; see decree site enable and "
            "decree hosts add");
    } else if (!v3_bool(reply->body, "enabled")) {
        lack_auth(r, reply->body, "the store has no authentication; see decree auth enable");
    } else {
        follow_kind(r);
    }
}

static void take_etcd_role(struct site_read *r, const struct v3_reply *reply)
{
    if (reply->outcome == V3_OK) {
        take_auth(r);
    } else if (reply->code == DECREE_EPERMISSION_DENIED || reply->code == DECREE_EROLE_NOT_FOUND) {
        v3_client_note_store(
            r->env.client, V3_STORE_UNKNOWN); /* the store may have been replaced */
        finish(r, READ_DENIED,
            "this host lacks the role " SITE_ETCD_ROLE ". On etcd, root must run decree site "
            "enable, and then decree group add");
    } else {
        finish(r, read_failure_of(reply), reply->error);
    }
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct site_read *r = data;
    struct host_site *s = &r->result.site;
    const json_t *kv = site_get_result(reply->body, 0);

    r->request = NULL;
    if (r->state == READ_AUTH || r->state == READ_ETCD_AUTH) {
        take_auth_reply(r, reply);
    } else if (r->state == READ_KIND) {
        take_kind(r, reply);
    } else if (r->state == READ_ETCD_ROLE) {
        take_etcd_role(r, reply);
    } else if (!is_answer(r, reply)) {
        finish(r, read_failure_of(reply), reply->error);
    } else if (r->state == READ_GROUPS ||
        (r->state == READ_CURRENT && v3_int(kv, "mod_revision") != r->membership_revision)) {
        take_groups(r, reply->body);
    } else if (r->state == READ_ROLE) {
        if (reply->outcome == V3_OK) {
            s->groups[s->n++] = xstrdup(listed_group(r, r->index - 1));
        } else {
            r->result.lack = "this host lacks the role of a group; run decree group add again";
        }
        ask_next_role(r);
    } else if (r->state == READ_CURRENT) {
        json_decref(r->current);
        r->current = json_incref(reply->body);
        s->read_revision = v3_revision(reply->body);
        s->written_revision = r->result.restored_revision = 0;
        ask_next_bundle(r);
    } else {
        take_bundle_reply(r, reply->body);
    }
}

/* ---- life ---- */

struct site_read *site_read_start(const struct site_read_env *env)
{
    struct site_read *r = xcalloc(1, sizeof(*r));
    _cleanup_arena_ struct arena memory = {0};

    r->env = *env;
    r->history_after = site_gate_pin(&memory, env->dir).serial;
    if (!env->trusts_groups || env->present->groups_revision == 0 || env->takes_trial) {
        ask_keys(r, READ_GROUPS);
        return r;
    }
    host_site_share(&r->result.site, env->present);
    r->membership_revision = env->present->groups_revision;
    r->result.may_watch = true;
    if (env->plan_lease != 0) {
        ask_auth(r);
    } else {
        ask_keys(r, READ_CURRENT);
    }
    return r;
}

struct site_read *site_read_cancel(struct site_read *r)
{
    if (r != NULL) {
        v3_cancel(r->request);
        host_site_deinit(&r->result.site);
        json_decref(r->result.reader);
        json_decref(r->membership);
        json_decref(r->current);
        pieces_deinit(&r->pieces);
        free(r);
    }
    return NULL;
}
