/* Creates and frees the state of an apply, and has small helpers for several steps. */
#include "apply_state.h"

#include "clock.h"
#include "release.h"
#include "snapshot_fetch.h"
#include "user_name.h"

/* Returns the message, escaped and in the arena. A long message is cut, but never within a UTF-8
 * character. */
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

static enum lock_manner manner_of(const struct apply *a)
{
    if (a->options.is_dry_run) {
        return LOCK_WAITS_BRIEFLY;
    }
    return a->policy.overtakes ? LOCK_OVERTAKES : LOCK_QUEUES;
}

void apply_init(struct apply *a, struct cli *cli, const struct apply_options *options)
{
    _cleanup_free_ char *author = cmd_author();

    *a = (struct apply){.cli = cli,
        .options = *options,
        .policy = policy_of(options),
        .result = apply_result_make(cli->format == OUTPUT_JSON),
        .record = {.time_ms = (int64_t)clock_wall_ms(), .release = release_version},
        .plan = {.rpc = cli->rpc, .progress = &a->progress},
        .uploaded = json_object(),
        .roll.turns = &a->turns,
        .setups = json_object()};
    snapshot_init(&a->store);
    a->plan.queue.manner = manner_of(a);
    a->record.author = text_keep(&a->memory, author);
    a->record.message = keep_message(a, options->message);
}

/* A second apply of the live commit does not get its subject, since this apply does something else,
 * such as a repair. */
void apply_take_subject(struct apply *a)
{
    const struct checkout own = a->record.checkout;

    if (own.subject != NULL && strcmp(own.commit, a->store.head->checkout.commit) != 0) {
        a->record.message = keep_message(a, own.subject);
    }
}

void apply_deinit(struct apply *a)
{
    rpc_drop_ahead(a->cli->rpc);
    rpc_request_free(a->publisher.request);
    cluster_troubles_deinit(&a->troubles);
    open_plan_end(&a->plan);
    plan_queue_leave(&a->plan.queue);
    (void)plan_lease_revoke(a->signature.changing);
    coordinator_deinit(&a->turns);
    host_roll_deinit(&a->roll);
    json_decref(a->uploaded);
    json_decref(a->setups);
    strbuf_deinit(&a->commit.replaced);
    tree_deinit(&a->proposal.bundles);
    tree_deinit(&a->proposal.values);
    role_edits_deinit(&a->grants.edits);
    plan_answers_deinit(&a->answers);
    apply_result_deinit(&a->result);
    err_clear(&a->error);
    err_clear(&a->lock_error);
    changeset_deinit(&a->change);
    snapshot_deinit(&a->store);
    first_round_deinit(&a->first_round);
    arena_deinit(&a->memory);
}

struct site_sources apply_sources(const struct apply *a, const struct site *site)
{
    const bool knows_marks = a->first_round.is_done && a->first_round.denial.code == 0;
    const struct bytes all = BYTES_LITERAL("/");

    return (struct site_sources){site, a->policy.reads_directory ? a->options.directory : NULL,
        knows_marks ? a->store.marks : all};
}

void apply_warn_of(struct apply *a, const struct diagnostic *warning)
{
    const struct site_sources from = apply_sources(a, &a->change.site);

    apply_result_tell(&a->result, &from, SITE_WARNING, warning);
}

void apply_warn_of_all(struct apply *a, const struct diagnostics *warnings)
{
    for (size_t i = 0; i < warnings->n; i++) {
        apply_warn_of(a, &warnings->all[i]);
    }
}

void apply_warn(struct apply *a, const char *format, ...)
{
    va_list ap;

    va_start(ap, format);
    _cleanup_diagnostic_ struct diagnostic warning = diagnostic_vmake(NOWHERE, format, ap);
    va_end(ap);
    apply_warn_of(a, &warning);
}

int apply_fetch(struct apply *a, struct needs *needs)
{
    const struct fetcher fetcher = {.rpc = a->cli->rpc,
        .to = &a->store,
        .known = a->policy.reads_directory ? &a->change.site : &a->store.last,
        .directory = a->options.directory,
        .checkout = a->change.record.checkout};

    return snapshot_fetch(&fetcher, needs, &a->error);
}

void apply_find_user(struct apply *a)
{
    if (a->record.user == NULL) {
        _cleanup_free_ char *user = user_name_own(a->cli->rpc);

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

bool apply_asks_person(const struct apply *a)
{
    return apply_can_ask(a) && !a->options.has_consent;
}

bool apply_proposes(const struct apply *a, const struct site_group *g)
{
    if (g == NULL || !snapshot_group(&a->store, g->name)->is_listed) {
        return false;
    }
    return changeset_changes_group(&a->change, g) || changeset_concerns_all(&a->change);
}

uint64_t apply_silence_ms(const struct apply *a)
{
    enum { USUAL_MS = 5 * 60 * 1000, LEAST_MS = 15 * 1000 };

    return a->options.has_timeout ? MAX(a->options.timeout_ms, (uint64_t)LEAST_MS) : USUAL_MS;
}
