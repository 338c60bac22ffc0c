/* member replace: a new member takes the place of OLD.
 *
 *     look -> probe -> add as learner -> wait until it is in sync -> promote -> remove OLD
 *
 * The command can be interrupted and run again: each run reads the next step from the list of
 * members, where the new member is the one with the new URLs. OLD goes last, so that the quorum
 * never has fewer answering members than before. There is one exception: if the new member takes
 * over the URLs of a dead OLD, then OLD goes first. It does not answer anyway, so this costs no
 * majority either. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "cluster_commands.h"
#include "member.h"
#include "member_removal.h"

enum {
    /* Pause between two attempts to promote: only an attempt shows whether the learner is in sync.
     */
    POLL_MS = 500,
    WAIT_MS = 10 * 60 * 1000, /* a large keyspace over a slow network */
};

struct replace {
    struct cli *cli;
    const char *old_word, *name; /* of the new member: given, or the old one's */
    char *old_name;              /* owned */
    json_t *urls;                /* owned; of the new member */
    json_t *members;             /* owned; as last seen */
    const json_t *old, *new;     /* in members, or NULL */
    uint64_t old_id, new_id;     /* 0 = not known */
    int64_t old_lease; /* with which the agent of OLD holds its name; or 0 */
    struct err e;
};

_printf_(2, 3) static void say(const struct replace *x, const char *fmt, ...)
{
    va_list ap;

    va_start(ap, fmt);
    (void)vfprintf(x->cli->format == OUTPUT_JSON ? stderr : stdout, fmt, ap);
    va_end(ap);
    (void)fflush(stdout);
}

/* ---- looking ---- */

/* A mistyped name looks the same as a member removed by an earlier run. */
static int old_is_missing(struct replace *x)
{
    _cleanup_free_ char *missing = TAKE_PTR(x->e.text);

    return err_set(&x->e, -EINVAL,
        "%s; if an earlier run was interrupted after it had removed this member, run decree member "
        "add NAME --learner --peer-urls URL, start the new member as that command shows, and run "
        "this command again",
        missing);
}

/* Without --peer-urls, the new member takes the URLs of OLD. If an earlier run has removed OLD, the
 * unstarted learner has them. */
static int find_old_urls(struct replace *x)
{
    json_auto_t *members = NULL;
    const json_t *old = NULL;
    int r = member_list(x->cli->rpc, &members, &x->e);

    r = r != 0 ? r : member_resolve(members, x->old_word, NULL, &old, &x->e);
    v3_for_each (member, members) {
        if (member_is_learner(member) && !member_is_started(member) && old == NULL) {
            old = member;
        }
    }
    x->urls = json_incref(json_object_get(old, "peerURLs"));
    return old != NULL ? 0 : r;
}

static int look(struct replace *x)
{
    json_t *members;
    int r = member_list(x->cli->rpc, &members, &x->e);

    if (r != 0) {
        return r;
    }
    json_decref(x->members);
    x->members = members;
    x->new = member_by_urls(members, x->urls);
    x->old = NULL;
    if (x->old_id != 0) {
        x->old = member_by_id(members, x->old_id);
    } else if (member_resolve(members, x->old_word, NULL, &x->old, NULL) == 0 && x->old == x->new) {
        return 0; /* OLD is to come back under its own URLs */
    } else if (member_resolve(members, x->old_word, x->new, &x->old, &x->e) < 0 && x->new == NULL) {
        return old_is_missing(x);
    }
    return 0;
}

static void note_ids(struct replace *x)
{
    const char *name = v3_text(x->old != NULL ? x->old : x->new, "name");

    if (x->old != NULL) {
        x->old_id = v3_uint(x->old, "ID");
    }
    /* An earlier run has removed OLD, and the new member was never started. OLD's name was this
     * word. */
    x->old_name = xstrdup(*name != 0 ? name : x->old_word);
    x->name = x->name != NULL ? x->name : x->old_name;
}

/* An earlier run may have added a member at the new URLs. But if this member has another name, the
 * operator has mistyped a URL, and going on would only remove OLD. */
static int check_new(struct replace *x)
{
    if (member_is_relay(x->old) || member_is_relay(x->new)) {
        return err_set(&x->e, -EINVAL,
            "%s is a relay: remove it with decree member remove, and let the new relay join",
            v3_text(member_is_relay(x->old) ? x->old : x->new, "name"));
    }
    if (x->old == NULL || x->new == NULL || x->new == x->old || !member_is_started(x->new) ||
        strcmp(v3_text(x->new, "name"), x->name) == 0) {
        return 0;
    }
    return err_set(&x->e, -EINVAL,
        "member %s (%" PRIx64
        ") has these peer URLs already. If it is the new member and only %s must go, repeat the "
        "command with --name %s; otherwise give the new member URLs of its own",
        v3_text(x->new, "name"), v3_uint(x->new, "ID"), v3_text(x->old, "name"),
        v3_text(x->new, "name"));
}

/* OLD has the new URLs and is a learner. Most likely it is the new member: an earlier run removed
 * OLD and added a learner, which was started under the same name. Do not remove it again. */
static void note_came_back(struct replace *x)
{
    bool same = x->old != NULL && x->new == x->old;

    if (same && member_is_learner(x->old)) {
        say(x,
            "%s (%" PRIx64 ") is a learner at these URLs: taken for the new member, which an "
            "earlier run has added. If it has lost its data, remove it with decree "
            "member remove, and run this command again\n",
            x->name, v3_uint(x->new, "ID"));
        x->old = NULL;
        x->old_id = 0;
    }
}

/* ---- probing ---- */

/* Does any client URL of the member answer, and know a leader? */
static bool answers(struct replace *x, const json_t *member)
{
    json_auto_t *rows = rpc_statuses(x->cli->rpc, json_object_get(member, "clientURLs"), 0);
    bool ok = false;

    v3_for_each (row, rows) {
        ok = ok || v3_uint(json_object_get(row, "status"), "leader") != 0;
    }
    return ok;
}

struct census {
    size_t voters, healthy; /* OLD left out */
    bool old_answers;
};

static struct census probe(struct replace *x)
{
    struct census c = {0};

    v3_for_each (member, x->members) {
        bool ok;

        if (member_is_relay(member)) {
            continue;
        }
        ok = answers(x, member);
        if (member == x->old) {
            c.old_answers = ok;
        } else if (member != x->new && !member_is_learner(member)) {
            c.voters++;
            c.healthy += ok;
        }
        say(x, "%s (%" PRIx64 ") %s%s\n",
            member_is_started(member) ? v3_text(member, "name") : "unstarted",
            v3_uint(member, "ID"), ok ? "is healthy" : "does not answer",
            member == x->old ? ", it will be removed" : "");
    }
    return c;
}

/* The members that answer must stay a majority at each step: with the new voter and OLD, and then
 * without OLD. */
static int check(struct replace *x, bool takes_over)
{
    struct census c = probe(x);
    size_t with_old = c.healthy + c.old_answers;

    if (rpc_pause(x->cli->rpc, 0) != 0) {
        return RPC_INTERRUPTED; /* the members had no time to answer */
    }
    if (takes_over && c.old_answers) {
        return err_set(&x->e, -EINVAL,
            "%s answers at these URLs. If an earlier run has replaced it, nothing is left to do. "
            "Otherwise stop it first, or give the new member other URLs with --peer-urls",
            x->old_word);
    }
    if (c.voters == 0 && (takes_over || !c.old_answers)) {
        return err_set(&x->e, -EINVAL,
            "%s is the only voter, so no other member has all its data: start it again, or restore "
            "a backup with decree snapshot restore",
            x->old_word);
    }
    if ((!takes_over && with_old + 1 <= (c.voters + 2) / 2) ||
        (takes_over && c.healthy <= c.voters / 2) || c.healthy + 1 <= (c.voters + 1) / 2) {
        return err_set(&x->e, V3_REFUSED,
            "only %zu of the %zu other voters answer, so the cluster could lose its majority: "
            "start the missing voters first (decree status shows them)",
            c.healthy, c.voters);
    }
    return 0;
}

/* ---- the steps ---- */

static int change_member(struct replace *x, const char *path, uint64_t id)
{
    return rpc_call(
        x->cli->rpc, V3_WRITE, path, json_pack("{s:o}", "ID", v3_from_uint(id)), NULL, &x->e);
}

static int remove_old(struct replace *x)
{
    int r = member_removal_send(x->cli, x->old, x->old_lease, NULL, &x->e);

    if (r == 0) {
        say(x, "removed %s (%" PRIx64 ")\n", x->old_word, x->old_id);
    }
    return r;
}

static int add_new(struct replace *x)
{
    json_t *request = json_pack("{s:O, s:b}", "peerURLs", x->urls, "isLearner", 1);
    json_auto_t *reply = NULL;
    int r = rpc_call(x->cli->rpc, V3_WRITE, "/cluster/member/add", request, &reply, &x->e);

    if (r == 0) {
        say(x, "added %s (%" PRIx64 ") as a learner\n", x->name,
            v3_uint(json_object_get(reply, "member"), "ID"));
        r = look(x);
    }
    return r;
}

static void tell_how(struct replace *x)
{
    say(x, "\n");
    member_print_start(x->cli, (struct member_start){x->name, x->old_name, x->urls, x->members, x->old},
        x->cli->format == OUTPUT_JSON ? stderr : stdout);
    say(x,
        "\n"
        "Waiting until the new member is started and in sync. This command can be interrupted "
        "and run again.\n");
}

/* Waits for the next attempt. Fails when the time is up or the user interrupts. */
static int wait_a_little(struct replace *x, uint64_t deadline_ms)
{
    int r = rpc_pause(x->cli->rpc, POLL_MS);

    if (r != 0) {
        return r;
    }
    if (clock_boot_ms() > deadline_ms) {
        return err_set(&x->e, V3_UNREACHABLE,
            "%s is not in sync yet; run the same command again to wait longer", x->name);
    }
    return 0;
}

static int promote_new(struct replace *x, uint64_t wait_ms)
{
    uint64_t deadline = clock_boot_ms() + wait_ms;

    for (bool is_first = true;; is_first = false) {
        int r = change_member(x, "/cluster/member/promote", x->new_id);

        if (r == 0) {
            say(x, "promoted %s (%" PRIx64 ")\n", x->name, x->new_id);
            return look(x);
        }
        if (x->e.cause != DECREE_ELEARNER_NOT_READY) {
            return r;
        }
        err_clear(&x->e);
        if (is_first && !member_is_started(x->new)) {
            tell_how(x);
        }
        r = wait_a_little(x, deadline);
        if (r != 0) {
            return r;
        }
    }
}

/* The new member takes over OLD's URLs. */
static int take_over(struct replace *x)
{
    int r = check(x, true);

    if (r == 0) {
        r = remove_old(x);
    }
    x->old = x->new = NULL;
    if (r == 0) {
        r = add_new(x);
        if (r != 0) {
            err_prefix(&x->e,
                "%s is removed, but the new member is not added. Run decree member add %s "
                "--learner --peer-urls URL, start the new member as that command shows, and run "
                "this command again",
                x->old_word, x->name);
        }
    }
    return r;
}

/* Once the new member runs, the lease under this name may be its own. */
static void prepare_removal(struct replace *x)
{
    const bool has_successor = x->new != x->old && member_is_started(x->new);

    if (x->old != NULL && member_removal_announce(x->cli, x->old) && !has_successor) {
        x->old_lease = member_removal_find_lease(x->cli, x->old_name);
    }
}

static int go(struct replace *x, uint64_t wait_ms)
{
    int r = look(x);

    if (r != 0) {
        return r;
    }
    note_ids(x);
    err_clear(&x->e);
    r = check_new(x);
    if (r != 0) {
        return r;
    }
    note_came_back(x);
    if (x->old == NULL && !member_is_learner(x->new)) {
        say(x, "%s is removed and %s (%" PRIx64 ") has replaced it: nothing is left to do\n",
            x->old_word, v3_text(x->new, "name"), v3_uint(x->new, "ID"));
        x->new_id = v3_uint(x->new, "ID");
        return 0;
    }
    prepare_removal(x);
    if (x->old != NULL && x->old == x->new) {
        r = take_over(x);
    } else if (x->new == NULL) {
        r = check(x, false);
        r = r != 0 ? r : add_new(x);
    }
    if (r == 0 && x->new == NULL) {
        r = err_set(&x->e, V3_REFUSED,
            "the new member was added, but it is no longer in the list of members: somebody else "
            "has removed it");
    }
    x->new_id = v3_uint(x->new, "ID");
    if (r == 0 && member_is_learner(x->new)) {
        r = promote_new(x, wait_ms);
    }
    return r == 0 && x->old != NULL && x->old != x->new ? remove_old(x) : r;
}

static int print_end(struct replace *x)
{
    if (x->cli->format == OUTPUT_JSON) {
        (void)look(x); /* it is done all the same */
    }
    return cmd_say(x->cli,
        json_pack("{s:o, s:o, s:O}", "removed", v3_from_uint(x->old_id), "added",
            v3_from_uint(x->new_id), "members", x->members),
        "done\n");
}

static int run_replace(struct cli *cli, const struct args *args)
{
    struct replace x = {.cli = cli, .old_word = args->words[0], .name = args->values[FLAG_NAME]};
    uint64_t wait_ms = WAIT_MS;
    int r = args_has(args, FLAG_PEER_URLS) ? member_urls(args, &x.urls, &x.e) : find_old_urls(&x);
    int exit_code;

    r = r != 0 ? r : args_duration(args, FLAG_WAIT, &wait_ms, &x.e);
    rpc_catch_interrupts(cli->rpc);
    r = r != 0 ? r : go(&x, wait_ms);
    if (r == RPC_INTERRUPTED) {
        err_set(&x.e, r, "interrupted; run the same command again to continue");
    }
    exit_code = r != 0 ? member_fail(r, &x.e) : print_end(&x);
    err_clear(&x.e);
    json_decref(x.urls);
    json_decref(x.members);
    free(x.old_name);
    return exit_code;
}

const struct command cmd_member_replace = {
    .name = "member replace",
    .usage = "OLD",
    .summary = "replace a member, step by step",
    .details = "Checks that the members answer, adds the new member as a learner, shows the\n"
               "command to start it, waits until it is in sync, promotes it, and removes OLD (a\n"
               "name or an id). The command can be interrupted and run again: it continues where\n"
               "it stopped. It never puts the majority at risk. Without --peer-urls, the new\n"
               "member takes the URLs of OLD, which must be down.\n",
    .flags = {FLAG(PEER_URLS), FLAG(NAME), FLAG(WAIT)},
    .run = run_replace,
};
