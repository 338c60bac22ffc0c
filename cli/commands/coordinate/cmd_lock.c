/* lock, elect and observe. An election is a lock whose value is the proposal. The lock of a group
 * belongs to a host: its lease outlives decree, and a later decree on this host takes it over. */
#include <errno.h>

#include "clock.h"
#include "coordinate_commands.h"
#include "keys_commands.h"
#include "lasting_lock.h"
#include "run_as.h"

enum {
    GROUP_TTL_MS = 10 * 60 * 1000, /* the longest lease that an agent's login gets */
};

struct wishes {
    int64_t limit;
    uint64_t until_ms;
    bool lasts;       /* --ttl none */
    struct run_as as; /* owned, since the command's parent overwrites its arguments */
};

static void wishes_deinit(struct wishes *w)
{
    run_as_deinit(&w->as);
}

static int read_user(
    const struct args *args, struct lock *l, struct wishes *ret, struct err *reterr)
{
    if (args->n_rest == 0) {
        return err_set(reterr, -EINVAL, "--as needs a command after --");
    }
    ret->as.user = xstrdup(args->values[FLAG_RUN_AS]);
    l->terms.as = &ret->as;
    return run_as_check(ret->as.user, reterr);
}

static int read_flags(
    const struct args *args, struct lock *l, struct wishes *ret, struct err *reterr)
{
    static const char *const zeros[] = {"0", "0ms", "0s", "0m", "0h"};
    uint64_t wait_ms = 0;

    *ret = (struct wishes){.limit = 1, .until_ms = UINT64_MAX};
    if (args_has(args, FLAG_LOCK_WAIT)) {
        if (names_find(zeros, ARRAY_SIZE(zeros), args->values[FLAG_LOCK_WAIT]) < 0 &&
            args_duration(args, FLAG_LOCK_WAIT, &wait_ms, reterr) < 0) {
            return -EINVAL;
        }
        ret->until_ms = clock_boot_ms() + wait_ms;
    }
    ret->lasts = args_has(args, FLAG_LOCK_TTL) && strcmp(args->values[FLAG_LOCK_TTL], "none") == 0;
    if (ret->lasts && !args_has(args, FLAG_GROUP)) {
        return err_set(reterr, -EINVAL, "--ttl none needs decree lock --group");
    }
    if ((!ret->lasts && args_duration(args, FLAG_LOCK_TTL, &l->ttl_ms, reterr) < 0) ||
        args_int64(args, FLAG_HOLDERS, &ret->limit, reterr) < 0) {
        return -EINVAL;
    }
    if (args_has(args, FLAG_RUN_AS) && read_user(args, l, ret, reterr) < 0) {
        return -EINVAL;
    }
    if (l->name[0] == '\0') {
        return err_set(reterr, -EINVAL, "the name is empty");
    }
    return ret->limit > 0 ? 0 : err_set(reterr, -EINVAL, "-n: allow at least 1 holder");
}

/* ---- a lock of this process ---- */

static int hold_until_signal(struct lock *l, const char *proposal, struct err *reterr)
{
    (void)puts(l->key);
    if (proposal != NULL) {
        (void)puts(proposal);
    }
    (void)fflush(stdout);
    while (clock_boot_ms() < session_deadline_ms(l->session)) {
        if (rpc_idle(l->rpc, SESSION_RETRY_MS) != 0) {
            return 0;
        }
    }
    return err_set(reterr, SESSION_LOST, "%s is lost: %s", l->name, session_trouble(l->session));
}

static int run_contender(struct cli *cli, const struct args *args)
{
    const char *proposal = args->n_words > 1 ? args->words[1] : NULL;
    struct lock l = {.rpc = cli->rpc,
        .name = args->words[0],
        .ttl_ms = SESSION_TTL_MS,
        .is_election = proposal != NULL};
    _cleanup_err_ struct err e = {0};
    struct guard_result result = {0};
    _cleanup_(wishes_deinit) struct wishes wishes = {0};
    int r = read_flags(args, &l, &wishes, &e);
    json_auto_t *self = lock_contender(wishes.limit);
    _cleanup_free_ char *value = json_dumps(self, JSON_COMPACT);

    r = r != 0 ? r : lock_join(&l, 0, proposal != NULL ? proposal : value, &e);
    r = r != 0 ? r : lock_await(&l, wishes.until_ms, &e);
    if (r == 0) {
        r = args->n_rest > 0 ? lock_run(&l, args->rest, &result, &e)
                             : hold_until_signal(&l, proposal, &e);
    }
    lock_deinit(&l);
    return lock_exit_code(lock_advise(cli, r, "readwrite", l.name, &e), &result, &e);
}

/* ---- a lock of this host ---- */

/* Takes over the place of this host. If there is none, l->session stays NULL. */
static int resume_place(struct lock *l, const json_t *self, struct err *reterr)
{
    json_auto_t *queue = NULL;
    int r = lock_read_queue(l->rpc, l->name, &queue, reterr);

    v3_for_each (kv, json_object_get(queue, "kvs")) {
        json_auto_t *contender = lock_value(kv);

        if (lasting_lock_is_same_host(contender, self) && v3_uint(kv, "lease") == 0) {
            return lasting_lock_resume(l, kv, reterr);
        }
        if (lasting_lock_is_same_host(contender, self)) {
            _cleanup_free_ char *value = json_dumps(contender, JSON_COMPACT);

            l->stays = true;
            return lock_join(l, (int64_t)v3_uint(kv, "lease"), value, reterr);
        }
    }
    return r;
}

static int release_group(
    struct lock *l, const struct args *args, struct guard_result *ret, struct err *reterr)
{
    int r;

    if (l->session == NULL) {
        (void)printf("this host does not hold %s\n", l->name);
        return 0;
    }
    r = args->n_rest > 0 ? lock_run(l, args->rest, ret, reterr) : 0;
    if (r == 0 && ret->exit_code != 0) {
        (void)fprintf(stderr, "decree: the check failed, so this host keeps %s\n", l->name);
        return 0;
    }
    if (r != 0) {
        return r;
    }
    l->stays = false;
    return session_call(
        l->session, "/kv/deleterange", v3_keys(bytes_str(l->key), BYTES_LITERAL("")), NULL, reterr);
}

static int run_group(struct cli *cli, const struct args *args)
{
    _cleanup_free_ char *name = xasprintf(LOCK_GROUPS "%s", args->values[FLAG_GROUP]);
    struct lock l = {.rpc = cli->rpc, .name = name, .ttl_ms = GROUP_TTL_MS};
    _cleanup_err_ struct err e = {0};
    struct guard_result result = {0};
    _cleanup_(wishes_deinit) struct wishes wishes = {0};
    int r = read_flags(args, &l, &wishes, &e);
    json_auto_t *self = lasting_lock_contender(cli, wishes.limit);
    _cleanup_free_ char *value = json_dumps(self, JSON_COMPACT);

    r = r != 0 ? r : resume_place(&l, self, &e);
    if (r == 0 && args_has(args, FLAG_RELEASE)) {
        r = release_group(&l, args, &result, &e);
    } else if (r == 0) {
        const bool is_new = l.session == NULL;

        r = is_new ? lock_join(&l, 0, value, &e) : 0;
        r = r != 0 ? r : lock_await(&l, wishes.until_ms, &e);
        r = r != 0 || !wishes.lasts ? r : lasting_lock_keep(&l, self, &e);
        if (r == 0 && wishes.lasts && is_new) {
            r = lasting_lock_drop_lease(&l, &e);
        }
        /* Also if the command fails: the shutdown that it has begun may end it. */
        l.stays = l.stays || r == 0;
        r = r != 0 || args->n_rest == 0 ? r : lock_run(&l, args->rest, &result, &e);
    }
    lock_deinit(&l);
    return lock_exit_code(lock_advise(cli, r, "readwrite", l.name, &e), &result, &e);
}

static int run_lock(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    bool is_group = args_has(args, FLAG_GROUP);

    if (is_group == (args->n_words == 1)) {
        return cmd_fail(err_set(&e, -EINVAL, "give either NAME or --group NAME"), &e);
    }
    if (!is_group && args_has(args, FLAG_RELEASE)) {
        return cmd_fail(err_set(&e, -EINVAL, "--release needs --group"), &e);
    }
    if (!is_group && args->n_rest == 0 && strcmp(args->words[0], "list") == 0) {
        (void)fprintf(stderr,
            "decree: this takes a lock named \"list\" until Ctrl-C; decree locks lists the "
            "locks\n");
    }
    return is_group ? run_group(cli, args) : run_contender(cli, args);
}

/* ---- observe ---- */

static void print_leader(const struct cli *cli, const char *name, const json_t *kv)
{
    if (cli->format == OUTPUT_JSON) {
        cmd_print_json(kv != NULL ? kv : json_null());
    } else if (kv != NULL) {
        kv_print_pair(cli, kv);
    } else {
        (void)fprintf(stderr, "decree: %s has no leader\n", name);
    }
    (void)fflush(stdout);
}

static int run_observe(struct cli *cli, const struct args *args)
{
    _cleanup_err_ struct err e = {0};
    const char *name = args->words[0];
    int64_t shown = -1; /* the leader's mod revision; 0 for no leader */
    int r = 0;

    rpc_catch_interrupts(cli->rpc);
    while (r == 0 && !ferror(stdout)) {
        json_auto_t *queue = NULL;

        r = lock_read_queue(cli->rpc, name, &queue, &e);
        if (r == 0) {
            const json_t *leader = json_array_get(json_object_get(queue, "kvs"), 0);

            if (v3_int(leader, "mod_revision") != shown) {
                shown = v3_int(leader, "mod_revision");
                print_leader(cli, name, leader);
            }
            r = lock_await_change(cli->rpc, lock_range(name), queue, UINT64_MAX);
        } else if (shown >= 0 && session_may_retry(r, &e)) {
            r = rpc_idle(cli->rpc, SESSION_RETRY_MS);
        }
    }
    return r == 0 || r == RPC_INTERRUPTED ? EXIT_DONE
                                          : cmd_fail(lock_advise(cli, r, "read", name, &e), &e);
}

const struct command cmd_lock = {
    .name = "lock",
    .usage = "[NAME] [-- COMMAND...]",
    .summary = "run a command on one host at a time, or on N",
    .details = "Waits for its turn, runs the command, and exits with its code, or with 75\n"
               "after --wait, or with 76 if the lock is lost. The command and its children are\n"
               "stopped before the lease can end. DECREE_LOCK_TOKEN is the fencing token.\n"
               "Without a command it holds the lock until Ctrl-C.\n"
               "The lock of a --group stays after decree has ended, until --release or --ttl.\n"
               "With --ttl none, only --release and decree hosts forget free it.\n",
    .flags = {FLAG(HOLDERS), FLAG(LOCK_WAIT), FLAG(LOCK_TTL), FLAG(GROUP), FLAG(RELEASE),
        FLAG(RUN_AS)},
    .traits = COMMAND_TAKES_REST,
    .run = run_lock,
};

const struct command cmd_elect = {
    .name = "elect",
    .usage = "NAME VALUE [-- COMMAND...]",
    .summary = "become the leader of an election, and publish a value",
    .details =
        "Leads while the command runs, or until Ctrl-C. The rules are those of decree lock.\n",
    .flags = {FLAG(LOCK_WAIT), FLAG(LOCK_TTL)},
    .traits = COMMAND_TAKES_REST,
    .run = run_contender,
};

const struct command cmd_observe = {
    .name = "observe",
    .usage = "NAME",
    .summary = "show the leader of an election, now and after each change",
    .run = run_observe,
};
