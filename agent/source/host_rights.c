/* What this host may read. The agent assumes all rights until the store denies a request. A denial
 * names no key, so a survey then asks about each scope, and the mirror is planned again: without
 * the denied services, and with narrow regions where needed. The questions for "/web":
 *
 *     the keys below "/web/"? ──yes──> all of ["/web", "/web0")? ──no──> the key "/web"?
 *              │ no                             │ yes                    │ yes       │ no
 *             NONE                            RANGE                KEY_AND_BELOW   BELOW
 *
 * The store announces no grants, so the survey is repeated for denied scopes. BELOW is the usual
 * state of a whole fleet, and is not asked again: each denial is a line in the audit log. */
#include "host_rights.h"

#include "fleet_keys.h"
#include "log.h"
#include "scope.h"
#include "shell_word.h"
#include "str_list.h"

enum { SURVEY_DENIED_MS = 2000 /* an operator waits for the effect of a grant */ };

struct right {
    char *scope; /* owned */
    enum mirror_reach reach;
};

struct right_table {
    struct right *at; /* owned; sorted by scope, each scope once */
    size_t n;
};

struct rights {
    struct rights_env env;
    struct right_table known; /* by the last complete survey */
    struct str_list proposed; /* scopes of a plan, which no service may have yet */
    uv_timer_t timer;         /* until the next survey */
    bool doubts_all;          /* the store has denied what `known` allows */
    bool is_rechecking;
    enum sync_contact contact;

    /* the survey under way */
    struct v3_request *request;
    struct right_table found;
    size_t index;            /* in `found` */
    enum mirror_reach asked; /* a yes proves this reach */
};

/* ---- what is known ---- */

static void table_clear(struct right_table *t)
{
    for (size_t i = 0; i < t->n; i++) {
        free(t->at[i].scope);
    }
    free(t->at);
    *t = (struct right_table){0};
}

static int compare_scope(const void *scope, const void *right)
{
    return strcmp(scope, ((const struct right *)right)->scope);
}

static int by_scope(const void *a, const void *b)
{
    return compare_scope(((const struct right *)a)->scope, b);
}

enum mirror_reach rights_reach(const struct rights *r, const char *scope)
{
    const struct right *right = r->known.n > 0
        ? bsearch(scope, r->known.at, r->known.n, sizeof(*right), compare_scope)
        : NULL;

    if (right != NULL) {
        return right->reach;
    }
    /* `decree apply` grants no more than this. A host without a group may be trying a group. */
    return r->env.feeds->site != NULL && scope[0] == '/' && scope[strlen(scope) - 1] != '/'
        ? MIRROR_REACH_KEY_AND_BELOW
        : MIRROR_REACH_RANGE;
}

/* A grant for a group also serves the other hosts with this service, and outlasts a rebuilt host.
 */
static char *grantee_of(const struct rights *r)
{
    const struct host_site *site = site_follower_site(r->env.feeds->site);
    _cleanup_free_ char *name = shell_word(site->n > 0 ? site->groups[0] : r->env.host);

    return xasprintf("%s%s", site->n > 0 ? "--group " : "", name);
}

char *rights_denial(const struct rights *r, const struct service *s)
{
    _cleanup_strbuf_ struct strbuf prefixes = {0}, remedy = {0};

    for (size_t i = 0; i < s->n_scopes; i++) {
        if (rights_reach(r, s->scopes[i]) == MIRROR_REACH_NONE) {
            _cleanup_free_ char *prefix = scope_below(s->scopes[i]);
            _cleanup_free_ char *grantee = grantee_of(r), *word = shell_word(prefix);

            if (fleet_grant_is_wide(prefix)) {
                return xasprintf("this host may not read %s. " FLEET_GRANT_TOO_WIDE, prefix);
            }
            strbuf_printf(&prefixes, "%s%s", prefixes.len > 0 ? ", " : "", prefix);
            strbuf_printf(
                &remedy, "%s" FLEET_GRANT " %s %s", remedy.len > 0 ? " && " : "", grantee, word);
        }
    }
    return remedy.len == 0 ? NULL
                           : xasprintf("this host may not read %s. To allow it, run: %s",
                                 strbuf_cstr(&prefixes), strbuf_cstr(&remedy));
}

/* Lists the scopes of all services, with their known reach. */
static struct right_table table_of_services(const struct rights *r)
{
    struct right_table all = {0};
    size_t n = 0;

    feeds_for_each (f, r->env.feeds) {
        const struct service *s = f->s;

        for (size_t i = 0; i < s->n_scopes; i++) {
            LIST_ADD(all.at, all.n) =
                (struct right){xstrdup(s->scopes[i]), rights_reach(r, s->scopes[i])};
        }
    }
    for (size_t i = 0; i < r->proposed.n; i++) {
        const char *scope = r->proposed.items[i];

        LIST_ADD(all.at, all.n) = (struct right){xstrdup(scope), rights_reach(r, scope)};
    }
    if (all.n > 0) {
        qsort(all.at, all.n, sizeof(*all.at), by_scope);
    }
    for (size_t i = 0; i < all.n; i++) {
        if (n > 0 && by_scope(&all.at[n - 1], &all.at[i]) == 0) {
            free(all.at[i].scope);
        } else {
            all.at[n++] = all.at[i];
        }
    }
    all.n = n;
    return all;
}

/* ---- the survey ---- */

static void on_timer(uv_timer_t *timer);
static void on_answer(void *data, const struct v3_reply *reply);

/* The store checks the rights for both branches of a transaction. Without a comparison it never
 * runs the failure branch, so the question reads no key. */
static void ask(struct rights *r, enum mirror_reach reach)
{
    const char *scope = r->found.at[r->index].scope;
    _cleanup_free_ char *below = scope_below(scope);
    _cleanup_strbuf_ struct strbuf end = {0};

    if (reach != MIRROR_REACH_KEY_AND_BELOW) {
        scope_end(bytes_str(scope), &end);
    }
    r->asked = reach;
    r->request = v3_post(r->env.client, V3_READ, "/kv/txn",
        json_pack("{s:[{s:{s:o, s:o}}]}", "failure", "request_range", "key",
            v3_from_bytes(bytes_str(reach == MIRROR_REACH_BELOW ? below : scope)), "range_end",
            v3_from_bytes(strbuf_bytes(&end))),
        on_answer, r);
}

static void finish(struct rights *r)
{
    enum mirror_reach least = MIRROR_REACH_RANGE;

    table_clear(&r->known);
    r->known = r->found;
    r->found = (struct right_table){0};
    for (size_t i = 0; i < r->known.n; i++) {
        least = MIN(least, r->known.at[i].reach);
    }
    if (least == MIRROR_REACH_NONE && r->env.asks_again) {
        (void)uv_timer_start(&r->timer, on_timer, SURVEY_DENIED_MS, 0);
    }
    if (!r->env.on_survey(r->env.data) && r->doubts_all && r->proposed.n == 0) {
        log_warn("the store has denied a request, but allows each of its keys: trying again");
    }
    r->doubts_all = r->is_rechecking = false;
}

static void survey_from(struct rights *r, size_t index)
{
    for (r->index = index; r->index < r->found.n; r->index++) {
        struct right *right = &r->found.at[r->index];

        if (r->doubts_all || right->reach == MIRROR_REACH_NONE) {
            right->reach = MIRROR_REACH_NONE;
            ask(r, MIRROR_REACH_BELOW);
            return;
        }
    }
    finish(r);
}

static void on_answer(void *data, const struct v3_reply *reply)
{
    struct rights *r = data;
    bool is_allowed = reply->outcome == V3_OK;
    enum sync_contact contact = is_allowed || reply->code == DECREE_EPERMISSION_DENIED
        ? SYNC_ONLINE
        : sync_contact_of(reply->code);

    r->request = NULL;
    if (contact != r->contact) {
        r->env.on_contact(r->env.data, contact, reply->error);
    }
    r->contact = contact;
    if (contact != SYNC_ONLINE) {
        (void)uv_timer_start(&r->timer, on_timer, SURVEY_DENIED_MS, 0);
        return;
    }
    /* The permissions may have been revoked between the questions. */
    if (!is_allowed && r->asked == MIRROR_REACH_KEY_AND_BELOW) {
        ask(r, MIRROR_REACH_BELOW);
        return;
    }
    if (r->asked == r->found.at[r->index].reach) {
        r->found.at[r->index].reach = is_allowed ? MIRROR_REACH_BELOW : MIRROR_REACH_NONE;
        survey_from(r, r->index + 1);
        return;
    }
    if (is_allowed) {
        r->found.at[r->index].reach = r->asked;
    }
    if (is_allowed && r->asked == MIRROR_REACH_BELOW) {
        ask(r, MIRROR_REACH_RANGE);
    } else if (!is_allowed && r->asked == MIRROR_REACH_RANGE) {
        ask(r, MIRROR_REACH_KEY_AND_BELOW);
    } else {
        survey_from(r, r->index + 1);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct rights *r = timer->data;

    table_clear(&r->found);
    r->found = table_of_services(r);
    survey_from(r, 0);
}

/* ---- life ---- */

struct rights *rights_new(const struct rights_env *env)
{
    struct rights *r = xmalloc(sizeof(*r));

    *r = (struct rights){.env = *env, .contact = SYNC_ONLINE};
    (void)uv_timer_init(env->loop, &r->timer);
    r->timer.data = r;
    return r;
}

bool rights_doubt(struct rights *r)
{
    if (r->doubts_all) {
        return false;
    }
    r->doubts_all = true;
    r->request = v3_cancel(r->request);
    (void)uv_timer_start(&r->timer, on_timer, 0, 0);
    return true;
}

void rights_recheck_denials(struct rights *r)
{
    for (size_t i = 0; i < r->known.n; i++) {
        if (r->known.at[i].reach == MIRROR_REACH_NONE) {
            r->is_rechecking = true;
            r->request = v3_cancel(r->request);
            (void)uv_timer_start(&r->timer, on_timer, 0, 0);
            return;
        }
    }
}

bool rights_is_rechecking(const struct rights *r)
{
    return r->is_rechecking;
}

void rights_forget_denials(struct rights *r)
{
    size_t n = 0;

    for (size_t i = 0; i < r->known.n; i++) {
        if (r->known.at[i].reach == MIRROR_REACH_NONE) {
            free(r->known.at[i].scope);
        } else {
            r->known.at[n++] = r->known.at[i];
        }
    }
    r->known.n = n;
    if (r->request != NULL) { /* its earlier answers may be outdated */
        r->request = v3_cancel(r->request);
        (void)uv_timer_start(&r->timer, on_timer, 0, 0);
    }
}

void rights_forget_unused(struct rights *r)
{
    const struct right_table used = table_of_services(r);

    table_clear(&r->known);
    r->known = used;
}

void rights_doubt_proposed(struct rights *r, const struct service *s)
{
    for (size_t i = 0; i < s->n_scopes; i++) {
        str_list_put(&r->proposed, s->scopes[i]);
    }
    (void)rights_doubt(r);
}

void rights_forget_proposed(struct rights *r)
{
    str_list_deinit(&r->proposed);
    r->proposed = (struct str_list){0};
    rights_forget_unused(r);
}

void rights_stop(struct rights *r)
{
    r->request = v3_cancel(r->request);
    (void)uv_timer_stop(&r->timer);
}

static void on_closed(uv_handle_t *timer)
{
    free(timer->data);
}

struct rights *rights_free(struct rights *r)
{
    if (r != NULL) {
        v3_cancel(r->request);
        table_clear(&r->known);
        table_clear(&r->found);
        str_list_deinit(&r->proposed);
        uv_close((uv_handle_t *)&r->timer, on_closed);
    }
    return NULL;
}
