/* The user of a v2 request is that of its Basic authentication, or else that of v3 (login.h). A
 * request without a known user has the rights of the role `guest`.
 *
 * The txn of a request touches markers and parents, on which its user has no rights. So the rights
 * on the path are checked here, and the store only makes sure that they have not changed since
 * (requester.is_checked).
 */
#include "v2_impl.h"

static struct auth *auth_of(const struct v2_request *r)
{
    return store_auth(api_store(r->ex));
}

int v2_identify(struct v2_request *r)
{
    return login_identify_any(r->ex, &r->login, &r->by);
}

static void on_compared(void *data, const char *hash)
{
    struct exchange *ex = data;

    if (!login_basic_compared(ex, hash)) {
        v2_fail(v2_request_of(ex), DECREE_EAUTH_FAILED);
        return;
    }
    v2_request_of(ex)->give_up_ms =
        uv_now(ex->server->loop) + V2_ATTEMPTS_MS; /* a login may be slowed down */
    v2_begin(v2_request_of(ex));
}

static void compare(struct v2_request *r, const struct store_reply *reply _unused_)
{
    login_basic_compare(r->ex, on_compared);
}

static void catch_up(struct v2_request *r, v2_step next)
{
    r->has_caught_up = true;
    r->by = (struct requester){0};
    v2_call(r, &(struct store_call){.kind = STORE_AUTH_STATUS}, false, next);
}

static bool can_catch_up(const struct v2_request *r)
{
    struct store *store = api_store(r->ex);

    return !r->has_caught_up && store_has_leader(store) && !store_is_learner(store);
}

void v2_login(struct v2_request *r)
{
    if (can_catch_up(r)) {
        catch_up(r, compare);
    } else {
        compare(r, NULL);
    }
}

static void on_caught_up(struct v2_request *r, const struct store_reply *reply _unused_)
{
    v2_begin(r);
}

void v2_catch_up(struct v2_request *r)
{
    catch_up(r, on_caught_up);
}

void v2_deny(struct v2_request *r, int code)
{
    if (can_catch_up(r)) {
        v2_catch_up(r);
    } else {
        v2_fail(r, code);
    }
}

void v2_check_guests(struct v2 *v2)
{
    const struct auth *a = store_auth(v2->env->store);

    if (!v2->env->options.enable_v2 ||
        v2->has_guests == (auth_is_enabled(a) && auth_find_role(a, LOGIN_GUEST) != NULL)) {
        return;
    }
    v2->has_guests = !v2->has_guests;
    if (v2->has_guests) {
        log_warn("v2 clients without a login act as the role guest, as in etcd: see "
                 "them with `decree role get guest`, end them with `decree role delete guest`");
    } else if (auth_is_enabled(a)) {
        log_info("the role guest is gone: v2 clients need a login");
    }
}

bool v2_has_right(const struct v2_request *r, enum store_right right)
{
    const struct auth *a = auth_of(r);

    if (!auth_is_enabled(a) || right == RIGHT_NONE || right == RIGHT_RULE) {
        return true;
    }
    if (r->login.is_guest) {
        return right == RIGHT_USER && auth_find_role(a, LOGIN_GUEST) != NULL;
    }
    return right == RIGHT_USER ? auth_find_user(a, r->by.user) != NULL
                               : auth_is_root(a, r->by.user);
}

bool v2_prepare_rights(const struct v2_request *r)
{
    return r->login.is_guest ? auth_prepare_role(auth_of(r), LOGIN_GUEST)
                             : auth_prepare(auth_of(r), r->by.user);
}

static bool find_rights_on(
    const struct v2_request *r, struct bytes key, struct bytes range_end, unsigned *ret)
{
    *ret = 0;
    for (unsigned right = AUTH_READ; right <= AUTH_WRITE; right <<= 1) {
        int err = r->login.is_guest
            ? auth_check_role(auth_of(r), LOGIN_GUEST, right, key, range_end)
            : auth_check_keys(auth_of(r), r->by.user, right, key, range_end);

        if (err == AUTH_LATER) {
            return false;
        }
        *ret |= err == 0 ? right : 0;
    }
    return true;
}

bool v2_find_rights(struct v2_request *r, struct bytes path)
{
    _cleanup_arena_ struct arena arena = {0};
    struct range_request below;

    r->on_key = r->on_tree = AUTH_READ | AUTH_WRITE;
    if (!auth_is_enabled(auth_of(r))) {
        return true;
    }
    below = v2_below(&arena, "", path);
    return find_rights_on(r, path.len != 0 ? path : below.key, (struct bytes){0}, &r->on_key) &&
        find_rights_on(r, below.key, below.range_end, &r->on_tree);
}
