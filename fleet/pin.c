/* A host first follows the history of signers, and then judges the newest statement. A written
 * statement that passes moves the pin, so no earlier statement passes again. A plan moves nothing.
 *
 * A host without a pin takes any site, and pins itself at the first signed version. */
#include "pin.h"

#include <inttypes.h>

const char *const pin_result_names[PIN_RESULTS] = {"", "ok", "unsigned", "other-signer", "older",
    "ahead", "other-cluster", "other-host", "unreadable"};

const char *pin_refusal_text(enum pin_result result)
{
    static const char *const texts[PIN_RESULTS] = {
        [PIN_UNSIGNED] =
            "this host is pinned, and no signature covers the offered site. Let a signer "
            "apply the site with its file signers. "
            "If signing is off, run on the host: decree pin",
        [PIN_OTHER_SIGNER] =
            "the offered site comes from a key that is not a signer on this host. Let "
            "a known signer apply the site; if all keys are lost, run on the host: decree pin",
        [PIN_OLDER] =
            "the offered site was signed before the site on this host, as after a restore, "
            "or with a slow clock. Let a signer apply the site again",
        [PIN_AHEAD] =
            "the signer's clock is over an hour ahead of this host's clock; set the wrong clock",
        [PIN_OTHER_CLUSTER] =
            "the offered site is signed for another cluster. Let a signer apply the "
            "site; if the cluster has a new name, then run on the host: decree pin",
        [PIN_OTHER_HOST] = "the groups or the name of this host differ from its pin. If that is "
                           "meant, run on the host: decree pin",
        [PIN_UNREADABLE] =
            "the file pin in the agent's state directory is corrupt, or cannot be written. "
            "Check the disk, and run on the host: decree pin"};

    decree_assert(pin_refuses(result));
    return texts[result];
}

/* ---- the text ---- */

void pin_format(const struct pin *p, struct strbuf *out)
{
    if (p->state != PIN_SET) {
        return;
    }
    strbuf_printf(out, "decree-pin 1\ncluster %s\n", p->cluster);
    lines_append(out, "host", p->host);
    lines_append_all(out, "group", p->groups);
    lines_append_pairs(out, "signer", p->signers);
    if (p->token_serial != 0) {
        strbuf_printf(out, "token %" PRId64 "\n", p->token_serial);
    }
    lines_append(out, "statement", p->statement);
    /* This line comes last, so that a truncated file is invalid. */
    strbuf_printf(out, "serial %" PRId64 "\n", p->serial);
}

struct pin pin_parse(struct arena *a, struct bytes text)
{
    _cleanup_strbuf_ struct strbuf again = {0};
    struct pin p = {.state = PIN_SET};
    struct bytes rest = text;

    (void)lines_take(a, &rest, "decree-pin");
    p.cluster = lines_take(a, &rest, "cluster");
    p.host = lines_take(a, &rest, "host");
    p.groups = lines_take_all(a, &rest, "group");
    p.signers = lines_take_pairs(a, &rest, "signer");
    p.token_serial = lines_take_serial(a, &rest, "token");
    p.statement = lines_take(a, &rest, "statement");
    p.serial = lines_take_serial(a, &rest, "serial");
    pin_format(&p, &again);
    if (!bytes_eq(strbuf_bytes(&again), text) || p.signers.keys.n == 0) {
        return (struct pin){.state = PIN_CORRUPT};
    }
    return p;
}

/* ---- the history ---- */

static bool sets_signers(const struct statement *s)
{
    return s->purpose == STATEMENT_FOR_APPLY && s->signers.keys.n > 0;
}

static struct pin advance(struct pin p, const struct statement *s)
{
    decree_assert(s->purpose == STATEMENT_FOR_APPLY && s->serial >= p.serial);
    p.serial = s->serial;
    p.statement = s->digest;
    if (sets_signers(s) && s->serial > p.token_serial) {
        p.signers = s->signers;
    }
    return p;
}

struct pin pin_of_statement(const struct statement *s)
{
    if (!sets_signers(s)) {
        return (struct pin){0};
    }
    return advance((struct pin){.state = PIN_SET, .cluster = s->cluster, .host = ""}, s);
}

static bool is_next(const struct pin *p, const struct statement *entry)
{
    return entry->serial > p->serial && strcmp(entry->cluster, p->cluster) == 0 &&
        statement_is_by(entry, p->signers);
}

struct pin pin_follow(struct pin p, const struct statements *history)
{
    for (size_t i = 0; i < history->n && p.state == PIN_SET; i++) {
        const struct statement *entry = &history->items[i];

        if (!is_next(&p, entry)) {
            continue;
        }
        if (entry->purpose == STATEMENT_FOR_OFF && entry->serial > p.token_serial) {
            return (struct pin){0};
        }
        if (sets_signers(entry)) {
            p = advance(p, entry);
        }
    }
    return p;
}

struct pin pin_offered(const struct statement *s, const struct statements *history)
{
    struct pin p = pin_of_statement(s);

    if (p.state == PIN_SET || s->purpose != STATEMENT_FOR_APPLY) {
        return p;
    }
    for (size_t i = 0; i < history->n && history->items[i].serial < s->serial; i++) {
        const struct pin earlier = pin_of_statement(&history->items[i]);

        if (earlier.state == PIN_SET && is_next(&earlier, s)) {
            p = advance(earlier, s);
        }
    }
    return p;
}

/* ---- the verdict ---- */

/* A host reads the history of signers through its groups. So a host that is pinned to no group must
 * not ignore new groups, or it would never read this history. */
bool pin_lacks_groups(struct texts pinned, struct texts stored)
{
    size_t n_found = 0;

    for (size_t i = 0; i < stored.n && n_found < pinned.n; i++) {
        n_found += strcmp(stored.items[i], pinned.items[n_found]) == 0;
    }
    return pinned.n > 0 && n_found == pinned.n && stored.n > pinned.n;
}

/* Returns whether the offer is for the pinned name and groups, in the same order. These select
 * services and values, and the order decides between values, so the store must not change them. */
static bool is_pinned_host(const struct pin *p, const struct pin_offer *offer)
{
    const struct texts groups = offer->bundles.keys;

    if (strcmp(p->host, offer->host) != 0 || p->groups.n != groups.n) {
        return false;
    }
    for (size_t i = 0; i < groups.n; i++) {
        if (strcmp(p->groups.items[i], groups.items[i]) != 0) {
            return false;
        }
    }
    return true;
}

static bool covers_offer(const struct statement *s, const struct pin_offer *offer)
{
    const bool is_plan = offer->plan_time_ms != 0;

    for (size_t i = 0; i < offer->bundles.keys.n; i++) {
        const char *stated = pairs_get(s->bundles, offer->bundles.keys.items[i]);

        if (strcmp(stated != NULL ? stated : "", offer->bundles.values.items[i]) != 0) {
            return false;
        }
    }
    return s->purpose == STATEMENT_FOR_APPLY || (s->purpose == STATEMENT_FOR_PLAN && is_plan);
}

static enum pin_result judge(
    const struct pin *p, const struct statement *s, const struct pin_offer *offer)
{
    if (p->state != PIN_SET) {
        return p->state == PIN_NONE ? PIN_UNPINNED : PIN_UNREADABLE;
    }
    if (!is_pinned_host(p, offer)) {
        return PIN_OTHER_HOST;
    }
    if (s->serial == 0) { /* without groups, a host has nothing to take */
        return p->groups.n == 0 ? PIN_PASSED : PIN_UNSIGNED;
    }
    if (!statement_is_by(s, p->signers)) {
        return PIN_OTHER_SIGNER;
    }
    if (strcmp(s->cluster, p->cluster) != 0) {
        return PIN_OTHER_CLUSTER;
    }
    if (s->serial < p->serial || (s->serial == p->serial && strcmp(s->digest, p->statement) != 0)) {
        return PIN_OLDER;
    }
    return covers_offer(s, offer) ? PIN_PASSED : PIN_UNSIGNED;
}

/* Only plans look at the clock, so a wrong clock cannot freeze a host. */
static struct pin_verdict judge_plan(struct pin p, const struct pin_offer *offer)
{
    const struct statement *proposed = statements_newest(&offer->proposed);
    const struct statement *s =
        proposed->serial != 0 ? proposed : statements_newest(&offer->written);
    const struct pin followed = pin_follow(p, &offer->history);
    const int64_t latest = offer->plan_time_ms + SERIAL_AHEAD_MS_MAX;
    struct pin_verdict v = {.result = judge(&followed, s, offer), .serial = s->serial, .pin = p};

    v.is_for_plan = s->serial != 0 && s->purpose == STATEMENT_FOR_PLAN;
    if (!pin_refuses(v.result) && proposed->serial > latest && followed.serial <= latest) {
        v.result = PIN_AHEAD;
    }
    return v;
}

static struct pin first_pin(const struct statement *s, const struct pin_offer *offer)
{
    struct pin p = pin_follow(pin_offered(s, &offer->history), &offer->history);

    p.host = offer->host;
    p.groups = offer->bundles.keys;
    return judge(&p, s, offer) == PIN_PASSED ? p : (struct pin){0};
}

struct pin_verdict pin_judge(struct pin p, const struct pin_offer *offer)
{
    const struct statement *s = statements_newest(&offer->written);
    enum pin_result result;

    if (offer->plan_time_ms != 0) {
        return judge_plan(p, offer);
    }
    p = pin_follow(p, &offer->history);
    if (p.state == PIN_NONE) {
        p = first_pin(s, offer);
    }
    result = judge(&p, s, offer);
    if (result == PIN_PASSED && s->serial != 0) {
        p = advance(p, s);
    }
    return (struct pin_verdict){.result = result, .pin = p};
}
