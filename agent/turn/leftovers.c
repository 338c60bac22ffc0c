/* An upgrade may restart all agents during a bake. If each agent rolled back and took the version
 * again, all programs would restart together, twice. So the files stay, and the next agent process
 * claims the same call and finds that the files need no change. If no call comes, it rolls back,
 * but first gives the hosts of the earlier waves time for their own rollbacks. */
#include "leftovers.h"

#include "log.h"
#include "saver.h"
#include "state_queue.h"

/* Both names are a part of the state directory's format. */
static const char site_file[] = "canary", call_file[] = "held";

enum { CLAIM_MS = 2000 };

/* ---- the end of a turn ---- */

static void remove_site(const struct tryouts *h)
{
    state_queue_replace(h->set->runners.dir, site_file, (struct bytes){0});
}

void leftovers_save_site(const struct tryouts *h, const struct host_site *proposed)
{
    tryouts_for_each(x, h)
    {
        if (x->entry->is_guest || x->entry->is_retiring) {
            _cleanup_strbuf_ struct strbuf saved = {0};

            host_site_encode(proposed, &saved);
            state_queue_replace(h->set->runners.dir, site_file, strbuf_bytes(&saved));
            return;
        }
    }
}

static json_t *encode_values(const struct tryouts *h)
{
    json_t *all = json_object();

    tryouts_for_each(x, h)
    {
        _cleanup_strbuf_ struct strbuf encoded = {0};

        if (tryout_service_values(x) != NULL) {
            inputs_encode(tryout_service_values(x), &encoded);
        }
        (void)json_object_set_new(all, x->name, bytes_json(strbuf_bytes(&encoded)));
    }
    return all;
}

static void save_call(const struct tryouts *h, const struct host_call *call)
{
    const struct state_dir *dir = h->set->runners.dir;
    _cleanup_free_ char *call_text = host_call_format(&(struct host_call){.plan = call->plan,
        .host = call->host,
        .marks = "",
        .has_bakes = call->has_bakes,
        .services = call->services,
        .back = call->back});
    json_t *json = json_of_text(bytes_str(call_text));
    _cleanup_free_ char *text = NULL;

    (void)json_object_set_new(json, "values", encode_values(h));
    text = json_take_text(json);
    log_info("leaves the files of the running apply in place until its next start");
    state_queue_replace(dir, call_file, bytes_str(text));
}

void leftovers_note_end(
    const struct tryouts *h, enum tryout_goal goal, const struct host_call *call)
{
    if (goal == GOAL_COMMIT) {
        remove_site(h);
    } else if (goal == GOAL_LEAVE) {
        save_call(h, call);
    }
}

/* A stopping agent keeps the saved site, since the next agent process may need it to roll back. */
void leftovers_note_finish(const struct tryouts *h)
{
    if (h->set->stop == STOP_NONE && !list_empty(&h->all)) {
        remove_site(h);
    }
}

/* ---- the next start ---- */

void leftovers_load(struct leftovers *l, const struct state_dir *dir)
{
    _cleanup_strbuf_ struct strbuf text = {0};

    if (file_read_at(dir->fd, call_file, SAVER_BYTES_MAX, &text, NULL) == 0) {
        json_auto_t *json = json_of_text(strbuf_bytes(&text));

        l->values = json_incref(json_object_get(json, "values"));
        l->call = host_call_parse(&l->memory, strbuf_bytes(&text));
        (void)unlinkat(dir->fd, call_file, 0);
    }
    if (l->call.plan == 0) {
        leftovers_clear(l);
    }
}

static void load_guests(const struct service_set *set, struct services_config *ret)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    _cleanup_(host_site_deinit) struct host_site site = {0};

    if (file_read_at(set->runners.dir->fd, site_file, SAVER_BYTES_MAX, &saved, NULL) == 0 &&
        host_site_decode(strbuf_bytes(&saved), &site)) {
        (void)source_load_config(set->source, &site, ret, NULL);
    }
}

static void reopen(const struct leftovers *l, struct tryouts *h, const struct service *s)
{
    _cleanup_arena_ struct arena memory = {0};
    const struct bytes encoded = field_bytes(&memory, l->values, s->name);

    tryout_service_reopen(
        tryouts_add(h, s, TRYOUT_CHANGES), encoded.len > 0 ? inputs_decode(encoded) : NULL);
}

void leftovers_recover(const struct leftovers *l, struct tryouts *h)
{
    _cleanup_(services_config_deinit) struct services_config proposed = {0};

    load_guests(h->set, &proposed);
    for (size_t i = 0; i < proposed.n; i++) {
        const struct service *s = proposed.services[i];

        if (texts_have(l->call.services, s->name)) {
            reopen(l, h, s);
        } else if (service_set_find(h->set, s->name) == NULL) {
            service_set_take_back(h->set, s);
        }
    }
    service_set_for_each (e, h->set) {
        if (json_object_get(l->values, e->name) != NULL && !e->feed->is_in_tryout) {
            reopen(l, h, e->feed->s);
        }
    }
    if (l->call.plan == 0) {
        remove_site(h);
    }
}

enum tryout_goal leftovers_goal(struct leftovers *l, const struct leftover_facts *f)
{
    if (l->given_up_ms == 0) {
        l->given_up_ms = f->now_ms + (uint64_t)turn_lease_s(&l->call) * 1000;
    }
    if (f->knows_calls) {
        l->given_up_ms = MIN(l->given_up_ms, f->now_ms + CLAIM_MS);
    }
    if (f->is_written) {
        return GOAL_COMMIT;
    }
    if (f->is_paused || f->now_ms >= leftovers_deadline_ms(l)) {
        return GOAL_ROLL_BACK;
    }
    return f->is_stopping ? GOAL_LEAVE : GOAL_HALT;
}

uint64_t leftovers_deadline_ms(const struct leftovers *l)
{
    return l->given_up_ms + (uint64_t)l->call.back.ms;
}

void leftovers_clear(struct leftovers *l)
{
    json_decref(l->values);
    arena_deinit(&l->memory);
    *l = (struct leftovers){0};
}
