/* A store that cannot be reached makes a test wait. A store that refuses makes it fail. */
#include "reboot_tests.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>

#include "clock.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "lock.h"
#include "member.h"
#include "pause_orders.h"
#include "reboot_system.h"
#include "this_host.h"

/* An upgrade restarts the agent, and a boot starts it late. */
constexpr uint64_t AGENT_PATIENCE_MS = 60 * 1000;
/* A program may answer only some seconds after its unit has started. */
constexpr uint64_t COMMAND_PATIENCE_MS = 15 * 1000;
/* A frequent job leaves only short gaps between its runs. */
constexpr int JOB_LOOK_MS = 20;
constexpr int JOB_LOOKS = 100;

int reboot_host_init(struct reboot_host *h, struct cli *cli, struct err *reterr)
{
    *h = (struct reboot_host){.cli = cli, .wish.n_holders = 1, .jobs_fd = -1};
    return reboot_files_open(&h->files, this_host_setting(cli->host, HOST_STATE_DIR), reterr);
}

void reboot_host_deinit(struct reboot_host *h)
{
    reboot_host_free_jobs(h);
    reboot_files_close(&h->files);
    arena_deinit(&h->memory);
}

static enum reboot_verdict verdict_of(int outcome, const struct err *e)
{
    if (outcome == 0) {
        return REBOOT_PASSES;
    }
    if (outcome == V3_REFUSED && !session_may_retry(outcome, e)) {
        return REBOOT_FAILS;
    }
    return outcome < 0 ? REBOOT_FAILS : REBOOT_WAITS;
}

/* ---- members ---- */

/* A single etcd may keep its default URL on localhost, although it runs on another host. */
static bool is_own_url(const char *url, bool counts_loopback)
{
    _cleanup_address_ struct address a = {};
    _cleanup_str_list_ struct str_list ipv4 = address_list_own(AF_INET, false);
    _cleanup_str_list_ struct str_list ipv6 = address_list_own(AF_INET6, false);

    if (url == nullptr || address_parse(url, ADDRESS_ENDPOINT, &a, nullptr) < 0) {
        return false;
    }
    if (a.host == nullptr || address_is_loopback(&a)) {
        return counts_loopback;
    }
    if (strcmp(a.host, address_host_name()) == 0) {
        return true;
    }
    return str_list_has(&ipv4, a.host) || str_list_has(&ipv6, a.host);
}

static bool is_own_member(const json_t *member)
{
    v3_for_each (url, json_object_get(member, "peerURLs")) {
        if (is_own_url(json_string_value(url), false)) {
            return true;
        }
    }
    return false;
}

/* A member of etcd is known only by its address. */
static bool has_member(const struct cli *cli, const json_t *members)
{
    if (cli->standing == CLI_OF_MEMBER || is_own_url(rpc_endpoint(cli->rpc), true)) {
        return true;
    }
    v3_for_each (member, members) {
        if (is_own_member(member)) {
            return true;
        }
    }
    return false;
}

static int read_groups(struct reboot_host *h, struct err *reterr)
{
    _cleanup_free_ char *name = lock_host_name(h->cli);
    _cleanup_free_ char *key = xasprintf(SITE_HOSTS "%s", name);
    json_auto_t *reply = nullptr;
    const int r = rpc_call(h->cli->rpc, V3_READ, "/kv/range",
        v3_keys(bytes_str(key), (struct bytes){}), &reply, reterr);
    json_auto_t *membership = lock_value(json_array_get(json_object_get(reply, "kvs"), 0));

    h->wish.groups = field_texts(&h->memory, membership, "groups");
    /* A host without groups may not read this key. */
    return r == V3_REFUSED && reterr->cause == DECREE_EPERMISSION_DENIED ? 0 : r;
}

int reboot_host_meet_cluster(struct reboot_host *h, struct err *reterr)
{
    json_auto_t *members = nullptr;

    if (h->knows_cluster) {
        return 0;
    }
    int r = member_list(h->cli->rpc, &members, reterr);

    if (r != 0) {
        return r;
    }
    r = read_groups(h, reterr);
    h->wish.has_member = has_member(h->cli, members);
    h->knows_cluster = r == 0;
    return r;
}

static bool is_healthy(struct rpc *rpc, const json_t *member)
{
    json_auto_t *rows = rpc_statuses(rpc, json_object_get(member, "clientURLs"), 0);

    v3_for_each (row, rows) {
        json_auto_t *one = json_pack("[O]", row);

        if (fleet_pages_all_healthy(one)) {
            return true;
        }
    }
    return false;
}

static enum reboot_verdict test_members(const struct reboot_host *h, struct err *why)
{
    json_auto_t *members = nullptr;

    if (!h->wish.has_member) {
        return REBOOT_PASSES;
    }
    const int r = member_list(h->cli->rpc, &members, why);

    v3_for_each (member, members) {
        const bool is_other = json_array_size(members) > 1 && !is_own_member(member);

        if (is_other && !member_is_learner(member) && !is_healthy(h->cli->rpc, member)) {
            (void)err_set(why, CMD_SAID_NO,
                "waits until the member %s is healthy, or the store could lose its quorum",
                v3_text(member, "name"));
            return REBOOT_YIELDS;
        }
    }
    return verdict_of(r, why);
}

/* ---- locks ---- */

/* The state names the locks before the host takes them, so that no crash leaves any behind. */
static enum reboot_verdict test_lock(struct reboot_host *h, struct err *why)
{
    _cleanup_arena_ struct arena memory = {};

    if (clock_boot_ms() < h->yields_until_ms) {
        /* The next look tries again. */
        (void)reboot_locks_free(h->cli, h->state.locks, why);
        (void)err_set(why, CMD_SAID_NO, "%s", h->state.status.detail);
        return REBOOT_WAITS;
    }
    int r = reboot_host_meet_cluster(h, why);

    if (r != 0) {
        return verdict_of(r, why);
    }
    const struct texts names =
        texts_without(&memory, reboot_locks_name(&h->wish, &memory), h->state.locks);

    for (size_t i = 0; i < names.n; i++) {
        texts_add(&h->memory, &h->state.locks, names.items[i]);
    }
    if (reboot_files_save(&h->files, &h->state, why) < 0) {
        return REBOOT_FAILS;
    }
    r = reboot_locks_take(h->cli, &h->wish, why);
    return verdict_of(r, why);
}

/* ---- jobs ---- */

void reboot_host_free_jobs(struct reboot_host *h)
{
    if (h->jobs_fd >= 0) {
        (void)close(h->jobs_fd);
        h->jobs_fd = -1;
    }
}

static enum reboot_verdict hold_jobs(struct reboot_host *h, struct err *why)
{
    if (h->jobs_fd < 0) {
        h->jobs_fd = open(FLEET_JOBS_FILE, O_RDONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    }
    /* Without the directory, no job has found the file either. */
    if (h->jobs_fd < 0 && errno == ENOENT) {
        return REBOOT_PASSES;
    }
    if (h->jobs_fd < 0) {
        (void)err_because(why, -errno, "cannot open " FLEET_JOBS_FILE);
        return REBOOT_FAILS;
    }
    for (int i = 0; flock(h->jobs_fd, LOCK_EX | LOCK_NB) < 0; i++) {
        if (i == JOB_LOOKS || rpc_pause(h->cli->rpc, JOB_LOOK_MS) != 0) {
            (void)err_set(why, CMD_SAID_NO, "waits for the end of its running jobs");
            return REBOOT_WAITS;
        }
    }
    return REBOOT_PASSES;
}

static enum reboot_verdict test_jobs_idle(struct reboot_host *h, struct err *why)
{
    const enum reboot_verdict verdict = hold_jobs(h, why);

    reboot_host_free_jobs(h);
    return verdict;
}

/* ---- the agent ---- */

static enum reboot_verdict miss_agent(struct reboot_host *h, struct err *why)
{
    if (h->no_agent_since_ms == 0) {
        h->no_agent_since_ms = clock_boot_ms();
    }
    (void)err_set(why, CMD_SAID_NO, "its agent does not run; see systemctl status decreed-agent");
    return clock_boot_ms() < h->no_agent_since_ms + AGENT_PATIENCE_MS ? REBOOT_WAITS : REBOOT_FAILS;
}

static enum reboot_verdict test_agent(struct reboot_host *h, struct err *why)
{
    const char *role = this_host_setting(h->cli->host, HOST_ROLE);
    _cleanup_arena_ struct arena memory = {};

    if (role != nullptr && strcmp(role, "store") == 0) {
        return REBOOT_PASSES;
    }
    if (!state_dir_has_agent(h->files.dir_fd)) {
        return miss_agent(h, why);
    }
    h->no_agent_since_ms = 0;
    const struct reboot_answer answer = reboot_files_load_answer(&h->files, &memory);

    if (answer.step != h->state.step) {
        return REBOOT_WAITS;
    }
    if (answer.detail[0] != '\0') {
        (void)err_set(why, CMD_SAID_NO, "%s", answer.detail);
    }
    if (answer.gap[0] != '\0') {
        h->state.status.gap = text_keep(&h->memory, answer.gap);
    }
    return answer.verdict;
}

/* ---- systemd ---- */

static enum reboot_verdict test_next_boot(struct reboot_host *h, struct err *why)
{
    const enum reboot_verdict verdict =
        h->has_prepared ? REBOOT_PASSES : reboot_system_prepare_boot(h->cli->rpc, why);

    h->has_prepared = verdict == REBOOT_PASSES;
    return verdict;
}

/* A further reboot of a failed host must not excuse the units that have failed in its first boot.
 */
static enum reboot_verdict note_failed_units(struct reboot_host *h, struct err *why)
{
    if (h->state.is_unproven) {
        return REBOOT_PASSES;
    }
    return reboot_system_list_failed(h->cli->rpc, &h->memory, &h->state.failed_units, why);
}

static enum reboot_verdict test_units(const struct reboot_host *h, struct err *why)
{
    _cleanup_arena_ struct arena memory = {};
    struct texts failed = {};

    if (reboot_system_list_failed(h->cli->rpc, &memory, &failed, why) != REBOOT_PASSES) {
        return REBOOT_FAILS;
    }
    failed = texts_without(&memory, failed, h->state.failed_units);
    if (failed.n == 0) {
        return REBOOT_PASSES;
    }
    _cleanup_free_ char *names = texts_brief(failed);

    (void)err_set(why, CMD_SAID_NO,
        "%s failed since the boot. Repair %s, or run systemctl reset-failed", names,
        failed.n == 1 ? "the unit" : "the units");
    return REBOOT_FAILS;
}

static enum reboot_verdict test_command(struct reboot_host *h, struct err *why)
{
    if (h->command == nullptr || reboot_system_run(h->cli->rpc, h->command, why) == REBOOT_PASSES) {
        h->command_fails_ms = 0;
        return REBOOT_PASSES;
    }
    if (h->command_fails_ms == 0) {
        h->command_fails_ms = clock_boot_ms();
    }
    return clock_boot_ms() < h->command_fails_ms + COMMAND_PATIENCE_MS ? REBOOT_WAITS
                                                                       : REBOOT_FAILS;
}

static enum reboot_verdict shut_down(struct reboot_host *h, struct err *why)
{
    if (h->has_shut_down) {
        return REBOOT_WAITS;
    }
    h->has_shut_down = true;
    return reboot_system_shut_down(why);
}

enum reboot_verdict reboot_host_test(struct reboot_host *h, enum reboot_test test, struct err *why)
{
    switch (test) {
    case REBOOT_TEST_NONE:
        return REBOOT_PASSES;
    case REBOOT_TEST_NEXT_BOOT:
        return test_next_boot(h, why);
    case REBOOT_TEST_LOCK:
        return test_lock(h, why);
    case REBOOT_TEST_JOBS_IDLE:
        return test_jobs_idle(h, why);
    case REBOOT_TEST_JOBS_HELD:
        return hold_jobs(h, why);
    case REBOOT_TEST_MEMBERS:
        return test_members(h, why);
    case REBOOT_TEST_AGENT:
        return test_agent(h, why);
    case REBOOT_TEST_BASELINE:
        return note_failed_units(h, why);
    case REBOOT_TEST_SHUTDOWN:
        return shut_down(h, why);
    case REBOOT_TEST_BOOT:
        return reboot_system_await_boot(why);
    case REBOOT_TEST_UNITS:
        return test_units(h, why);
    case REBOOT_TEST_COMMAND:
        return test_command(h, why);
    case REBOOT_TEST_UNLOCK:
        return verdict_of(reboot_locks_free(h->cli, h->state.locks, why), why);
    }
    unreachable();
}
