/* The plan as a person reads it before the question. */
#include "alloc.h"
#include "escape.h"
#include "install_join.h"
#include "install_plan.h"

char *install_join_texts(struct texts all)
{
    struct strbuf text = {0};

    for (size_t i = 0; i < all.n; i++) {
        strbuf_printf(&text, "%s%s", i > 0 ? "," : "", all.items[i]);
    }
    return strbuf_take_cstr(&text);
}

/* lines: {what happens: [HOST]}, in the order of their first host. */
static void add_host(json_t *lines, const struct host_plan *h, char *line_consume)
{
    _cleanup_free_ char *line = line_consume;

    if (json_object_get(lines, line) == NULL) {
        json_object_set_new_nocheck(lines, line, json_array());
    }
    if (h != NULL) {
        json_array_append_new(json_object_get(lines, line), text_json(h->host->target));
    }
}

static char *describe_upgrade(const struct install_wish *w, const struct install_step *s)
{
    const char *build = strcmp(s->host->host->release, w->release) == 0 ? "this build of " : "";

    if (s->action == STEP_UPGRADE_AGENT) {
        return xstrdup("upgrade these agents");
    }
    return xasprintf("upgrade these members to %sdecree %s, one at a time", build, w->release);
}

static char *describe_groups(const struct host_plan *h)
{
    _cleanup_free_ char *groups = install_join_texts(h->groups);

    return xasprintf("%s the group %s, and let deployments run as root",
        h->keeps_groups ? "keep in" : "add to", groups);
}

/* The caller's; NULL if another step says it. */
static char *describe_step(const struct install_wish *w, const struct install_step *s)
{
    switch (s->action) {
    case STEP_UPGRADE_MEMBER:
    case STEP_UPGRADE_AGENT:
        return describe_upgrade(w, s);
    case STEP_SET_ASIDE:
        return xstrdup("set aside the data of a cluster that these hosts have left");
    case STEP_AWAIT_STORE:
        return xstrdup("start these hosts again, with the data that they have kept");
    case STEP_INSTALL:
        return xasprintf("install decree %s", w->release);
    case STEP_NAME:
        return xasprintf("name the cluster %s", w->name);
    case STEP_REMOVE_MEMBER:
        return xstrdup(
            "replace these rebuilt members, which renews the cluster's CA and ends all tokens");
    case STEP_FREE_NAME:
        return xstrdup(
            "replace these rebuilt hosts, and revoke their old certificates and extra permissions");
    case STEP_FOUND:
    case STEP_JOIN_MEMBER:
        return xstrdup("make members, which run the store");
    case STEP_JOIN_AGENT:
        return xstrdup("make agents");
    case STEP_AWAIT_REPORT:
        return describe_groups(s->host);
    case STEP_LOG_IN:
        return xasprintf("log you in to Decree as %s, with all permissions", w->user);
    case STEP_LINK:
        return xstrdup(
            "link the command to ~/.local/bin/decree, with its man pages and completion");
    case STEP_REVOKE_TOKENS:
        return xstrdup("revoke the tokens of an interrupted run");
    default:
        return NULL;
    }
}

static bool gets_token(const struct host_plan *h)
{
    return h->needs[STEP_AWAIT_REPORT] && !h->needs[STEP_FOUND] && !h->needs[STEP_ADD_TO_GROUP];
}

static void add_pins(const struct install_plan *p, json_t *lines)
{
    const struct install_host *seed = install_choose_seed(p->wish);
    const bool is_signed = seed != NULL && seed->is_pinned;
    const char *site = p->wish->site;

    install_for_each (h, p) {
        if (gets_token(h) && site != NULL) {
            add_host(lines, h, xasprintf("pin to the signers of %s", site));
        } else if (gets_token(h) && is_signed) {
            add_host(lines, h, xstrdup("trust the store for the signers, since --site is missing"));
        }
    }
    install_for_each (h, p) {
        if (site != NULL && h->needs[STEP_AWAIT_REPORT] && !gets_token(h)) {
            add_host(
                lines, h, xstrdup("leave unpinned until the store gives them a signed version"));
        }
    }
}

char *install_describe_hook(const char *hook)
{
    struct strbuf line = {0};

    strbuf_append_str(&line, "run the cluster's " INSTALL_HOOK_OPTION " `");
    text_escape(&line, bytes_str(hook));
    strbuf_append_str(&line, "` after each backup");
    return strbuf_take_cstr(&line);
}

static void add_hooks(const struct install_plan *p, json_t *lines)
{
    const struct texts hooks = p->wish->cluster.hooks;

    install_for_each (h, p) {
        for (size_t i = 0; i < hooks.n && h->needs[STEP_JOIN_MEMBER]; i++) {
            add_host(lines, h, install_describe_hook(hooks.items[i]));
        }
    }
}

/* Other commands take only a host's own name, which in a cloud is rarely its name for ssh. */
static void describe_names(const struct install_plan *p, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf all = {0};

    install_for_each (h, p) {
        const char *target = h->host->target, *at = strrchr(target, '@');

        if (!install_has_joined(h->host) &&
            strcmp(at != NULL ? at + 1 : target, h->host->name) != 0) {
            strbuf_printf(&all, " %s (%s)", target, h->host->name);
        }
    }
    if (all.len > 0) {
        strbuf_printf(out, "  call the hosts by their own names, as in decree group add:%s\n",
            strbuf_cstr(&all));
    }
}

/* A colleague's tarball may lack a fix of a bundled library. */
static void warn_of_older_build(const struct install_plan *p, struct strbuf *out)
{
    install_for_each (h, p) {
        if (h->build == NULL || h->build->date[0] == '\0') {
            continue;
        }
        if (strcmp(h->build->date, h->host->date) < 0) {
            strbuf_printf(out, "warning: %s has a build of %s, and this tarball is of %s\n",
                h->host->target, h->host->date, h->build->date);
        }
    }
}

static void describe_addresses(const struct install_plan *p, struct strbuf *out)
{
    _cleanup_strbuf_ struct strbuf all = {0}, public = {0};

    install_for_each (h, p) {
        if (h->address != NULL) {
            strbuf_printf(&all, " %s (%s)", h->host->target, h->address);
        }
        if (install_public_address(p, h) != NULL) {
            strbuf_printf(&public, " %s (%s)", h->host->target, install_public_address(p, h));
        }
    }
    if (all.len > 0) {
        strbuf_printf(out, "  %s:%s\n",
            p->wish->network != NULL ? "let the new members listen only at"
                                     : "use these addresses for the store",
            strbuf_cstr(&all));
    }
    if (public.len > 0) {
        strbuf_printf(out,
            "warning: these members will listen on a public address:%s\n"
            "Close the ports 2379 and 2380 to strangers, or choose a private network with "
            "--network CIDR.\n",
            strbuf_cstr(&public));
    }
    if (public.len > 0 && p->wish->n_hosts == 1 && p->hosts->needs[STEP_FOUND]) {
        strbuf_append_str(out, "A host that stays alone can take --network 127.0.0.0/8.\n");
    }
}

void install_plan_describe(const struct install_plan *p, struct strbuf *out)
{
    json_auto_t *lines = json_object();
    const json_t *hosts;
    const char *text;

    for (const struct install_step *s = p->steps; s < p->steps + p->n_steps; s++) {
        char *line = describe_step(p->wish, s);

        if (s->action == STEP_FOUND) {
            add_host(lines, NULL,
                xstrdup("create a new cluster; to add hosts to an existing one, add --to CLUSTER"));
        }
        if (line != NULL) {
            add_host(lines, s->host, line);
        }
    }
    add_pins(p, lines);
    add_hooks(p, lines);
    json_object_foreach(lines, text, hosts)
    {
        strbuf_printf(out, "  %s", text);
        for (size_t i = 0; i < json_array_size(hosts); i++) {
            strbuf_printf(
                out, "%s %s", i == 0 ? ":" : "", json_string_value(json_array_get(hosts, i)));
        }
        strbuf_append_char(out, '\n');
    }
    describe_names(p, out);
    describe_addresses(p, out);
    warn_of_older_build(p, out);
}

/* Any listed host of the cluster leads the command to the login. */
void install_describe_seats(const struct install_plan *p, struct strbuf *out)
{
    const struct install_offer offer = install_find_offer(p);

    if (offer.n_seats == 0) {
        return;
    }
    strbuf_printf(out,
        "The store has only %s, and stops if %s fails. For three, run this at a terminal%s:\n"
        "  decree install-hosts",
        p->n_members == 1 ? "one member" : "two members", p->n_members == 1 ? "it" : "either",
        offer.targets.n < offer.n_seats ? " when you have more hosts" : "");
    if (p->wish->network != NULL && !install_wants_loopback(p->wish)) {
        strbuf_printf(out, " --network %s", p->wish->network);
    }
    if (!texts_have(offer.targets, p->hosts->host->target)) {
        strbuf_printf(out, " %s", p->hosts->host->target);
    }
    for (size_t i = 0; i < offer.n_seats; i++) {
        strbuf_printf(out, " %s", i < offer.targets.n ? offer.targets.items[i] : "HOST");
    }
    strbuf_append_char(out, '\n');
}
