/* The life of the state, and questions to the user. */
#include "apply.h"

#include <errno.h>
#include <poll.h>

#include "clock.h"
#include "outcomes.h"
#include "release.h"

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
        .plan = {.rpc = cli->rpc, .queue.manner = manner_of(options), .progress = &a->progress},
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
        a->rights.roles, a->signing.stored_hosts};
    struct tree *trees[] = {&a->derived, &a->revert.unwanted_secrets, &a->revert.lost_secrets,
        &a->now, &a->writes, &a->bundles};

    for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
        json_decref(all[i]);
    }
    for (size_t i = 0; i < ARRAY_SIZE(trees); i++) {
        tree_deinit(trees[i]);
    }
    rpc_drop_ahead(a->cli->rpc);
    rpc_request_free(a->publisher.request);
    open_plan_end(&a->plan);
    plan_queue_leave(&a->plan.queue);
    (void)plan_lease_revoke(a->signing.changing);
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

void apply_find_user(struct apply *a)
{
    if (a->record.user == NULL) {
        _cleanup_free_ char *user = report_find_own_user(a->cli->rpc, a->record.time_ms);

        a->record.user = text_keep(&a->memory, user);
    }
}

void apply_say_lost(struct apply *a, char *fate_consume)
{
    free(a->cli->last_line);
    a->cli->last_line = xasprintf("This command cannot reach the store. %s.", fate_consume);
    free(fate_consume);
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
    rpc_drop_ahead(a->cli->rpc);
    (void)fprintf(stderr, "%s%s%s? [y/N] ", question, a->cluster.text[0] != '\0' ? " in " : "",
        a->cluster.text);
    while (poll(&input, 1, PROMPT_LOOK_MS) == 0 && rpc_pause(a->cli->rpc, 0) == 0) {}
    if (input.revents != 0 && cmd_read_yes()) {
        return 0;
    }
    return err_set(&a->error, CMD_SAID_NO, "nothing is written");
}
