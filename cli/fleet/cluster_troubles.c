/* A team that only applies never types `decree status`, so each apply ends with these lines. All
 * facts come from the member that serves the command. It knows its own links, so the command waits
 * for no dead member. */
#include "cluster_troubles.h"

#include <inttypes.h>
#include <unistd.h>

#include "backup_record.h"
#include "clock.h"
#include "fleet_keys.h"
#include "joining.h"
#include "table.h"

enum {
    /* The replies have come long ago, unless the command has had nothing to do. */
    REPLY_WAIT_MS = 500,
    TOKEN_NOTICE_S = 14 * 24 * 60 * 60,
};

void cluster_troubles_ask(struct cluster_troubles *t, struct rpc *rpc, bool is_root)
{
    json_t *backups = v3_keys(BYTES_LITERAL(FLEET_BACKUPS), BYTES_LITERAL(FLEET_BACKUPS_END));

    t->overview = rpc_start(rpc, V3_READ, V3_OVERVIEW, json_object());
    t->members = rpc_start(rpc, V3_READ, "/cluster/member/list", json_object());
    t->backups = rpc_start(rpc, V3_READ, "/kv/range", backups);
    t->tokens = is_root ? rpc_start(rpc, V3_READ, "/auth/token/list", json_object()) : NULL;
}

void cluster_troubles_deinit(struct cluster_troubles *t)
{
    rpc_request_free(t->overview);
    rpc_request_free(t->members);
    rpc_request_free(t->backups);
    rpc_request_free(t->tokens);
    *t = (struct cluster_troubles){0};
}

_printf_(2, 3) static void add_line(json_t *lines, const char *format, ...)
{
    _cleanup_free_ char *line = NULL, *escaped = NULL;
    va_list ap;

    va_start(ap, format);
    line = xvasprintf(format, ap);
    va_end(ap);
    escaped = text_escaped(bytes_str(line));
    (void)json_array_append_new(lines, json_string(escaped));
}

/* ---- members ---- */

/* A hanging member keeps its link, but sends no report. */
static bool is_lost_voter(const json_t *member, const json_t *overview)
{
    const json_t *vitals =
        json_object_get(json_object_get(overview, "vitals"), v3_text(member, "ID"));

    if (v3_bool(member, "isLearner") || vitals == NULL) {
        return false;
    }
    return !v3_bool(vitals, "linked") || json_object_get(vitals, "lag") == NULL;
}

/* A relay keeps no link to each voter. */
static bool is_served_by_voter(const json_t *list)
{
    const uint64_t serving = v3_uint(json_object_get(list, "header"), "member_id");

    v3_for_each (member, json_object_get(list, "members")) {
        if (v3_uint(member, "ID") == serving) {
            return !v3_bool(member, "isLearner");
        }
    }
    return false;
}

static void add_members(const json_t *list, const json_t *overview, json_t *lines)
{
    const json_t *members = is_served_by_voter(list) ? json_object_get(list, "members") : NULL;
    size_t n_voters = 0, n_lost = 0;

    v3_for_each (member, members) {
        n_voters += !v3_bool(member, "isLearner");
        n_lost += is_lost_voter(member, overview);
    }
    v3_for_each (member, members) {
        _cleanup_free_ char *id = xasprintf("%" PRIx64, v3_uint(member, "ID"));
        const char *name = v3_text(member, "name");
        const bool has_reserve = n_voters - n_lost > n_voters / 2 + 1;
        const char *danger = "; if another member fails, you cannot deploy";

        if (is_lost_voter(member, overview)) {
            add_line(lines, "the member %s of the store is unreachable%s; see decree status",
                name[0] != '\0' ? name : id, has_reserve ? "" : danger);
        }
    }
}

/* ---- backups ---- */

static void add_backups(const json_t *reply, json_t *lines)
{
    const int64_t now_ms = (int64_t)clock_wall_ms();
    _cleanup_arena_ struct arena memory = {0};

    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *key = NULL, *value = NULL;
        const struct backup_record r = backup_record_parse(&memory, v3_bytes(kv, "value", &value));

        if (v3_bytes(kv, "key", &key).len > strlen(FLEET_BACKUPS) &&
            backup_record_has_failed(&r, now_ms)) {
            add_line(lines, "the backup on %s has failed %s ago; see decree status",
                key + strlen(FLEET_BACKUPS), text_age(MAX(now_ms - r.tried_ms, INT64_C(0))).text);
        }
    }
}

/* ---- tokens ---- */

/* The store knows only the end of a token. A token for a single occasion has the default time. */
static bool is_lasting(const json_t *token)
{
    v3_for_each (prefix, json_object_get(token, "read")) {
        if (bytes_starts_with(bytes_make(json_string_value(prefix), json_string_length(prefix)),
                BYTES_LITERAL(FLEET_FORGET_AFTER))) {
            return true;
        }
    }
    return strcmp(v3_text(token, "kind"), "user") != 0 && v3_uint(token, "ttl") > JOIN_TOKEN_TTL_S;
}

void cluster_troubles_add_tokens(const json_t *reply, json_t *lines)
{
    v3_for_each (token, json_object_get(reply, "tokens")) {
        const uint64_t left_s = v3_uint(token, "ttl");

        if (left_s <= TOKEN_NOTICE_S && is_lasting(token)) {
            add_line(lines,
                "the token %s for new hosts expires in %s; make another with decree token create, "
                "and revoke the old token",
                v3_text(token, "id"), text_age((int64_t)left_s * 1000).text);
        }
    }
}

static const json_t *reply_to(struct rpc_request *q)
{
    return q != NULL && rpc_await(q, REPLY_WAIT_MS) ? rpc_reply(q) : NULL;
}

json_t *cluster_troubles_list(struct cluster_troubles *t)
{
    json_t *lines = json_array();

    add_members(reply_to(t->members), reply_to(t->overview), lines);
    add_backups(reply_to(t->backups), lines);
    cluster_troubles_add_tokens(reply_to(t->tokens), lines);
    return lines;
}
