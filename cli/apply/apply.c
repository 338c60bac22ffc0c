/* The life of the state, and the reads before the comparison. */
#include "apply.h"

#include <errno.h>
#include <poll.h>

#include "arrival.h"
#include "clock.h"
#include "cluster_keys.h"
#include "fleet_keys.h"
#include "fleet_pages.h"
#include "groups.h"
#include "outcomes.h"
#include "plan_keys.h"
#include "release.h"
#include "secret_keys.h"
#include "secret_marks.h"
#include "site_freeze.h"

static const struct version_record no_version = {
    .digest = "", .statement = "", .author = "", .checkout = {"", "", false}};

/* Cuts a long message between two characters. */
static const char *keep_message(struct apply *a, const char *text)
{
    enum { MESSAGE_BYTES_MAX = 200 };
    const struct bytes whole = bytes_str(text != NULL ? text : "");
    _cleanup_strbuf_ struct strbuf kept = {0};
    size_t len = MIN(whole.len, (size_t)MESSAGE_BYTES_MAX);

    while (len > 0 && (whole.data[len] & 0xc0) == 0x80) {
        len--;
    }
    text_escape(&kept, bytes_make(whole.data, len));
    strbuf_append_str(&kept, len < whole.len ? "…" : "");
    return text_keep(&a->memory, strbuf_cstr(&kept));
}

static enum plan_manner manner_of(const struct apply_options *o)
{
    if (o->is_dry_run) {
        return PLAN_WAITS_BRIEFLY;
    }
    if (o->accepts_store) {
        return PLAN_WAITS_FOR_APPLY;
    }
    return o->is_revert && o->own_version == 0 ? PLAN_ENDS_APPLY : PLAN_WAITS_FOR_APPLY;
}

void apply_init(struct apply *a, struct cli *cli, const struct apply_options *options)
{
    _cleanup_free_ char *author = cmd_author();

    *a = (struct apply){.cli = cli,
        .options = *options,
        .result = apply_result_make(cli->format == OUTPUT_JSON),
        .head = &no_version,
        .used_groups = json_object(),
        .reach = {.changed_at = json_object(),
            .touched = json_object(),
            .outdated = json_object(),
            .marked = json_object()},
        .record = {.time_ms = (int64_t)clock_wall_ms(), .release = release_version},
        .new_marks = json_array(),
        .rights = {.grants = json_object(),
            .revocations = json_object(),
            .leaks = json_object(),
            .granted = json_object(),
            .revoked = json_object(),
            .foreign = json_object()},
        .plan = {.rpc = cli->rpc, .queue.manner = manner_of(options)},
        .positions = json_object(),
        .unproven = json_object()};
    a->record.author = text_keep(&a->memory, author);
    a->record.message = keep_message(a, options->message);
}

void apply_deinit(struct apply *a)
{
    json_t *all[] = {a->groups, a->hosts, a->current, a->used_groups, a->reach.changed_at,
        a->reach.touched, a->reach.outdated, a->reach.marked, a->rights.grants,
        a->rights.revocations, a->rights.leaks, a->rights.granted, a->rights.revoked,
        a->rights.foreign, a->new_marks, a->positions, a->unproven, a->stored_parts,
        a->rights.roles};
    struct tree *trees[] = {&a->derived, &a->revert.unwanted_secrets, &a->revert.lost_secrets,
        &a->now, &a->writes, &a->bundles};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        json_decref(all[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(trees); i++) {
        tree_deinit(trees[i]);
    }
    open_plan_end(&a->plan);
    plan_queue_leave(&a->plan.queue);
    coordinator_deinit(&a->turns);
    free(a->turns.all.hosts);
    free(a->record.secrets);
    apply_result_deinit(&a->result);
    err_clear(&a->error);
    strbuf_deinit(&a->packed);
    strbuf_deinit(&a->marks);
    shaped_deinit(&a->secrets.supplied);
    tree_deinit(&a->secrets.staying);
    tree_deinit(&a->secrets.skipped);
    site_deinit(&a->site);
    site_deinit(&a->last);
    site_deinit(&a->signing.older);
    sealed_deinit(&a->signing.sealed);
    signed_store_deinit(&a->signing.store);
    versions_deinit(&a->versions);
    fleet_deinit(&a->fleet);
    plan_answers_deinit(&a->answers);
    arena_deinit(&a->memory);
}

bool apply_group_has_hosts(const struct apply *a, const char *group)
{
    return json_object_get(a->used_groups, group) != NULL;
}

static void find_used_groups(struct apply *a)
{
    const json_t *groups;
    const char *host;

    json_object_foreach(a->hosts, host, groups)
    {
        v3_for_each (group, groups) {
            (void)json_object_set_new(a->used_groups, json_string_value(group), json_true());
        }
    }
}

json_t *apply_redefined(const struct apply *a, const struct site_group *g)
{
    const struct site_group *last = site_find_group(&a->last, g->name);
    json_t *ret = json_array(), *before = last != NULL ? last->digests : NULL, *digest;
    const char *service;

    json_object_foreach(g->digests, service, digest)
    {
        if (!json_equal(json_object_get(before, service), digest)) {
            json_array_append_new(ret, json_string(service));
        }
    }
    json_object_foreach(before, service, digest)
    {
        if (json_object_get(g->digests, service) == NULL) {
            json_array_append_new(ret, json_string(service));
        }
    }
    return ret;
}

static int check_authentication(struct apply *a)
{
    json_auto_t *auth = NULL;
    int r = rpc_call(a->cli->rpc, V3_READ, "/auth/status", json_object(), &auth, &a->error);

    if (r == 0 && !v3_bool(auth, "enabled")) {
        return err_set(&a->error, V3_REFUSED,
            "services run commands as root, so a site needs a store with authentication: start it "
            "with --secure, or see decree auth enable");
    }
    return r;
}

/* A revert or a restart brings no new site, so it goes to any cluster. */
static int check_cluster(struct apply *a)
{
    int r = cluster_name_read(a->cli->rpc, &a->cluster, &a->error);

    if (r == 0 && a->options.directory != NULL) {
        r = site_check_cluster(&a->site, a->cluster.text, &a->error);
    }
    if (r == 0 && a->cluster.text[0] != '\0') {
        apply_say(a, "Cluster: %s\n\n", a->cluster.text);
    }
    return r;
}

int apply_check_freeze(struct apply *a)
{
    const struct apply_options *o = &a->options;

    if (o->is_revert || o->restarted != NULL || o->ignores_freeze) {
        return 0;
    }
    return site_freeze_check(a->cli->rpc, &a->error);
}

/* For apply_read_store, and for the steps up to the comparison. */
static int read_ahead(struct apply *a)
{
    static const struct range_ahead ranges[] = {{.key = CLUSTER_NAME_KEY}, {.key = PLAN_OPEN},
        {.key = PLAN_TICKETS}, {.key = VERSIONS_LOG}, {.key = VERSIONS_OUTCOMES},
        {.key = SITE_HOSTS}, {SITE_GROUPS, .keys_only = true}, {.key = SECRET_MARKS},
        {FLEET_HOSTS, .keys_only = true}, {.key = FLEET_ALIVE}, {.key = SITE_FREEZE},
        {SITE_GROUPS, .keys_only = true}, {VERSIONS_PARTS, .keys_only = true},
        {SITE_VERSIONS_PIECES, .keys_only = true}};

    return rpc_read_ahead(a->cli->rpc, ranges, ARRAY_SIZE(ranges), &a->error);
}

static int make_way(struct apply *a)
{
    const int r = open_plan_make_way(&a->plan, &a->error);
    const bool has_waited = a->plan.queue.arrived_at != 0;

    return r == 0 && has_waited ? read_ahead(a) : r;
}

static int read_fleet(struct apply *a)
{
    const int r = fleet_read_brief(a->cli->rpc, &a->fleet, &a->error);

    if (r == V3_REFUSED) {
        (void)arrival_try(a->cli, &a->error); /* names the missing permission */
    }
    return r;
}

/* The head comes first: its guard then covers all later reads. */
int apply_read_store(struct apply *a)
{
    struct rpc *rpc = a->cli->rpc;
    const struct version_record *head;
    int r = check_authentication(a);

    r = r != 0 ? r : read_ahead(a);
    r = r != 0 ? r : check_cluster(a);
    r = r != 0 ? r : make_way(a);
    r = r != 0 ? r : versions_read(rpc, &a->versions, &a->error);
    head = a->versions.n > 0 ? &a->versions.all[0] : NULL;
    a->head = head != NULL ? head : &no_version;
    a->progress = progress_of(a->cli, apply_number(a));
    r = r != 0 ? r : outcomes_read(rpc, &a->versions, &a->error);
    r = r != 0 ? r : versions_load(rpc, head, &a->site, &a->last, &a->error);
    r = r != 0 ? r : groups_read_names(rpc, &a->groups, &a->error);
    r = r != 0 ? r : groups_read_hosts(rpc, &a->hosts, &a->error);
    find_used_groups(a);
    r = r != 0 ? r : groups_read_current(rpc, &a->current, &a->error);
    r = r != 0 ? r : secret_marks_read(rpc, &a->marks, &a->error);
    return r != 0 ? r : read_fleet(a);
}

bool apply_can_ask(const struct apply *a)
{
    return isatty(STDIN_FILENO) == 1 && !a->result.is_json;
}

int apply_confirm(struct apply *a, const char *question)
{
    enum { PROMPT_LOOK_MS = 100 };
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    if (!apply_can_ask(a)) {
        return err_set(&a->error, -EINVAL,
            "nobody can be asked, so nothing is written: add --yes or --dry-run");
    }
    plan_queue_leave(&a->plan.queue);
    (void)fprintf(stderr, "%s%s%s? [y/N] ", question, a->cluster.text[0] != '\0' ? " in " : "",
        a->cluster.text);
    while (poll(&input, 1, PROMPT_LOOK_MS) == 0 && rpc_pause(a->cli->rpc, 0) == 0) {}
    if (input.revents != 0 && cmd_read_yes()) {
        return 0;
    }
    return err_set(&a->error, CMD_SAID_NO, "nothing is written");
}
