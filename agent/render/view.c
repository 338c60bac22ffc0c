/* A template sees the settings of its file's scopes, without the prefix. Each read is noted, also
 * in the layers that lack the key. A key that an earlier layer hides is not read: so this host
 * proves nothing about it in a rollout. */
#include "view.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "address.h"
#include "consul_source.h"
#include "crc32c.h"
#include "machine_facts.h"
#include "rollout_change.h"
#include "scope.h"
#include "secret_keys.h"
#include "service_inputs.h"
#include "signed_values.h"
#include "splitmix.h"

enum { WANTED_MAX = 100 * 1000 }; /* names of one pass; the next pass asks for the rest */

struct walk {
    struct view *v;
    struct bytes from;
    bool (*visit)(void *arg, struct bytes key, struct bytes value);
    void *arg;
};

/* ---- keys ---- */

static struct bytes full_key(struct view *v, struct bytes key)
{
    strbuf_clear(&v->key);
    strbuf_append(&v->key, v->f->prefix, v->prefix_len);
    strbuf_append_bytes(&v->key, key);
    return strbuf_bytes(&v->key);
}

static bool is_free_key(const struct service *s, struct bytes key)
{
    if (service_kind_of(s, key) == INPUT_LIVE) {
        return true;
    }
    return s->signed_values != NULL &&
        value_list_is_unsigned(s->signed_values->unsigned_scopes, key);
}

static void note_value(struct view *v, const struct mirror_entry *e)
{
    const struct bytes key = mirror_key(e), value = mirror_value(e);
    const bool is_marked = v->reads != NULL && secret_is_marked(v->reads->marks, key);
    const bool is_long = value.len > 1 && memchr(value.data, '\n', value.len - 1) != NULL;

    if (v->result != NULL && key.data[0] == '/') {
        v->result->values_digest = v->result->values_digest * 31 + (uint64_t)e->mod_revision;
        v->result->has_long_value = v->result->has_long_value || is_long;
    }
    if (is_marked || (is_long && secret_has_private_key(value))) {
        tree_add(&v->secrets,
            (struct tree_entry){.key = key, .value = value, .revision = e->mod_revision});
    }
    v->is_secret = v->is_secret || is_marked;
}

void view_note_found(struct view *v, const struct mirror_entry *e)
{
    v->n_found++;
    if (v->seeks_free_keys && is_free_key(v->s, mirror_key(e))) {
        v->has_free_key = true;
    }
    if (v->s->reads_time) {
        v->found_digest = crc32c(v->found_digest, e->data, e->key_len + e->value_len);
    }
    note_value(v, e);
}

static bool view_get(void *data, struct bytes key, struct bytes *ret_value)
{
    struct view *v = data;
    const struct mirror_entry *e = settings_get(&v->settings, full_key(v, key));

    if (e != NULL) {
        *ret_value = mirror_value(e);
        view_note_found(v, e);
    }
    if (e == NULL && template_dialect(v->f->template) == TEMPLATE_CONSUL &&
        !consul_proves_absence(v->m, full_key(v, key), v->s->name)) {
        v->lacks_scopes = true; /* the render is repeated when Consul has answered */
    }
    v->n_missed += e == NULL;
    return e != NULL;
}

static bool visit_setting(void *arg, struct bytes setting, const struct mirror_entry *e)
{
    struct walk *w = arg;

    if (bytes_starts_with(setting, w->from)) {
        view_note_found(w->v, e);
    }
    return setting.len < w->v->prefix_len ||
        w->visit(w->arg, bytes_skip(setting, w->v->prefix_len), mirror_value(e));
}

static void view_walk(void *data, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct view *v = data;
    struct walk w = {v, full_key(v, from), visit, arg};
    size_t n_before = v->n_found;

    if (!consul_proves_list(v->m, w.from, v->s->name)) {
        v->lacks_scopes = true;
    }
    settings_walk(&v->settings, w.from, visit_setting, &w);
    v->has_empty_list = v->has_empty_list || (v->begins_list && v->n_found == n_before);
    v->begins_list = false;
}

static bool view_may_read(void *data, struct bytes key)
{
    struct view *v = data;

    return scopes_cover(v->settings.scopes.scopes, v->settings.scopes.n, full_key(v, key)) ||
        v->f->finds_keys;
}

/* Without a cluster, nobody knows secrets and live keys. */
static bool view_stand_in(void *data, struct bytes key, struct bytes *ret_value)
{
    struct view *v = data;
    const struct bytes full = full_key(v, key);
    const bool is_secret = v->reads != NULL && secret_is_marked(v->reads->marks, full);

    if (!scopes_cover(v->settings.scopes.scopes, v->settings.scopes.n, full) ||
        (!is_secret && service_kind_of(v->s, full) != INPUT_LIVE)) {
        return false;
    }
    v->result->n_stand_ins++;
    *ret_value = bytes_str(is_secret ? SECRET_MASK : "(live)");
    return true;
}

static void view_missing_key(void *data, struct bytes key)
{
    struct view *v = data;
    const struct bytes full = full_key(v, key);

    v->result->lacks_own_key = bytes_find(full, BYTES_LITERAL(SITE_ANY_HOST), 0) < full.len;
}

static void view_warn(void *data, const struct diagnostic *warning)
{
    rendered_warn(((struct view *)data)->result, warning);
}

static bool view_is_made_up_host(struct bytes name)
{
    return bytes_is(name, SITE_ANY_HOST) || bytes_is(name, SITE_ANY_MEMBER);
}

static void view_no_value(void *data)
{
    ((struct view *)data)->has_no_value = true;
}

static void view_derived(void *data, struct bytes input, struct bytes output)
{
    const struct readset *reads = ((struct view *)data)->reads;

    reads->on_derived(reads->data, input, output);
}

/* ---- reads ---- */

/* Other hosts may get another answer, or this host later, without a canary. */
static void note_personal(struct view *v)
{
    if (v->reads != NULL) {
        v->reads->is_personal = true;
    }
}

static bool has_scope_below(const struct service_scopes *list, struct bytes prefix)
{
    for (size_t i = 0; i < list->n; i++) {
        if (bytes_starts_with(bytes_str(list->scopes[i]), prefix)) {
            return true;
        }
    }
    return false;
}

/* Further groups leave no trace, so a host without values in them shares the stamp of the rest. */
void view_note_read(struct view *v, struct bytes key, bool is_prefix)
{
    enum input_kind kind;
    bool is_news;

    if (v->reads == NULL) {
        return;
    }
    if (v->reads->on_read != NULL) {
        v->reads->on_read(v->reads->data, key, is_prefix);
    }
    is_news = is_prefix ? readset_add_prefix(v->reads, key) : readset_add_key(v->reads, key);
    kind = service_kind_of(v->s, key);
    v->begins_list = is_prefix && kind != INPUT_LIVE;
    if (is_news && kind == INPUT_SHARED && (v->s->group == NULL || !service_is_extra(v->s, key))) {
        v->reads->trace ^= rollout_hash(rollout_key_id(key), is_prefix);
    }
    if (kind != INPUT_SHARED ||
        (is_prefix && (has_scope_below(&v->s->own, key) || has_scope_below(&v->s->live, key)))) {
        note_personal(v);
    }
}

static void view_read(void *data, struct bytes key, bool is_prefix)
{
    struct view *v = data;
    struct bytes full = full_key(v, key);
    const struct mirror_entry *e =
        !is_prefix && v->s->layers.n > 0 ? settings_get(&v->settings, full) : NULL;
    size_t last = e != NULL ? service_layer_of(v->s, mirror_key(e)) : v->s->layers.n;

    for (size_t i = 0; i <= last; i++) {
        view_note_read(v, settings_key(v->s, i, full, &v->layered), is_prefix);
    }
}

static bool view_knows(void *data, struct bytes key, bool is_prefix)
{
    struct view *v = data;
    const struct service_parts *p = &v->s->parts;
    _cleanup_free_ char *scope = service_scope_for(v->s, key, is_prefix);
    bool is_known = scopes_cover(p->values.scopes, p->values.n, bytes_str(scope));

    if (v->reads != NULL && !scopes_cover(p->fixed.scopes, p->fixed.n, bytes_str(scope))) {
        struct service_scopes *all = &v->reads->wanted;

        if (all->n < WANTED_MAX && (all->n == 0 || strcmp(all->scopes[all->n - 1], scope) != 0)) {
            LIST_ADD(all->scopes, all->n) = TAKE_PTR(scope);
        }
    }
    v->lacks_scopes = v->lacks_scopes || !is_known;
    return is_known;
}

/* ---- the catalog ---- */

static bool visit_record(void *arg, const struct mirror_entry *e)
{
    struct walk *w = arg;

    if (w->v->s->reads_time) {
        w->v->found_digest = crc32c(w->v->found_digest, e->data, e->key_len + e->value_len);
    }
    return w->visit(w->arg, mirror_key(e), mirror_value(e));
}

/* Keys are not cleaned: an id with ".." must not pass for an instance of another host. */
static void view_catalog(void *data, struct bytes key, bool is_prefix,
    bool (*visit)(void *arg, struct bytes key, struct bytes value), void *arg)
{
    struct view *v = data;
    _cleanup_strbuf_ struct strbuf end = {0};

    view_note_read(v, key, is_prefix);
    if (is_prefix) {
        scope_end(key, &end);
    } else {
        strbuf_append_bytes(&end, key);
        strbuf_append_char(&end, '\0');
    }
    mirror_walk_as(
        v->m, true, key, strbuf_bytes(&end), visit_record, &(struct walk){v, key, visit, arg});
}

static struct catalog_minimum minimum_of(const struct view *v)
{
    const bool is_consul = template_dialect(v->f->template) == TEMPLATE_CONSUL;
    const int count = v->ignores_minimums ? 0 : v->s->min_instances.count;

    return (struct catalog_minimum){
        .count = count >= 0 ? (unsigned)count : !is_consul, .percent = v->s->min_instances.percent};
}

static const struct catalog_memory *view_recall(
    void *data, struct bytes name, const struct catalog_view *service)
{
    const struct view *v = data;
    const struct catalog_minimum minimum = minimum_of(v);

    return minimum.count + minimum.percent > 0 ? recall_service(v->recall, name, service, minimum)
                                               : NULL;
}

static bool view_admits(void *data, const struct catalog_instance *x)
{
    return recall_admits(((struct view *)data)->recall, x);
}

/* ---- the host ---- */

static void view_host(void *data, struct template_host *ret)
{
    const struct host_facts *h = ((struct view *)data)->s->host;

    note_personal(data);
    *ret = (struct template_host){h->name, h->labels, h->groups, h->n_groups};
}

/* Each render asks anew: the network may come up after the agent. */
static const char *view_address(void *data)
{
    struct view *v = data;

    note_personal(v);
    if (v->s->host != NULL && v->s->host->address[0] != '\0') {
        return v->s->host->address;
    }
    v->address = v->address != NULL ? v->address : address_of_host();
    return v->address != NULL ? v->address : "";
}

static bool view_fact(void *data, const char *name, struct strbuf *out)
{
    note_personal(data);
    return machine_fact(name, out);
}

static int view_read_file(void *data, const char *path, size_t size_max, struct strbuf *out)
{
    struct view *v = data;
    struct stat st;

    note_personal(v);
    if (v->s->is_elsewhere) {
        return 0;
    }
    if (v->reads != NULL) {
        readset_add_path(v->reads, path);
    }
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
        return S_ISDIR(st.st_mode) ? -EISDIR : -EINVAL; /* a FIFO would stop the loop */
    }
    return file_read(path, size_max, out, NULL);
}

/* Templates belong to root, so they may read the environment. */
static const char *view_getenv(void *data, const char *name)
{
    note_personal(data);
    return ((struct view *)data)->s->is_elsewhere ? NULL : getenv(name);
}

/* Each way counts once, however often a loop takes it. */
static void view_branch(void *data, size_t pos, bool is_taken)
{
    struct view *v = data;
    const uint64_t way[] = {(uint64_t)(v->f - v->s->files), pos, is_taken};

    if (readset_add_key(v->reads, bytes_make(way, sizeof(way)))) {
        v->reads->branches += splitmix_mix(way[0] << 40 ^ way[1] << 1 ^ way[2] ^ UINT64_C(1) << 63);
    }
}

/* The time is no part of a stamp. */
static int64_t view_now_ns(void *data)
{
    const struct view *v = data;
    struct timespec t;

    if (v->hides_time) {
        return 0;
    }
    (void)clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void view_local_zone(void *data, int64_t unix_s, int32_t *ret_offset_s, char ret_name[16])
{
    time_t t = (time_t)unix_s;
    struct tm tm = {0};

    (void)data;
    (void)localtime_r(&t, &tm);
    *ret_offset_s = (int32_t)tm.tm_gmtoff;
    (void)snprintf(ret_name, 16, "%s", tm.tm_zone != NULL ? tm.tm_zone : "");
}

static bool view_file_exists(void *data, const char *path)
{
    struct stat st;

    note_personal(data);
    return !((struct view *)data)->s->is_elsewhere && (stat(path, &st) == 0 || errno != ENOENT);
}

static size_t view_resolve(
    void *data, const char *name, bool is_srv, const struct template_record **ret)
{
    return lookups_resolve(((struct view *)data)->lookups, name, is_srv, ret);
}

struct template_env view_env(struct view *v)
{
    const struct service *s = v->s;
    bool is_consul = template_dialect(v->f->template) == TEMPLATE_CONSUL;
    struct template_env env;

    v->prefix_len = strlen(v->f->prefix);
    v->settings = (struct settings){s, v->m, {v->f->scopes, v->f->n_scopes}, is_consul};
    if (v->f->finds_keys) {
        v->settings.scopes = s->parts.values;
    }
    env = (struct template_env){.data = v,
        .get = view_get,
        .walk = view_walk,
        .read = v->reads != NULL ? view_read : NULL,
        .branch = v->reads != NULL && v->reads->wants_branches ? view_branch : NULL,
        .may_read = view_may_read,
        .stand_in = s->is_elsewhere ? view_stand_in : NULL,
        .on_missing_key = s->is_elsewhere ? view_missing_key : NULL,
        .warn = view_warn,
        .is_made_up_host = s->is_elsewhere ? view_is_made_up_host : NULL,
        .on_no_value = view_no_value,
        .on_derived = v->reads != NULL && v->reads->on_derived != NULL ? view_derived : NULL,
        .fact = view_fact,
        .knows = v->f->finds_keys ? view_knows : NULL,
        .hides_built_keys = !v->is_previewed,
        .catalog = view_catalog,
        .has_foreign_catalog = consul_fills_mirror(v->m),
        .instances_min = minimum_of(v).count,
        .recall = v->recall != NULL ? view_recall : NULL,
        .admits = v->recall != NULL ? view_admits : NULL,
        .datacenter =
            s->host != NULL && s->host->datacenter[0] != '\0' ? s->host->datacenter : NULL,
        .stamp = v->stamp,
        .host = s->host != NULL ? view_host : NULL,
        .address = view_address,
        .getenv = view_getenv,
        .now_ns = view_now_ns,
        .file_exists = view_file_exists,
        .read_file = view_read_file,
        .local_zone = view_local_zone,
        .resolve = v->lookups != NULL ? view_resolve : NULL};
    view_add_layers(v, &env);
    return env;
}

void view_deinit(struct view *v)
{
    tree_deinit(&v->secrets);
    strbuf_deinit(&v->key);
    strbuf_deinit(&v->layered);
    free(v->address);
}
