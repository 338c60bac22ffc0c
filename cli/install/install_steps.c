/* Does the steps of the plan. Installations and joins of agents run side by side; members go in
 * turn. The first failure ends the run. */
#include "escape.h"
#include "install_join.h"
#include "installer.h"
#include "site_keys.h"

#define JOIN_DEED                                                                                  \
    "join the cluster; it must reach port 2379 of the members, and members need 2380 between them"

/* Neighbouring steps with the same action on several hosts. */
struct batch {
    const struct install_step *steps;
    size_t n;
};

static bool call_each(
    struct installer *x, struct batch b, const char *deed, struct install_call call)
{
    struct install_call *calls = arena_calloc(&x->memory, b.n, sizeof(*calls));

    for (size_t i = 0; i < b.n; i++) {
        calls[i] = call;
        calls[i].host = b.steps[i].host->host;
    }
    return install_call_all(x, calls, b.n, deed);
}

static bool report(struct batch b, const char *news)
{
    for (size_t i = 0; i < b.n; i++) {
        text_printf(stdout, "%s: %s\n", b.steps[i].host->host->target, news);
    }
    return true;
}

/* ---- programs ---- */

static bool install(struct installer *x, struct batch b)
{
    _cleanup_strbuf_ struct strbuf archive = {0};

    if (!install_pack(b.steps->host->build, &archive) ||
        !call_each(
            x, b, "write to /usr/local", (struct install_call){.words = WORDS(x, "make_room")})) {
        return false;
    }
    return call_each(x, b, "copy the programs",
               (struct install_call){.archive = strbuf_bytes(&archive)}) &&
        call_each(
            x, b, "install Decree", (struct install_call){.words = WORDS(x, "install_files")}) &&
        report(b, "installed");
}

static bool await_health(struct installer *x, const char *seconds)
{
    return install_call(x, x->seed, "go on, since the cluster is not healthy",
        WORDS(x, "retry", seconds, "decree", "status"));
}

static bool upgrade_member(struct installer *x, struct batch b)
{
    const bool is_left_down = b.steps->host->host->cluster_id[0] == '\0'; /* by its own upgrade */

    if (!is_left_down && !await_health(x, "10")) {
        return false;
    }
    return install(x, b) && await_health(x, "120");
}

/* ---- joining ---- */

/* The caller's. */
static char *in_url(const char *address)
{
    return strchr(address, ':') != NULL ? xasprintf("[%s]", address) : xstrdup(address);
}

static bool set_address(struct installer *x, const struct host_plan *h)
{
    const char *listened = install_listen_address(&x->plan, h);
    _cleanup_free_ char *outer = NULL, *inner = NULL;

    if (listened == NULL) {
        return true;
    }
    outer = in_url(h->address);
    inner = in_url(listened);
    return install_call(x, h->host, "set its address", WORDS(x, "set_address", outer, inner));
}

static bool found(struct installer *x, struct batch b)
{
    const struct host_plan *h = b.steps->host;

    x->seed = h->host;
    return set_address(x, h) &&
        install_call(x, h->host, "found the cluster",
            WORDS(x, "found", h->host->name, h->groups.items[0])) &&
        report(b, "has created the cluster");
}

/* The caller's. */
static char *values_of(const struct host_plan *h)
{
    return xasprintf(SITE_HOST_VALUES "%s/", h->host->name);
}

/* Only a token for the host's own values can then take the name (site_keys.h). */
static bool free_name(struct installer *x, const struct host_plan *h)
{
    _cleanup_free_ char *values = values_of(h);
    _cleanup_free_ char *entry =
        json_take_text(json_pack("{s:o, s:s}", "groups", texts_json(h->groups), "vacant", values));

    return install_call(x, x->seed, "free the name of a rebuilt host",
        WORDS(x, "vacate_name", h->host->name, entry));
}

static void add_flag(struct installer *x, struct texts *flags, const char *name, const char *value)
{
    texts_add(&x->memory, flags, name);
    texts_add(&x->memory, flags, value);
}

/* With --site, the workstation makes each token: a hostile member would pin hosts to its own key.
 */
static bool make_token(struct installer *x, const struct host_plan *h, struct install_token *ret)
{
    const struct install_wish *w = &x->wish;
    const bool is_agent = h->needs[STEP_JOIN_AGENT];
    const bool has_groups = h->groups.n > 0 && h->host->role != INSTALL_AGENT; /* it keeps them */
    struct texts flags = is_agent ? WORDS(x, "--agent", "--ttl", "30m") : WORDS(x, "--ttl", "5m");
    _cleanup_free_ char *groups = install_join_texts(h->groups), *values = values_of(h);

    if (has_groups) {
        add_flag(x, &flags, "--group", groups);
    }
    if (has_groups && w->site != NULL) {
        add_flag(x, &flags, "--site", w->site);
        add_flag(x, &flags, "--to", w->name != NULL ? w->name : w->cluster.name);
    }
    if (is_agent && h->needs[STEP_FREE_NAME]) {
        add_flag(x, &flags, "--read", values);
    }
    return install_create_token(x, w->site != NULL ? NULL : x->seed, flags, ret);
}

/* The plan could not know the hook of a founder, or of a member before its upgrade. */
static bool confirm_hook(struct installer *x, const char *hook)
{
    _cleanup_free_ char *line = NULL;

    if (hook == NULL || hook[0] == '\0' || texts_have(x->wish.cluster.hooks, hook)) {
        return true;
    }
    line = install_describe_hook(hook);
    text_printf(stdout, "The new members will also:\n  %s\n", line);
    texts_add(&x->memory, &x->wish.cluster.hooks, hook);
    return install_ask(x) || install_fail("No further member joins.");
}

static bool join(struct installer *x, struct batch b)
{
    struct install_token token;
    struct join_flags flags;
    struct texts words;

    if (!make_token(x, b.steps->host, &token)) {
        return false;
    }
    if (!join_flags_parse(&x->memory, token.command, &flags) ||
        (flags.hook != NULL && b.steps->action != STEP_JOIN_MEMBER)) {
        return install_fail("decree token create has printed an unknown command for joining, so no "
                            "host runs it. Check that member");
    }
    if (!confirm_hook(x, flags.hook) || !set_address(x, b.steps->host)) {
        return false;
    }
    words = WORDS(x, "join", token.text);
    for (size_t i = 0; i < flags.words.n; i++) {
        texts_add(&x->memory, &words, flags.words.items[i]);
    }
    return call_each(x, b, JOIN_DEED, (struct install_call){.words = words}) &&
        report(b, "has joined");
}

static bool add_to_group(struct installer *x, const struct host_plan *h)
{
    return install_call(x, h->host, "let it take services", WORDS(x, "take_services")) &&
        install_call(x, x->seed, "add a host to the group",
            WORDS(x, "retry", "10", "decree", "group", "add", h->groups.items[0], h->host->name));
}

static bool await_report(struct installer *x, const struct host_plan *h)
{
    _cleanup_free_ char *deed = xasprintf("hear from %s", h->host->target);

    return install_call(
        x, x->seed, deed, WORDS(x, "retry", "90", "reports", h->host->name, h->groups.items[0]));
}

/* ---- all steps ---- */

static bool run_batch(struct installer *x, struct batch b)
{
    const struct host_plan *h = b.steps->host;

    switch (b.steps->action) {
    case STEP_UPGRADE_MEMBER:
        return upgrade_member(x, b);
    case STEP_UPGRADE_AGENT:
    case STEP_INSTALL:
        return install(x, b);
    case STEP_SET_ASIDE:
        return install_call(x, h->host, "set its old data aside", WORDS(x, "set_aside"));
    case STEP_AWAIT_STORE:
        return install_call(x, h->host, "reach its cluster; list all members of that cluster",
            WORDS(x, "retry", "60", "decree", "member", "list"));
    case STEP_FOUND:
        return found(x, b);
    case STEP_NAME:
        return install_call(
            x, x->seed, "name the cluster", WORDS(x, "decree", "site", "cluster", x->wish.name));
    case STEP_REMOVE_MEMBER:
        return install_call(x, x->seed, "remove the member that is replaced",
            WORDS(x, "remove_member", h->host->name));
    case STEP_FREE_NAME:
        return free_name(x, h);
    case STEP_JOIN_MEMBER:
    case STEP_JOIN_AGENT:
        return join(x, b);
    case STEP_ADD_TO_GROUP:
        return add_to_group(x, h);
    case STEP_AWAIT_REPORT:
        return await_report(x, h);
    case STEP_LOG_IN:
        return install_log_in(x);
    case STEP_LINK:
        return install_link(x);
    default:
        decree_assert(b.steps->action == STEP_REVOKE_TOKENS);
        return install_revoke_tokens(x);
    }
}

static bool go_together(const struct install_step *a, const struct install_step *b)
{
    if (a->action != b->action) {
        return false;
    }
    if (a->action == STEP_JOIN_AGENT) { /* a rebuilt host has a token of its own */
        return !a->host->needs[STEP_FREE_NAME] && !b->host->needs[STEP_FREE_NAME];
    }
    return (a->action == STEP_INSTALL || a->action == STEP_UPGRADE_AGENT) &&
        a->host->build == b->host->build;
}

bool install_run_steps(struct installer *x)
{
    const struct install_step *end = x->plan.steps + x->plan.n_steps;
    bool ok = true;

    for (struct batch b = {.steps = x->plan.steps}; ok && b.steps < end; b.steps += b.n) {
        for (b.n = 1; b.steps + b.n < end && go_together(b.steps, b.steps + b.n); b.n++) {}
        ok = run_batch(x, b);
    }
    install_forget_interrupt();
    return (!x->has_tokens || install_revoke_tokens(x)) && ok;
}
