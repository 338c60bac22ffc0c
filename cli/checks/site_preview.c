/* Each secret is replaced before the render, so the result needs no mask. */
#include "site_preview.h"

#include "escape.h"
#include "host_files.h"
#include "v3.h"

#define NEW_SECRET "(new secret)"

struct site_preview {
    struct offline before, after;
};

struct host_preview {
    struct host_files before, after;
};

/* ---- the values ---- */

/* A put may have changed a value of the site, and then the hosts render the value of the put. */
static void add_stored(struct offline *o, const struct tree *stored, const struct tree *except)
{
    for (const struct tree_entry *e = stored->entries; e < stored->entries + stored->n; e++) {
        if (!e->is_deleted && tree_find(except, e->key) == NULL) {
            tree_add(&o->keys, (struct tree_entry){.key = e->key, .value = e->value});
        }
    }
}

static void add_stand_ins(struct offline *o, const struct tree *keys, const char *text)
{
    const struct bytes marks = strbuf_bytes(&o->site.marks);
    _cleanup_tree_ struct tree stand_ins = {0};

    for (const struct tree_entry *e = keys->entries; e < keys->entries + keys->n; e++) {
        if (!e->is_deleted && secret_is_marked(marks, e->key)) {
            tree_add(&stand_ins, (struct tree_entry){.key = e->key, .value = bytes_str(text)});
        }
    }
    tree_add_all(&o->keys, &stand_ins);
}

struct site_preview *site_preview_new(const struct preview_input *input)
{
    struct site_preview *p = xmalloc(sizeof(*p));
    const struct tree nothing = {0};

    *p = (struct site_preview){.before.hides_time = true, .after.hides_time = true};
    offline_borrow(&p->after, input->after, input->marks, input->roster);
    offline_borrow(&p->before, input->before, strbuf_bytes(&p->after.site.marks), input->roster);
    p->before.has_secrets = p->after.has_secrets = true;
    add_stored(&p->before, input->stored, &nothing);
    add_stored(&p->after, input->stored, input->writes);
    add_stand_ins(&p->before, &input->after->secrets.values, SECRET_MASK);
    add_stand_ins(&p->before, &p->before.keys, SECRET_MASK);
    add_stand_ins(&p->after, &p->after.keys, SECRET_MASK);
    add_stand_ins(&p->after, input->writes, NEW_SECRET);
    return p;
}

void site_preview_free(struct site_preview *p)
{
    offline_deinit(&p->before);
    offline_deinit(&p->after);
    free(p);
}

/* ---- the files of a host ---- */

struct host_preview *host_preview_new(struct site_preview *p, struct host_facts host)
{
    struct host_preview *h = xmalloc(sizeof(*h));

    host_files_init(&h->before, &p->before, &host);
    host_files_init(&h->after, &p->after, &host);
    return h;
}

void host_preview_free(struct host_preview *h)
{
    host_files_deinit(&h->before);
    host_files_deinit(&h->after);
    free(h);
}

static bool exists(struct host_file v)
{
    return v.f != NULL && v.f->file->kind <= FILE_LINK;
}

static bool has_failed(const struct host_files *files, struct host_file v)
{
    return v.s != NULL && tree_find(&files->failed, bytes_str(v.s->name)) != NULL;
}

/* Whether the service reads something that only a host knows, such as its facts or the catalog. */
static bool reads_unknowns(const struct offline *site, const struct service *s)
{
    _cleanup_free_ char *name = xasprintf("%s/%s", s->group, s->name);
    const json_t *services;
    const char *unused;

    json_object_foreach(site->unknown, unused, services)
    {
        v3_for_each (service, services) {
            if (strcmp(json_string_value(service), name) == 0) {
                return true;
            }
        }
    }
    return false;
}

static void describe_mode(struct host_file old, struct host_file new, struct strbuf *out)
{
    const mode_t unset = (mode_t)-1, mode = new.f->attrs.mode;

    if (mode != unset && (!exists(old) || old.f->attrs.mode != mode)) {
        strbuf_printf(out, "  (mode %04o)", mode);
    }
}

struct file_preview host_preview_file(const struct host_preview *h, const char *dest)
{
    const struct host_file old = host_files_find(&h->before, bytes_str(dest));
    const struct host_file new = host_files_find(&h->after, bytes_str(dest));
    struct file_preview ret = {.action = "change"};

    if (has_failed(&h->before, new) || has_failed(&h->after, old)) {
        return ret;
    }
    if (!exists(new)) {
        ret.action = exists(old) || new.f != NULL ? "remove" : "change";
        ret.has_uncounted_lines = exists(old) || new.f != NULL;
        return ret;
    }
    if (!exists(old)) {
        ret.action = "add";
    }
    if (new.f->is_left_out || new.f->file->purpose != PURPOSE_SECTION) {
        return ret;
    }
    if (new.f->file->kind == FILE_LINK) {
        ret.has_uncounted_lines = true;
        strbuf_append_str(&ret.remark, " -> ");
        text_escape(&ret.remark, strbuf_bytes(&new.f->contents));
        return ret;
    }
    describe_mode(old, new, &ret.remark);
    host_file_hunks(old, new, &ret.hunks);
    ret.has_stand_ins = reads_unknowns(h->after.site, new.s);
    return ret;
}

void file_preview_deinit(struct file_preview *f)
{
    strbuf_deinit(&f->remark);
    strbuf_deinit(&f->hunks);
}
