/* After each page of records, a second read finds the signs of life between its first and its last
 * name. Only selected records are parsed. */
#include "fleet_pages.h"

#include <fnmatch.h>

#include "commands.h"
#include "fleet_keys.h"
#include "table.h"

/* A member with a full disk has a leader and an error, and its keys may be old. */
enum fitness { MEMBER_SILENT, MEMBER_LEADERLESS, MEMBER_TROUBLED, MEMBER_HEALTHY };

static enum fitness fitness_of(const json_t *status)
{
    if (status == NULL) {
        return MEMBER_SILENT;
    }
    if (v3_uint(status, "leader") == 0) {
        return MEMBER_LEADERLESS;
    }
    return json_object_get(status, "errors") != NULL ? MEMBER_TROUBLED : MEMBER_HEALTHY;
}

/* row: as from rpc_statuses. */
static enum fitness fitness_of_row(const json_t *row)
{
    if (v3_bool(row, "denied")) {
        return v3_bool(row, "has_leader") ? MEMBER_HEALTHY : MEMBER_LEADERLESS;
    }
    return fitness_of(json_object_get(row, "status"));
}

bool fleet_pages_all_healthy(const json_t *statuses)
{
    v3_for_each (row, statuses) {
        if (fitness_of_row(row) != MEMBER_HEALTHY) {
            return false;
        }
    }
    return true;
}

static enum fitness choose_member(struct cli *cli, const char *endpoints)
{
    json_auto_t *urls = cmd_split(endpoints);
    json_auto_t *rows = rpc_statuses(cli->rpc, urls, cli->timeout_ms);
    enum fitness best = MEMBER_SILENT;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const enum fitness fitness = fitness_of_row(json_array_get(rows, i));

        if (fitness > best) {
            best = fitness;
            rpc_start_at(cli->rpc, i);
        }
    }
    return best;
}

static bool is_at_healthy_member(struct rpc *rpc)
{
    enum { WAIT_MS = 1500 }; /* for a handshake and an answer from another continent */
    struct rpc_request *status = rpc_start(rpc, V3_READ, "/maintenance/status", json_object());
    const bool is_healthy =
        rpc_await(status, WAIT_MS) && fitness_of(rpc_reply(status)) == MEMBER_HEALTHY;

    rpc_request_free(status);
    return is_healthy;
}

/* Returns false if no member has a leader. A healthy member spares the wait for the other members.
 */
static bool find_majority(struct cli *cli)
{
    if (is_at_healthy_member(cli->rpc)) {
        return true;
    }
    return choose_member(cli, rpc_endpoints(cli->rpc)) >= MEMBER_TROUBLED;
}

bool fleet_selects(const char *pattern, const char *name)
{
    return pattern == NULL || fnmatch(pattern, name, 0) == 0 || strcmp(pattern, name) == 0;
}

bool fleet_is_single(const char *pattern)
{
    return pattern != NULL && strpbrk(pattern, "*?[\\") == NULL;
}

void fleet_pages_want(struct read_list *reads, const char *pattern, bool is_brief)
{
    _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", fleet_is_single(pattern) ? pattern : "");

    if (is_brief && !fleet_is_single(pattern)) {
        brief_hosts_want(reads);
        return;
    }
    read_list_add(reads, key);
    if (fleet_is_single(pattern)) {
        _cleanup_free_ char *start = xasprintf(FLEET_ALIVE "%s", pattern);
        _cleanup_free_ char *end = xasprintf("%s\1", start);
        json_t *sign = v3_keys(bytes_str(start), bytes_str(end));

        (void)json_object_set_new(sign, "keys_only", json_true());
        read_list_add_range(reads, sign);
    }
}

struct fleet_pages fleet_pages_begin(struct cli *cli, const char *pattern, bool is_store_healthy)
{
    return (struct fleet_pages){.pattern = pattern,
        .has_majority = is_store_healthy || find_majority(cli),
        .records = {cli->rpc, FLEET_HOSTS, FLEET_HOSTS_END, .is_serializable = true}};
}

void fleet_pages_deinit(struct fleet_pages *p)
{
    key_pages_deinit(&p->records);
    brief_hosts_deinit(&p->brief);
}

static void add_host(void *data, const char *name, struct host_record *host_consume)
{
    const struct fleet_pages *p = data;
    const bool is_selected = fleet_selects(p->pattern, name);

    if (host_consume == NULL && is_selected) {
        _cleanup_free_ char *shown = text_escaped(bytes_str(name));

        (void)fprintf(stderr, "decree: " FLEET_HOSTS "%s is not the record of a host\n", shown);
    }
    if (host_consume == NULL || (!is_selected && !p->keeps_others)) {
        (void)host_record_free(host_consume);
        return;
    }
    host_consume->head.name = text_keep(&host_consume->memory, name);
    LIST_ADD(p->to->hosts, p->to->n) = host_consume;
}

static void add_pair(struct fleet_pages *p, const json_t *kv)
{
    _cleanup_free_ char *name = key_behind(kv, FLEET_HOSTS), *memory = NULL;

    if (p->keeps_others || fleet_selects(p->pattern, name)) {
        add_host(p, name, host_record_parse(v3_bytes(kv, "value", &memory)));
    }
}

static int mark_living(const struct fleet_pages *p, const struct fleet *page, struct err *reterr)
{
    _cleanup_free_ char *start = xasprintf(FLEET_ALIVE "%s", page->hosts[0]->head.name);
    _cleanup_free_ char *end = xasprintf(FLEET_ALIVE "%s\1", page->hosts[page->n - 1]->head.name);
    _cleanup_key_pages_ struct key_pages signs = {
        p->records.rpc, start, end, .is_serializable = true, .keys_only = true};
    int r = 0;

    while (r == 0 && !signs.is_done) {
        json_auto_t *kvs = NULL;

        r = key_pages_next(&signs, &kvs, reterr);
        v3_for_each (kv, kvs) {
            _cleanup_free_ char *name = key_behind(kv, FLEET_ALIVE);
            struct host_record *host = (struct host_record *)fleet_find(page, name);

            if (host != NULL) {
                host->is_alive = true;
            }
        }
    }
    return r;
}

static int read_whole(struct fleet_pages *p, struct key_pages *records, struct err *reterr)
{
    const struct fleet *to = p->to;
    const size_t first = to->n;
    json_auto_t *kvs = NULL;
    int r = key_pages_next(records, &kvs, reterr);

    p->is_done = records->is_done;
    v3_for_each (kv, kvs) {
        add_pair(p, kv);
    }
    if (r != 0) {
        return r;
    }
    return to->n != first
        ? mark_living(p, &(struct fleet){.hosts = to->hosts + first, .n = to->n - first}, reterr)
        : 0;
}

static int read_single(struct fleet_pages *p, struct err *reterr)
{
    _cleanup_free_ char *key = xasprintf(FLEET_HOSTS "%s", p->pattern);
    _cleanup_key_pages_ struct key_pages record = {
        p->records.rpc, key, "", .is_serializable = true};

    return read_whole(p, &record, reterr);
}

static int read_brief(struct fleet_pages *p, struct err *reterr)
{
    int r;

    if (p->brief.rpc == NULL) {
        p->brief = (struct brief_hosts){
            p->records.rpc, .is_serializable = true, add_host, p, p->brief.first_reply};
    }
    r = brief_hosts_next(&p->brief, reterr);
    p->is_done = p->brief.is_done;
    return r;
}

int fleet_pages_next(struct fleet_pages *p, struct fleet *to, struct err *reterr)
{
    p->to = to;
    to->has_majority = p->has_majority;
    if (fleet_is_single(p->pattern) && !p->keeps_others) {
        return read_single(p, reterr);
    }
    return p->is_brief ? read_brief(p, reterr) : read_whole(p, &p->records, reterr);
}

static int read_all(struct fleet_pages *pages, struct fleet *ret, struct err *reterr)
{
    int r = 0;

    *ret = (struct fleet){0};
    while (r == 0 && !pages->is_done) {
        r = fleet_pages_next(pages, ret, reterr);
    }
    return r;
}

int fleet_read(struct cli *cli, const char *pattern, struct fleet *ret, struct err *reterr)
{
    _cleanup_fleet_pages_ struct fleet_pages pages = fleet_pages_begin(cli, pattern, false);

    return read_all(&pages, ret, reterr);
}

struct fleet_pages fleet_pages_begin_brief(struct rpc *rpc)
{
    return (struct fleet_pages){.is_brief = true, .has_majority = true, .records.rpc = rpc};
}

int fleet_read_brief_from(
    struct rpc *rpc, json_t *first_reply, struct fleet *ret, struct err *reterr)
{
    _cleanup_fleet_pages_ struct fleet_pages pages = fleet_pages_begin_brief(rpc);

    pages.brief.first_reply = first_reply;
    return read_all(&pages, ret, reterr);
}

int fleet_read_brief(struct rpc *rpc, struct fleet *ret, struct err *reterr)
{
    return fleet_read_brief_from(rpc, NULL, ret, reterr);
}

json_t *fleet_read_denied(struct cli *cli, const char *pattern)
{
    _cleanup_key_pages_ struct key_pages pages = {
        cli->rpc, FLEET_DENIED, FLEET_DENIED_END, .is_serializable = true};
    json_t *hosts = json_object();

    while (!pages.is_done) {
        json_auto_t *kvs = NULL;

        (void)key_pages_next(&pages, &kvs, NULL);
        v3_for_each (kv, kvs) {
            _cleanup_free_ char *name = key_behind(kv, FLEET_DENIED), *address = NULL;

            (void)v3_bytes(kv, "value", &address);
            if (fleet_selects(pattern, name)) {
                (void)json_object_set_new(hosts, name, text_json(address));
            }
        }
    }
    return hosts;
}
