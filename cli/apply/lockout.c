/* A valid sshd_config or firewall rule can lock everybody out, while the command's own connection
 * stays open. So an apply that changes such files (login_files.c) logs in to a changed host twice:
 *
 *     baseline -> AWAITS_HOST -> FIRST_TRY -> PAUSES -> LAST_TRY -> the version fails
 *                                    `-> OVER <------------'
 *
 * The second login begins as soon as this host has the version, and no further host is called
 * meanwhile. It must reach as far as the baseline: an account that has lost its shell may still
 * forward. If the connection of the command is cut too, the hosts roll back by its lease. */
#include "lockout.h"

#include "clock.h"
#include "login_files.h"
#include "tunnel.h"

enum {
    PAUSE_S = 31, /* `ufw limit` counts the connections of 30 s, also the rejected connections */
    LOOK_MS = 20,
};

/* ---- hosts ---- */

/* A service with `rollout = all` changes only after the write. */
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

static int start_login(struct lockout *l, const char *ssh_host)
{
    struct apply *a = l->a;

    progress_clear(&a->progress);
    if (login_probe_start(&l->probe, ssh_host, rpc_endpoint(a->cli->rpc), &a->error) < 0) {
        return CMD_SAID_NO;
    }
    return 0;
}

static int log_in(struct lockout *l, const char *ssh_host, struct login_result *ret)
{
    int r = start_login(l, ssh_host);

    while (r == 0 && !login_probe_look(&l->probe, ret)) {
        r = rpc_idle(l->a->cli->rpc, LOOK_MS);
    }
    login_probe_end(&l->probe);
    return r;
}

/* Only the host itself knows its name for sure. But each login may cost a prompt, so the name of an
 * unchanged host is believed. */
static int try_baseline(struct lockout *l, const char *ssh_host, const char **why_not)
{
    struct apply *a = l->a;
    _cleanup_(login_result_deinit) struct login_result result = {0};
    const char *host = find_ssh_host(a, ssh_host), *own_name;
    int r;

    if (host != NULL && !takes_login_files(a, host)) {
        return 0;
    }
    r = log_in(l, ssh_host, &result);
    if (r != 0) {
        return r;
    }
    if (result.kind == ROUTE_NONE) {
        _cleanup_free_ char *text =
            xasprintf("ssh %s fails already before the change (%s)", ssh_host, result.cause);

        *why_not = text_keep(&a->memory, text);
        return 0;
    }
    own_name = find_host(a, result.name);
    host = own_name != NULL ? own_name : host;
    if (host != NULL && takes_login_files(a, host)) {
        l->state = LOCKOUT_AWAITS_HOST;
        l->ssh_host = text_keep(&a->memory, ssh_host);
        l->host = text_keep(&a->memory, host);
        l->baseline = result.kind;
    }
    return 0;
}

int lockout_begin(struct lockout *l)
{
    const char *why_not = "no SSH host of this command tests the change; name one with --ssh HOST";
    _cleanup_str_list_ struct str_list ssh_hosts = {0};
    _cleanup_free_ char *list = NULL;

    if (!l->a->policy.tests_login || !changes_login_files(l->a)) {
        return 0;
    }
    list = tunnel_hosts();
    ssh_hosts = str_list_split(list);
    for (size_t i = 0; i < ssh_hosts.n; i++) {
        const int r = try_baseline(l, ssh_hosts.items[i], &why_not);

        if (r != 0 || l->state == LOCKOUT_AWAITS_HOST) {
            return r;
        }
    }
    say_untested(l, why_not);
    return 0;
}

/* ---- the test ---- */

static void judge(struct lockout *l, const struct login_result *result)
{
    struct apply *a = l->a;

    if (result->kind >= l->baseline) {
        apply_say(a, "login    ssh %s still works\n", l->ssh_host);
        l->state = LOCKOUT_OVER;
    } else if (l->state == LOCKOUT_FIRST_TRY) {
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

static int begin_try(struct lockout *l, enum lockout_state state)
{
    const int r = start_login(l, l->ssh_host);

    l->state = r == 0 ? state : LOCKOUT_OVER;
    return r;
}

int lockout_step(struct lockout *l)
{
    if (l->a->turns.stop != APPLY_GOES_ON) {
        lockout_end(l);
    }
    switch (l->state) {
    case LOCKOUT_AWAITS_HOST:
        if (apply_host_named(l->a, l->host)->turn.state != TURN_HOLDING) {
            return 0;
        }
        return begin_try(l, LOCKOUT_FIRST_TRY);
    case LOCKOUT_PAUSES:
        return clock_boot_ms() >= l->retry_ms ? begin_try(l, LOCKOUT_LAST_TRY) : 0;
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
    return l->state >= LOCKOUT_FIRST_TRY;
}

void lockout_end(struct lockout *l)
{
    if (l->state == LOCKOUT_AWAITS_HOST && l->a->result.is_written) {
        _cleanup_free_ char *why = xasprintf("%s has not passed before the write", l->host);

        say_untested(l, why);
    }
    login_probe_end(&l->probe);
    l->state = LOCKOUT_OVER;
}
