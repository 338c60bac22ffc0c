/* Keys and values are patterns, in which a dollar and a letter stand for knowledge of the host. A
 * key with a slash at its end is a prefix. The field numbers are from etcd's rpc.proto. */
#include "host_requests.h"

#include <inttypes.h>

#include "wire.h"

#define GROUP "_decree/site/groups/web/"
#define OPEN_PLAN "_decree/plan/open"
#define CALL GROUP "proposed/host/$H"
#define ANSWER "_decree/plan/answers/$H"
#define SIGN "_decree/alive/$H"
#define COHORT "_decree/rollouts/_group/web/s0@$C"
#define TURNS "_decree/turns/_group/web/s0@$C/"

enum { TXN_COMPARE = 1, TXN_SUCCESS, TXN_FAILURE };
enum { OP_RANGE = 1, OP_PUT, OP_DELETE, OP_TXN };
enum { RANGE_LIMIT = 3, RANGE_ORDER = 5, RANGE_KEYS_ONLY = 8, RANGE_MIN_MOD = 10, DESCEND = 2 };
enum { RESULT_GREATER = 1, TARGET_MOD = 2, TARGET_LEASE = 4 };
enum { PAGE_KEYS = 1000, HOST_LEASE_S = 60, ANSWER_LEASE_S = 20 };

struct keys {
    const char *start, *end;
    bool descends;
};

struct reading {
    int64_t limit;
    bool keys_only, is_newer, is_failure;
};

struct writer {
    struct wire wire;
    const struct host_knowledge *host;
    int64_t cohort;
};

#define SERVICE(name) {name, .end = name "$0"}, {.start = name "/"}
static const struct keys regions[] = {{.start = "/_group/web/"}, {.start = "/_host/$H/"},
    SERVICE("/s0"), SERVICE("/s1"), SERVICE("/s2"), SERVICE("/s3"), SERVICE("/s4")};
enum { CHANGED_REGIONS = 4 };

static const struct keys membership[] = {{.start = "_decree/site/hosts/$H"}};
static const struct keys group[] = {{.start = GROUP "current"}, {.start = GROUP "proof"},
    {.start = GROUP "restored"}, {.start = GROUP "serial"}, {.start = GROUP "signed"},
    {.start = GROUP "pause/$H"}, {.start = GROUP "reboot/$H"},
    {GROUP "signers/0000000000000000001", .end = GROUP "signers0"}};
static const struct keys proposal[] = {
    {GROUP "proposed/bundle/$L", .end = GROUP "proposed/bundle/$L/"},
    {GROUP "proposed/reader/$L", .end = GROUP "proposed/reader/$L/"},
    {GROUP "proposed/signed/$L", .end = GROUP "proposed/signed/$L/"}};
static const struct keys call[] = {{.start = OPEN_PLAN}, {.start = CALL}};
static const struct keys cohort[] = {{.start = COHORT}, {.start = TURNS "hosts/~ $H"},
    {.start = TURNS "queue/~ $H"}, {.start = TURNS "slots/$H"}, {.start = TURNS "slots/"},
    {.start = TURNS "queue/"}, {TURNS "queue/", TURNS "queue/~ $H", .descends = true},
    {.start = TURNS "hosts/"}, {TURNS "hosts/", .end = TURNS "hosts/~ $H"}};
static const struct keys brief_cohort[] = {
    {.start = COHORT}, {.start = TURNS "hosts/"}, {TURNS "hosts/", .end = TURNS "hosts/~ $H"}};

/* ---- fields ---- */

static void add_knowledge(const struct writer *w, char letter)
{
    const struct host_knowledge *h = w->host;
    const int64_t numbers[] = {h->revision, h->plan, h->plan_lease, h->turn, h->tested_revision};
    static const char letters[] = "RPLTV";

    if (letter == 'H') {
        strbuf_append_str(w->wire.out, h->name);
    } else if (letter == 'C') {
        strbuf_printf(w->wire.out, "%08" PRIx64, (uint64_t)w->cohort);
    } else if (letter == '0') {
        strbuf_append_char(w->wire.out, '\0');
    } else {
        decree_assert(letter != '\0' && strchr(letters, letter) != NULL);
        strbuf_printf(w->wire.out, "%" PRId64, numbers[strchr(letters, letter) - letters]);
    }
}

static void add_text(struct writer *w, unsigned field, const char *pattern)
{
    wire_open(&w->wire, field);
    for (const char *dollar; (dollar = strchr(pattern, '$')) != NULL; pattern = dollar + 2) {
        strbuf_append(w->wire.out, pattern, (size_t)(dollar - pattern));
        add_knowledge(w, dollar[1]);
    }
    strbuf_append_str(w->wire.out, pattern);
    wire_close(&w->wire);
}

static void add_keys(struct writer *w, const struct keys *k)
{
    add_text(w, 1, k->start);
    if (k->end != NULL) {
        add_text(w, 2, k->end);
    } else if (k->start[strlen(k->start) - 1] == '/') {
        add_text(w, 2, k->start);
        w->wire.out->data[w->wire.out->len - 1]++;
    }
}

static void add_option(struct writer *w, unsigned field, int64_t number)
{
    if (number != 0) {
        wire_number(&w->wire, field, number);
    }
}

/* ---- operations ---- */

static void open_operation(struct writer *w, unsigned branch, unsigned kind)
{
    wire_open(&w->wire, branch);
    wire_open(&w->wire, kind);
}

static void close_operation(struct writer *w)
{
    wire_close(&w->wire);
    wire_close(&w->wire);
}

static void add_reads(struct writer *w, const struct keys *all, size_t n, struct reading how)
{
    for (const struct keys *k = all; k < all + n; k++) {
        open_operation(w, how.is_failure ? TXN_FAILURE : TXN_SUCCESS, OP_RANGE);
        add_keys(w, k);
        add_option(w, RANGE_LIMIT, how.limit);
        add_option(w, RANGE_ORDER, k->descends ? DESCEND : 0);
        add_option(w, RANGE_KEYS_ONLY, how.keys_only);
        add_option(w, RANGE_MIN_MOD, how.is_newer ? w->host->revision + 1 : 0);
        close_operation(w);
    }
}

#define ADD_READS(w, all, ...) add_reads(w, all, ARRAY_SIZE(all), (struct reading){__VA_ARGS__})

/* value NULL: a deletion. */
static void add_write(struct writer *w, const char *key, const char *value, int64_t lease)
{
    open_operation(w, TXN_SUCCESS, value != NULL ? OP_PUT : OP_DELETE);
    add_text(w, 1, key);
    if (value != NULL) {
        add_text(w, 2, value);
        add_option(w, 3, lease);
    }
    close_operation(w);
}

static void add_guard(struct writer *w, const char *key, unsigned target, int64_t number)
{
    wire_open(&w->wire, TXN_COMPARE);
    wire_number(&w->wire, 2, target);
    add_text(w, 3, key);
    wire_number(&w->wire, 4 + target, number);
    wire_close(&w->wire);
}

/* An agent sends one write at a time, and compares the exact revision of its fence. The scripts of
 * a simulated host overlap, so it only asks for the key. That costs the store the same. */
static void add_fence(struct writer *w)
{
    static const struct keys sign[] = {{.start = SIGN}};

    wire_open(&w->wire, TXN_COMPARE);
    wire_number(&w->wire, 1, RESULT_GREATER);
    wire_number(&w->wire, 2, TARGET_MOD);
    add_text(w, 3, SIGN);
    wire_number(&w->wire, 4 + TARGET_MOD, 0);
    wire_close(&w->wire);
    ADD_READS(w, sign, .keys_only = true);
    ADD_READS(w, sign, .keys_only = true, .is_failure = true);
}

static bool is_fenced(enum host_request r)
{
    switch (r) {
    case ASK_WORKING:
    case ASK_ANSWER:
    case ASK_CLAIM:
    case ASK_RESULT:
    case ASK_CONFIRMATION:
    case ASK_REPORT:
    case ASK_LEAVE:
    case ASK_JOIN:
    case ASK_MOVE:
        return true;
    default:
        return false;
    }
}

/* ---- txns ---- */

static void add_site(struct writer *w, bool is_plan)
{
    ADD_READS(w, membership, 0);
    open_operation(w, TXN_SUCCESS, OP_TXN);
    ADD_READS(w, group, 0);
    if (is_plan) {
        ADD_READS(w, proposal, 0);
    }
    close_operation(w);
}

static void add_report(struct writer *w, bool is_first)
{
    const struct host_knowledge *h = w->host;

    if (!is_first && h->samples->is_previous) {
        add_guard(w, SIGN, TARGET_MOD, h->sign_revision);
    } else if (!is_first) {
        add_guard(w, SIGN, TARGET_LEASE, h->lease);
    }
    add_write(w, "_decree/hosts/$H", h->samples->record, 0);
    if (is_first || !h->samples->is_previous) {
        add_write(w, SIGN, h->samples->sign, h->lease);
    }
}

static void add_listing(struct writer *w, bool joins)
{
    w->cohort = joins ? w->host->cohort : w->host->former_cohort;
    add_write(w, TURNS "hosts/~ $H", joins ? "$H" : NULL, w->host->lease);
}

static void add_whole_listing(struct writer *w, bool joins)
{
    add_listing(w, joins);
    add_write(w, TURNS "queue/~ $H", NULL, 0);
    add_write(w, TURNS "slots/$H", NULL, 0);
    ADD_READS(w, cohort, .limit = 1);
    ADD_READS(w, cohort, .limit = 1, .is_failure = true);
}

static void add_brief_listing(struct writer *w, bool joins)
{
    open_operation(w, TXN_SUCCESS, OP_TXN);
    add_listing(w, joins);
    ADD_READS(w, brief_cohort, .limit = 1);
    close_operation(w);
}

static void add_former(struct writer *w)
{
    w->cohort = w->host->former_cohort;
    add_reads(w, cohort, 1, (struct reading){0});
}

static void add_cohort_txn(struct writer *w, enum host_request r)
{
    if (r == ASK_FORMER) {
        add_former(w);
    } else if (r == ASK_COHORT) {
        ADD_READS(w, cohort, .limit = 1);
    } else if (r == ASK_BOTH_COHORTS) {
        open_operation(w, TXN_SUCCESS, OP_TXN);
        ADD_READS(w, cohort, .limit = 1);
        add_former(w);
        close_operation(w);
    } else if (r == ASK_MOVE) {
        add_brief_listing(w, false);
        add_brief_listing(w, true);
    } else {
        add_whole_listing(w, r == ASK_JOIN);
    }
}

static void add_txn(struct writer *w, enum host_request r)
{
    const struct host_knowledge *h = w->host;

    switch (r) {
    case ASK_REGIONS:
        ADD_READS(w, regions, 0);
        break;
    case ASK_PROPOSAL:
    case ASK_SITE:
        add_site(w, r == ASK_PROPOSAL);
        break;
    case ASK_VALUES:
        add_reads(w, regions, CHANGED_REGIONS, (struct reading){PAGE_KEYS, .is_newer = true});
        break;
    case ASK_WORKING:
        add_write(w, ANSWER, "{\"plan\":$P,\"working\":true,\"returning\":false}", h->answer_lease);
        break;
    case ASK_ANSWER:
        add_write(w, ANSWER, h->samples->answer, h->answer_lease);
        break;
    case ASK_CLAIM:
        add_guard(w, OPEN_PLAN, TARGET_LEASE, h->plan_lease);
        add_guard(w, CALL, TARGET_MOD, h->call_revision);
        add_write(w, ANSWER, "{\"plan\":$P,\"turn\":$T,\"result\":\"claimed\"}", h->answer_lease);
        break;
    case ASK_RESULT:
        add_write(w, ANSWER, "{\"plan\":$P,\"turn\":$T,\"result\":\"passed\",\"revision\":$V}",
            h->answer_lease);
        break;
    case ASK_CONFIRMATION: /* without a bake, the last round is the first */
        add_write(w, ANSWER,
            "{\"plan\":$P,\"turn\":$T,\"result\":\"passed\",\"round\":1,\"revision\":$V}",
            h->answer_lease);
        break;
    case ASK_CALL:
        ADD_READS(w, call, 0);
        break;
    case ASK_PROBE:
        ADD_READS(w, regions, .limit = 1, .keys_only = true, .is_newer = true);
        break;
    case ASK_FIRST_REPORT:
    case ASK_REPORT:
        add_report(w, r == ASK_FIRST_REPORT);
        break;
    default:
        add_cohort_txn(w, r);
    }
}

/* ---- requests ---- */

static const char *add_message(struct writer *w, enum host_request r)
{
    switch (r) {
    case ASK_AUTH:
        return "/etcdserverpb.Auth/AuthStatus";
    case ASK_MEMBERS:
        return "/etcdserverpb.Cluster/MemberList";
    case ASK_PULSE:
        add_text(w, 1, "/s0");
        add_option(w, RANGE_KEYS_ONLY, true);
        return "/etcdserverpb.KV/Range";
    case ASK_LEASE:
    case ASK_ANSWER_LEASE:
        add_option(w, 1, r == ASK_LEASE ? HOST_LEASE_S : ANSWER_LEASE_S);
        return "/etcdserverpb.Lease/LeaseGrant";
    case ASK_RENEWAL:
    case ASK_ANSWER_RENEWAL:
        add_option(w, 1, r == ASK_RENEWAL ? w->host->lease : w->host->answer_lease);
        return "/etcdserverpb.Lease/LeaseKeepAlive";
    default:
        add_txn(w, r);
        if (is_fenced(r) && !w->host->samples->is_previous) {
            add_fence(w);
        }
        return "/etcdserverpb.KV/Txn";
    }
}

static void add_watches(struct writer *w, const struct keys *all, size_t n, struct rpc *rpc)
{
    for (const struct keys *k = all; k < all + n; k++) {
        const size_t begin = rpc_message_begin(rpc);

        wire_open(&w->wire, 1);
        add_keys(w, k);
        add_option(w, 3, w->host->revision + 1);
        wire_close(&w->wire);
        rpc_message_end(rpc, begin);
    }
}

const char *host_request_write(const struct host_knowledge *h, enum host_request r, struct rpc *rpc)
{
    struct writer w = {{.out = &rpc->out}, h, h->cohort};
    const char *path;
    size_t begin;

    if (r == ASK_WATCH) {
        add_watches(&w, regions, ARRAY_SIZE(regions), rpc);
        add_watches(&w, call, ARRAY_SIZE(call), rpc);
        return "/etcdserverpb.Watch/Watch";
    }
    begin = rpc_message_begin(rpc);
    path = add_message(&w, r);
    rpc_message_end(rpc, begin);
    return path;
}
