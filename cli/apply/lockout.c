/* A valid sshd_config or firewall rule can lock everybody out, while the command's own connection
 * stays open. So an apply that changes such files (login_files.c) logs in to a changed host twice:
 *
 *     BASELINE -> AWAITS_HOST -> FIRST_TRY -> PAUSES -> LAST_TRY -> the version fails
 *         ^-- skipped --'            `-> OVER <------------'
 *
 * The first login is the baseline. The second begins as soon as this host has the version, and no
 * further host is called meanwhile. It must get as far as the first, since an account that has lost
 * its shell may still forward ports. If the version also cuts the command's own connection, the
 * plan's lease expires, and the hosts roll back. */
#include "lockout.h"

#include <errno.h>

#include "clock.h"
#include "login_files.h"

enum {
    PAUSE_S = 31, /* `ufw limit` counts the connections of 30 s, also the rejected connections */
    LOOK_MS = 20,
};

/* ---- hosts ---- */

/* Returns whether this host changes a login file in its turn. A service with `rollout = all`
 * does not count, since it changes only after the write. */
static bool takes_login_files(const struct apply *a, const char *name)
{
    const struct plan_host *asked = plan_answers_find(&a->answers, name);
    const struct apply_host *h = apply_host_named(a, name);

    if (asked == NULL || h == NULL) {
        return false;
    }
    for (size_t i = 0; i < asked->answer.n_lines; i++) {
        const struct plan_line *line = &asked->answer.lines[i];

        if (texts_have(h->services, line->service) && login_files_change(&a->change.site, line)) {
            return true;
        }
    }
    return false;
}

static bool changes_login_files(const struct apply *a)
{
    for (const struct plan_host *h = a->answers.hosts; h < a->answers.hosts + a->answers.n; h++) {
        for (size_t i = 0; i < h->answer.n_lines; i++) {
            if (login_files_change(&a->change.site, &h->answer.lines[i])) {
                return true;
            }
        }
    }
    return false;
}

static bool is_short_form(const char *part, const char *name)
{
    return bytes_is(bytes_make(name, strcspn(name, ".")), part);
}

/* The host with this name or address, or with the same name apart from a domain; or NULL. */
static const char *find_host(const struct apply *a, const char *word)
{
    const struct fleet *fleet = &a->store.fleet;
    const struct host_record *named = fleet_find(fleet, word);

    if (named != NULL || word[0] == '\0') {
        return named != NULL ? named->head.name : NULL;
    }
    for (size_t i = 0; i < fleet->n; i++) {
        const struct host_head *head = &fleet->hosts[i]->head;

        if (strcmp(head->address, word) == 0) {
            return head->name;
        }
        if (is_short_form(head->name, word) || is_short_form(word, head->name)) {
            return head->name;
        }
    }
    return NULL;
}

static const char *find_ssh_host(const struct apply *a, const char *ssh_host)
{
    const char *at = strrchr(ssh_host, '@');

    return find_host(a, at != NULL ? at + 1 : ssh_host);
}

/* ---- the baseline ---- */

static void say_untested(struct lockout *l, const char *why)
{
    _cleanup_free_ char *text = xasprintf("the SSH login: %s", why);

    apply_result_add_unproven(&l->a->result, text);
}

static int begin_login(struct lockout *l, const char *ssh_host, enum lockout_state state)
{
    struct apply *a = l->a;

    progress_clear(&a->progress);
    if (login_probe_start(&l->probe, ssh_host, rpc_endpoint(a->cli->rpc), &a->error) < 0) {
        l->state = LOCKOUT_OVER;
        return CMD_SAID_NO;
    }
    l->state = state;
    return 0;
}

/* Begins the first login to the next SSH host that may change. If there is none, an earlier
 * chosen host stays chosen, since it may yet take its turn.
 *
 * Only a login tells for sure which host an SSH name leads to. But each login may prompt the user,
 * so a name that matches an unchanged host is skipped without a login. */
static int try_next_host(struct lockout *l)
{
    while (l->n_seen < l->ssh_hosts.n) {
        const char *ssh_host = l->ssh_hosts.items[l->n_seen++];
        const char *host = find_ssh_host(l->a, ssh_host);

        if (host == NULL || takes_login_files(l->a, host)) {
            return begin_login(l, ssh_host, LOCKOUT_BASELINE);
        }
    }
    l->state = LOCKOUT_AWAITS_HOST;
    return 0;
}

static void note_why_not(struct lockout *l, char *text_consume)
{
    _cleanup_free_ char *text = text_consume;

    l->why_not = text_keep(&l->a->memory, text);
}

static int take_baseline(struct lockout *l, const struct login_result *result)
{
    const char *ssh_host = l->ssh_hosts.items[l->n_seen - 1];
    const char *own_name = find_host(l->a, result->name);
    const char *host = own_name != NULL ? own_name : find_ssh_host(l->a, ssh_host);

    if (result->is_cut_off) {
        (void)err_set(&l->a->error, -ETIMEDOUT, "cannot test the SSH login: %s", result->cause);
        l->state = LOCKOUT_OVER;
        return CMD_SAID_NO;
    }
    if (result->kind == ROUTE_NONE) {
        const char *when = l->host == NULL ? "already before the change" : "at its first login";

        note_why_not(l, xasprintf("ssh %s fails %s (%s)", ssh_host, when, result->cause));
        return try_next_host(l);
    }
    if (host == NULL || !takes_login_files(l->a, host)) {
        return try_next_host(l);
    }
    l->state = LOCKOUT_AWAITS_HOST;
    l->ssh_host = ssh_host;
    l->host = text_keep(&l->a->memory, host);
    l->baseline = result->kind;
    note_why_not(l, xasprintf("%s has not passed before the write", host));
    return 0;
}

static int look_at_baseline(struct lockout *l)
{
    _cleanup_(login_result_deinit) struct login_result result = {0};

    return login_probe_look(&l->probe, &result) ? take_baseline(l, &result) : 0;
}

static struct texts list_ssh_hosts(struct arena *memory)
{
    _cleanup_free_ char *list = login_probe_hosts();
    _cleanup_str_list_ struct str_list words = str_list_split(list);
    struct texts all = {0};

    for (size_t i = 0; i < words.n; i++) {
        texts_add(memory, &all, text_keep(memory, words.items[i]));
    }
    return all;
}

int lockout_begin(struct lockout *l)
{
    int r;

    if (!l->a->policy.tests_login || !changes_login_files(l->a)) {
        return 0;
    }
    l->ssh_hosts = list_ssh_hosts(&l->a->memory);
    l->why_not = "no SSH host of this command tests the change. Name one with --ssh HOST; "
                 "or add --bake 2m, and log in to the canary meanwhile";
    r = try_next_host(l);
    while (r == 0 && l->state == LOCKOUT_BASELINE) {
        r = rpc_idle(l->a->cli->rpc, LOOK_MS);
        if (r != 0) {
            break;
        }
        r = look_at_baseline(l);
    }
    if (r != 0) {
        lockout_end(l);
    } else if (l->host == NULL) {
        lockout_give_up(l);
    }
    return r;
}

/* ---- the test ---- */

static void judge(struct lockout *l, const struct login_result *result)
{
    struct apply *a = l->a;

    if (result->kind >= l->baseline) {
        apply_say(a, "login    ssh %s still works\n", l->ssh_host);
        l->state = LOCKOUT_OVER;
    } else if (result->rejects_host_key) {
        _cleanup_free_ char *why =
            xasprintf("the host key has changed. Remove the old key as this command says: ssh %s",
                l->ssh_host);

        say_untested(l, why);
        l->state = LOCKOUT_OVER;
    } else if (l->state == LOCKOUT_FIRST_TRY && !result->is_cut_off) {
        apply_say(a, "login    ssh %s fails (%s); trying again in %d s, in case of a rate limit\n",
            l->ssh_host, result->cause, PAUSE_S);
        l->retry_ms = clock_boot_ms() + (uint64_t)PAUSE_S * 1000;
        l->state = LOCKOUT_PAUSES;
    } else {
        apply_say(a, "login    ssh %s fails (%s)\n", l->ssh_host, result->cause);
        coordinator_login_failed(&a->turns);
        l->state = LOCKOUT_OVER;
    }
}

static void look_at_login(struct lockout *l)
{
    _cleanup_(login_result_deinit) struct login_result result = {0};

    if (login_probe_look(&l->probe, &result)) {
        judge(l, &result);
    }
}

static int look_at_host(struct lockout *l)
{
    switch (apply_host_named(l->a, l->host)->turn.state) {
    case TURN_HOLDING:
        return begin_login(l, l->ssh_host, LOCKOUT_FIRST_TRY);
    case TURN_SKIPPED:
        return try_next_host(l);
    default:
        return 0;
    }
}

int lockout_step(struct lockout *l)
{
    if (l->a->turns.stop != APPLY_GOES_ON) {
        lockout_end(l);
    }
    switch (l->state) {
    case LOCKOUT_AWAITS_HOST:
        return look_at_host(l);
    case LOCKOUT_BASELINE:
        return look_at_baseline(l);
    case LOCKOUT_PAUSES:
        return clock_boot_ms() >= l->retry_ms ? begin_login(l, l->ssh_host, LOCKOUT_LAST_TRY) : 0;
    case LOCKOUT_FIRST_TRY:
    case LOCKOUT_LAST_TRY:
        look_at_login(l);
        return 0;
    default:
        return 0;
    }
}

bool lockout_is_testing(const struct lockout *l)
{
    return l->state >= LOCKOUT_BASELINE;
}

void lockout_give_up(struct lockout *l)
{
    if (l->state == LOCKOUT_AWAITS_HOST) {
        say_untested(l, l->why_not);
        l->state = LOCKOUT_OVER;
    }
}

void lockout_end(struct lockout *l)
{
    login_probe_end(&l->probe);
    l->state = LOCKOUT_OVER;
}
