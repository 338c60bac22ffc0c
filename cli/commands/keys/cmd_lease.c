/* lease grant, revoke, keep-alive, timetolive, list. Ids are hexadecimal, as etcdctl writes them.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "clock.h"
#include "duration.h"
#include "keys_commands.h"
#include "table.h"

static int read_id(const struct args *args, int64_t *ret)
{
    _cleanup_err_ struct err e = {0};

    return lease_id_parse(args->words[0], ret, &e) < 0 ? cmd_fail(-EINVAL, &e) : 0;
}

/* A number without a unit is seconds, and the maximum is 9,000,000,000 s, both as etcd defines
 * them. */
static const struct duration_rule ttl_rule = {
    .min_ms = 1, .max_ms = 9000000000 * 1000, .bare_ms = 1000};

static void print_granted(const struct cli *cli _unused_, const json_t *reply)
{
    (void)printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s)\n", v3_uint(reply, "ID"),
        v3_int(reply, "TTL"));
}

static int run_grant(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    uint64_t ttl_ms;

    if (duration_parse(args->words[0], &ttl_rule, &ttl_ms, &e) < 0) {
        return cmd_fail(-EINVAL, &e);
    }
    return cmd_call_print(cli, V3_WRITE, "/lease/grant",
        json_pack("{s:o}", "TTL", v3_from_int((int64_t)(ttl_ms + 999) / 1000)), print_granted);
}

static int run_revoke(struct cli *cli, const struct args *args)
{
    int64_t id;
    int r = read_id(args, &id);

    return r != 0 ? r
                  : cmd_change(cli, "/lease/revoke", json_pack("{s:o}", "ID", v3_from_int(id)),
                        "lease %016" PRIx64 " revoked\n", id);
}

static void print_keys(const struct cli *cli, const json_t *reply)
{
    const json_t *key;
    size_t i;

    (void)printf(", attached keys([");
    json_array_foreach(json_object_get(reply, "keys"), i, key)
    {
        _cleanup_free_ char *memory = NULL;
        json_auto_t *holder = json_pack("{s:O}", "key", key);

        (void)printf("%s", i != 0 ? " " : "");
        text_print(v3_bytes(holder, "key", &memory), cli->terminal);
    }
    (void)printf("])");
}

static int run_timetolive(struct cli *cli, const struct args *args)
{
    json_auto_t *reply = NULL;
    int64_t id, ttl;
    int r = read_id(args, &id);

    if (r == 0) {
        r = cmd_call(cli, V3_READ, "/lease/timetolive",
            json_pack("{s:o, s:b}", "ID", v3_from_int(id), "keys", args_has(args, FLAG_KEYS)),
            &reply);
    }
    if (r != 0) {
        return r;
    }
    ttl = v3_int(reply, "TTL");
    if (cli->format == OUTPUT_JSON) {
        /* printed already */
    } else if (ttl < 0) {
        (void)printf("lease %016" PRIx64 " already expired\n", id);
    } else {
        (void)printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s), remaining(%" PRId64 "s)",
            id, v3_int(reply, "grantedTTL"), ttl);
        if (args_has(args, FLAG_KEYS)) {
            print_keys(cli, reply);
        }
        (void)printf("\n");
    }
    return ttl < 0 ? EXIT_SAID_NO : EXIT_DONE;
}

static void print_leases(const struct cli *cli _unused_, const json_t *reply)
{
    const json_t *leases = json_object_get(reply, "leases");

    (void)printf("found %zu leases\n", json_array_size(leases));
    v3_for_each (lease, leases) {
        (void)printf("%016" PRIx64 "\n", v3_uint(lease, "ID"));
    }
}

/* Renews once. Returns 0 with the TTL, or the exit code. The gateway answers with a stream of one
 * line. */
static int renew(struct cli *cli, int64_t id, int64_t *ret_ttl)
{
    _cleanup_err_ struct err e = {0};
    json_auto_t *reply = NULL;
    const json_t *result;
    int r = rpc_call(cli->rpc, V3_READ, "/lease/keepalive",
        json_pack("{s:o}", "ID", v3_from_int(id)), &reply, &e);

    if (r != 0) {
        return r == RPC_INTERRUPTED ? EXIT_DONE : cmd_fail(r, &e);
    }
    result = json_object_get(reply, "result");
    *ret_ttl = v3_int(result, "TTL");
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(result);
    } else if (*ret_ttl > 0) {
        (void)printf("lease %016" PRIx64 " keepalived with TTL(%" PRId64 ")\n", id, *ret_ttl);
    } else {
        (void)printf("lease %016" PRIx64 " expired or revoked.\n", id);
    }
    (void)fflush(stdout);
    return *ret_ttl > 0 ? EXIT_DONE : EXIT_SAID_NO;
}

static int run_keep_alive(struct cli *cli, const struct args *args)
{
    uint64_t renewed_ms;
    int64_t id, ttl = 0;
    int r = read_id(args, &id);

    r = r != 0 ? r : renew(cli, id, &ttl);
    if (r != 0 || args_has(args, FLAG_ONCE)) {
        return r;
    }
    rpc_catch_interrupts(cli->rpc);
    renewed_ms = clock_boot_ms();
    /* Renews after a third of the life. This leaves time for renewals that fail: these are repeated
     * each second until the lease has expired. */
    while (!ferror(stdout) &&
        rpc_pause(cli->rpc, r == EXIT_DONE ? (int)MIN(ttl * 1000 / 3, 3600000) : 1000) == 0) {
        r = renew(cli, id, &ttl);
        if (r == EXIT_DONE) {
            renewed_ms = clock_boot_ms();
        } else if (r != EXIT_UNREACHABLE || clock_boot_ms() - renewed_ms > (uint64_t)ttl * 1000) {
            break;
        }
    }
    return r;
}

const struct command cmd_lease_grant = {
    .name = "lease grant",
    .usage = "TTL",
    .summary = "make a lease that lives for TTL seconds unless renewed",
    .run = run_grant,
};

const struct command cmd_lease_revoke = {
    .name = "lease revoke",
    .usage = "ID",
    .summary = "end a lease and delete the keys bound to it",
    .run = run_revoke,
};

const struct command cmd_lease_keep_alive = {
    .name = "lease keep-alive",
    .usage = "ID",
    .summary = "renew a lease, on and on",
    .details = "Renews at a third of the lease's life until Ctrl-C (exit code 0); exits with 1\n"
               "when the lease is gone.\n",
    .flags = {FLAG(ONCE)},
    .run = run_keep_alive,
};

const struct command cmd_lease_timetolive = {
    .name = "lease timetolive",
    .usage = "ID",
    .summary = "show how long a lease has left; exits with 1 when it is gone",
    .flags = {FLAG(KEYS)},
    .run = run_timetolive,
};

const struct command cmd_lease_list = {
    .name = "lease list",
    .summary = "list the leases",
    .call = {V3_READ, "/lease/leases", .print = print_leases},
};
