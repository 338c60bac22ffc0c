/* A single transaction writes all keys of the host, and reads the keys of its peers. So the tickets
 * have the same order in all pools, and no two hosts wait for each other. */
#include "drain_board.h"

#include "fleet_keys.h"
#include "log.h"
#include "scope.h"
#include "shell_word.h"

constexpr uint64_t RETRY_MS = 500;
constexpr uint64_t RETRY_REFUSED_MS = 5000;

/* Returns the prefix of the keys of a pool, which the caller frees. */
static char *range_of(const char *pool)
{
    return xasprintf(FLEET_TURNS "%.*s" FLEET_DRAINS, (int)(strrchr(pool, '/') - pool), pool);
}

static struct str_list ranges_of(struct texts pools)
{
    struct str_list ranges = {};

    for (size_t i = 0; i < pools.n; i++) {
        _cleanup_free_ char *range = range_of(pools.items[i]);

        str_list_put(&ranges, range);
    }
    return ranges;
}

static void replace_list(struct str_list *list, struct str_list new_consume)
{
    str_list_deinit(list);
    *list = new_consume;
}

/* ---- local services without permissions ---- */

/* A group gives its hosts the permissions for its own pools. Those for a local service come with
 * the permissions for its rollouts, which a host may lack. */
static bool is_of_group(const char *pool)
{
    return bytes_starts_with(bytes_str(pool), BYTES_LITERAL(SITE_GROUP_VALUES));
}

static struct texts pools_of_groups(struct texts pools, struct arena *memory)
{
    struct texts found = {};

    for (size_t i = 0; i < pools.n; i++) {
        if (is_of_group(pools.items[i])) {
            texts_add(memory, &found, pools.items[i]);
        }
    }
    return found;
}

/* The store denies a whole transaction for a single key. So after a denial, a host goes by the
 * pools of its groups alone. Otherwise a local service would keep the services of the site from
 * draining. */
static struct drain_notice permitted_part(
    const struct drain_board *b, const struct drain_notice *notice, struct arena *memory)
{
    struct drain_notice part = *notice;

    if (!b->was_denied) {
        return *notice;
    }
    part.own_pools = pools_of_groups(notice->own_pools, memory);
    part.asked_pools = pools_of_groups(notice->asked_pools, memory);
    return part.asked_pools.n > 0 ? part : *notice;
}

/* The store does not say which key it has denied, so the remedy covers each local pool. The caller
 * frees the text. */
static char *explain_denial(const struct drain_board *b)
{
    _cleanup_strbuf_ struct strbuf text = {};
    const char *separator = "; run: ";

    strbuf_printf(&text, "permission denied");
    for (size_t i = 0; i < b->keys.n; i++) {
        const char *prefix = b->keys.items[i] + strlen(FLEET_TURNS);
        const char *end = strstr(prefix, FLEET_DRAINS);
        _cleanup_free_ char *scope = xasprintf("%.*s/", (int)(end - prefix), prefix);
        _cleanup_free_ char *host = shell_word(end + strlen(FLEET_DRAINS));
        _cleanup_free_ char *word = shell_word(scope);

        if (!is_of_group(scope) && !fleet_grant_is_wide(scope)) {
            strbuf_printf(&text, "%s" FLEET_GRANT " %s %s", separator, host, word);
            separator = " && ";
        }
    }
    return strbuf_take_cstr(&text);
}

/* ---- the posts of the peers ---- */

static void forget_posts(struct drain_board *b)
{
    b->watch = v3_watch_close(b->watch);
    json_decref(TAKE_PTR(b->posts));
}

/* A post cannot know the revision of its own write, so a new ticket is only marked as new. */
static void take_post(struct drain_board *b, const struct v3_event *e)
{
    _cleanup_free_ char *key = xasprintf("%.*s", (int)e->key.len, (const char *)e->key.data);
    json_t *post = e->deleted ? nullptr : json_of_text(e->value);

    if (post == nullptr) {
        (void)json_object_del(b->posts, key);
        return;
    }
    if (field_flag(post, "new_ticket")) {
        field_set_count(post, "ticket", e->mod_revision);
    }
    (void)json_object_set_new_nocheck(b->posts, key, post);
}

static void read_posts(struct drain_board *b, const json_t *reply)
{
    b->posts = json_object();
    b->revision = v3_revision(reply);
    v3_for_each (response, json_object_get(reply, "responses")) {
        v3_for_each (kv, json_object_get(json_object_get(response, "response_range"), "kvs")) {
            _cleanup_free_ char *key = nullptr, *value = nullptr;

            take_post(b,
                &(struct v3_event){.key = v3_bytes(kv, "key", &key),
                    .value = v3_bytes(kv, "value", &value),
                    .mod_revision = v3_int(kv, "mod_revision")});
        }
    }
}

static void on_timer(uv_timer_t *timer)
{
    const struct drain_board *b = timer->data;

    b->on_news(b->data);
}

static void try_again(struct drain_board *b, uint64_t pause_ms)
{
    forget_posts(b);
    b->is_written = false;
    (void)uv_timer_start(&b->timer, on_timer, pause_ms, 0);
}

static void on_created(void *) {}

static void on_progress(void *, size_t, int64_t) {}

static void on_events(void *data, size_t, const struct v3_event *events, size_t n)
{
    struct drain_board *b = data;

    for (size_t i = 0; i < n; i++) {
        take_post(b, &events[i]);
    }
    b->on_news(b->data);
}

static void on_compacted(void *data, int64_t)
{
    try_again(data, 0);
}

static void on_end(void *data, const char *)
{
    try_again(data, RETRY_MS);
}

static void follow_posts(struct drain_board *b)
{
    static const struct v3_watch_handler handler = {
        on_created, on_events, on_progress, on_compacted, on_end};
    _cleanup_free_ struct v3_range *ranges = xcalloc(b->ranges.n, sizeof(*ranges));
    _cleanup_arena_ struct arena memory = {};

    for (size_t i = 0; i < b->ranges.n; i++) {
        const struct bytes start = bytes_str(b->ranges.items[i]);
        _cleanup_strbuf_ struct strbuf end = {};

        scope_end(start, &end);
        ranges[i] =
            (struct v3_range){start, arena_copy(&memory, strbuf_bytes(&end)), b->revision + 1};
    }
    b->watch = v3_watch_open(b->client, ranges, b->ranges.n, &handler, b);
}

struct drain_verdict drain_board_judge(
    struct drain_board *b, const struct drain_notice *notice, struct arena *memory)
{
    _cleanup_free_ struct drain_peer *peers =
        xcalloc(json_object_size(b->posts) + 1, sizeof(*peers));
    size_t n = 0;

    for (void *at = json_object_iter(b->posts); at != nullptr;
        at = json_object_iter_next(b->posts, at)) {
        const char *host = strrchr(json_object_iter_key(at), '/') + 1;
        const json_t *post = json_object_iter_value(at);

        if (strcmp(host, notice->host) != 0) {
            peers[n++] = (struct drain_peer){.host = text_keep(memory, host),
                .pools = field_texts(memory, post, "pools"),
                .serves = field_flag(post, "serves"),
                .ticket = field_count(post, "ticket")};
        }
    }
    const struct drain_verdict verdict =
        drain_rule_judge(&(struct drain_question){permitted_part(b, notice, memory).asked_pools,
            notice->post.is_failing, b->ticket, peers, n});

    if (verdict.answer == DRAIN_MUST_WAIT && b->watch == nullptr) {
        follow_posts(b);
    }
    return verdict;
}

/* ---- the post of this host ---- */

static char *format_post(
    const struct drain_board *b, const struct drain_notice *notice, const char *range)
{
    json_t *post = json_object(), *pools = json_array();

    for (size_t i = 0; i < notice->own_pools.n; i++) {
        _cleanup_free_ char *own_range = range_of(notice->own_pools.items[i]);

        if (strcmp(own_range, range) == 0) {
            (void)json_array_append_new(pools, text_json(notice->own_pools.items[i]));
        }
    }
    (void)json_object_set_new(post, "pools", pools);
    field_set_flag(post, "serves", notice->post.serves);
    field_set_count(post, "ticket", b->ticket);
    field_set_flag(post, "new_ticket", b->question != 0 && b->ticket == 0);
    return json_take_text(post);
}

/* Only a well host has keys. */
static void add_writes(struct drain_board *b, const struct drain_notice *notice, json_t *operations)
{
    _cleanup_str_list_ struct str_list ranges = ranges_of(notice->own_pools);

    replace_list(&b->new_keys, (struct str_list){});
    for (size_t i = 0; i < ranges.n; i++) {
        _cleanup_free_ char *key = xasprintf("%s%s", ranges.items[i], notice->host);
        _cleanup_free_ char *post = format_post(b, notice, ranges.items[i]);

        str_list_put(&b->keys, key);
        if (notice->post.is_well) {
            str_list_put(&b->new_keys, key);
            (void)json_array_append_new(
                operations, v3_put_operation(bytes_str(key), bytes_str(post), notice->lease));
        }
    }
    for (size_t i = 0; i < b->keys.n; i++) {
        if (!str_list_has(&b->new_keys, b->keys.items[i])) {
            (void)json_array_append_new(operations,
                json_pack("{s:o}", "request_delete_range",
                    v3_keys(bytes_str(b->keys.items[i]), (struct bytes){})));
        }
    }
}

static void add_reads(struct drain_board *b, const struct drain_notice *notice, json_t *operations)
{
    replace_list(
        &b->ranges, notice->post.reads ? ranges_of(notice->asked_pools) : (struct str_list){});
    for (size_t i = 0; i < b->ranges.n; i++) {
        const struct bytes start = bytes_str(b->ranges.items[i]);
        _cleanup_strbuf_ struct strbuf end = {};

        scope_end(start, &end);
        (void)json_array_append_new(
            operations, json_pack("{s:o}", "request_range", v3_keys(start, strbuf_bytes(&end))));
    }
}

static void take_refusal(struct drain_board *b, const struct v3_reply *reply)
{
    const bool is_denial = reply->code == DECREE_EPERMISSION_DENIED;
    const bool is_first_denial = is_denial && !b->was_denied;
    char *error = is_denial ? explain_denial(b) : xstrdup(reply->error);

    if (b->refusal == nullptr) {
        log_warn("the store refuses the keys of this host's drains: %s", error);
    }
    free(b->refusal);
    b->refusal = error;
    b->was_denied = b->was_denied || is_denial;
    /* A host that has left a group may no longer delete its key there. */
    replace_list(&b->keys, (struct str_list){});
    try_again(b, is_first_denial ? 0 : RETRY_REFUSED_MS);
}

static void on_reply(void *data, const struct v3_reply *reply)
{
    struct drain_board *b = data;

    b->request = nullptr;
    if (reply->outcome == V3_REFUSED) {
        take_refusal(b, reply);
        return;
    }
    if (reply->outcome != V3_OK) {
        try_again(b, RETRY_MS);
        return;
    }
    free(TAKE_PTR(b->refusal));
    b->is_written = true;
    replace_list(&b->keys, b->new_keys);
    b->new_keys = (struct str_list){};
    if (b->question != 0 && b->ticket == 0) {
        b->ticket = v3_revision(reply->body);
    }
    if (b->ranges.n > 0) {
        read_posts(b, reply->body);
    }
    b->on_news(b->data);
}

static void send_notice(struct drain_board *b, const struct drain_notice *notice)
{
    json_auto_t *operations = json_array();

    forget_posts(b);
    if (b->question != notice->post.question) {
        b->question = notice->post.question;
        b->ticket = 0;
    }
    add_writes(b, notice, operations);
    add_reads(b, notice, operations);
    b->is_written = json_array_size(operations) == 0;
    if (!b->is_written) {
        b->request = v3_post(b->client, V3_FENCED, "/kv/txn",
            json_pack("{s:O}", "success", operations), on_reply, b);
    }
}

/* Returns a text that changes whenever the notice needs a new request. The caller frees it. */
static char *summarize(const struct drain_notice *notice)
{
    const struct drain_post *post = &notice->post;

    return json_take_text(json_pack("[o, I, b, b, I, o, o]", text_json(notice->host),
        (json_int_t)notice->lease, post->is_well, post->serves, (json_int_t)post->question,
        texts_json(notice->own_pools), texts_json(notice->asked_pools)));
}

bool drain_board_show(struct drain_board *b, const struct drain_notice *notice)
{
    if (notice->host == nullptr || notice->lease == 0 || b->request != nullptr) {
        return false;
    }
    _cleanup_free_ char *summary = summarize(notice);
    const bool is_same = b->sent != nullptr && strcmp(b->sent, summary) == 0;

    if (!notice->post.reads) {
        forget_posts(b);
    }
    if (is_same && b->is_written && (!notice->post.reads || b->posts != nullptr)) {
        return true;
    }
    if (is_same && uv_is_active((uv_handle_t *)&b->timer)) {
        return false;
    }
    free(b->sent);
    b->sent = TAKE_PTR(summary);
    b->was_denied = b->was_denied && is_same;
    _cleanup_arena_ struct arena memory = {};
    const struct drain_notice part = permitted_part(b, notice, &memory);

    send_notice(b, &part);
    return false;
}

/* ---- life ---- */

void drain_board_init(struct drain_board *b, uv_loop_t *loop)
{
    (void)uv_timer_init(loop, &b->timer);
    b->timer.data = b;
}

void drain_board_close(struct drain_board *b)
{
    forget_posts(b);
    b->request = v3_cancel(b->request);
    str_list_deinit(&b->keys);
    str_list_deinit(&b->new_keys);
    str_list_deinit(&b->ranges);
    free(b->sent);
    free(b->refusal);
    uv_close((uv_handle_t *)&b->timer, nullptr);
}
