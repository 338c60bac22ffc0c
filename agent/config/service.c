/* The parts of a service, whatever kind of file describes it. */
#include "service_impl.h"

#include <errno.h>

#include "argv.h"
#include "gopath.h"
#include "hook.h"
#include "reload_guard.h"
#include "scope.h"
#include "service_job.h"
#include "signed_values.h"
#include "template.h"

struct service *service_new(const char *name, struct bytes text)
{
    struct service *s = xcalloc(1, sizeof(*s));

    *s = (struct service){
        .name = xstrdup(name),
        .check.timeout_ms = COMMAND_TIMEOUT_MS,
        .min_instances.count = -1,
        .digest = bytes_hash(text),
    };
    return s;
}

struct service_file *service_add_file(struct service *s, const char *name)
{
    LIST_ADD(s->files, s->n_files) = (struct service_file){
        .name = xstrdup(name),
        .attrs = {.mode = (mode_t)-1, .uid = (uid_t)-1, .gid = (gid_t)-1},
        .dirs.attrs = {.mode = (mode_t)-1, .uid = (uid_t)-1, .gid = (gid_t)-1},
        .check.timeout_ms = COMMAND_TIMEOUT_MS,
    };
    return &s->files[s->n_files - 1];
}

/* Joins the paths, and removes empty, "." and ".." components. The caller's. */
static char *join(const char *dir, const char *path)
{
    _cleanup_free_ char *whole = xasprintf("%s/%s", dir, path);
    struct strbuf clean = {0};

    path_clean(&clean, bytes_str(whole));
    return strbuf_take_cstr(&clean);
}

void service_file_set_src(struct service_file *f, const char *template_dir, const char *src)
{
    decree_assert(f->src == NULL);
    f->src = join(template_dir, src);
}

int service_file_set_dest(struct service_file *f, const char *dest)
{
    _cleanup_free_ char *cwd = dest[0] != '/' ? getcwd(NULL, 0) : NULL;
    const char *slash = strrchr(dest, '/'), *name = slash != NULL ? slash + 1 : dest;

    decree_assert(f->dest == NULL);
    if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ||
        strlen(name) > SERVICE_FILE_NAME_MAX) {
        return -EINVAL;
    }
    f->dest = join(cwd != NULL ? cwd : "", dest);
    return 0;
}

char *clean_key(const char *text, size_t len)
{
    struct strbuf out = {0};

    strbuf_append_char(&out, '/');
    for (size_t i = 0; i < len; i++) {
        if (text[i] != '/' || out.data[out.len - 1] != '/') {
            strbuf_append_char(&out, text[i]);
        }
    }
    if (out.data[out.len - 1] == '/') {
        out.len--;
    }
    return strbuf_take_cstr(&out);
}

void service_file_set_keys(struct service_file *f, char **keys_consume, size_t n)
{
    decree_assert(f->prefix != NULL);
    for (size_t i = 0; i < n; i++) {
        char *key = keys_consume[i];

        keys_consume[i] = xasprintf("%s%s", f->prefix, key[0] != '\0' ? key : "/");
        free(key);
    }
    f->scopes = keys_consume;
    f->n_scopes = n > 0 ? scopes_reduce(keys_consume, n) : 0;
}

void service_set_host(struct service *s, const char *host)
{
    _cleanup_free_ char *part = xasprintf("/%s/", host);

    for (size_t i = 0; i < s->named.n && s->group == NULL; i++) {
        _cleanup_free_ char *prefix = scope_below(s->named.scopes[i]);

        if (strstr(prefix, part) != NULL &&
            !scopes_cover(s->own.scopes, s->own.n, bytes_str(s->named.scopes[i]))) {
            LIST_ADD(s->own.scopes, s->own.n) = xstrdup(s->named.scopes[i]);
        }
    }
}

void command_set_shell(struct command *c, const char *line)
{
    decree_assert(c->argv == NULL);
    c->argv = xcalloc(4, sizeof(char *));
    c->argv[0] = xstrdup("/bin/sh");
    c->argv[1] = xstrdup("-c");
    c->argv[2] = xstrdup(line);
    c->units = unit_command_read(c->argv);
}

int command_expand(
    const char *word, const char *src, const char *dest, struct strbuf *ret, struct err *reterr)
{
    static const char *const fields[] = {"src", "dest"};
    const char *const values[] = {src, dest};
    _cleanup_err_ struct err e = {0};
    int rc =
        template_expand("command", bytes_str(word), ARRAY_SIZE(fields), fields, values, ret, &e);

    /* "<no value>" stands for an unknown field. No command wants it. */
    return rc == 0 && strstr(strbuf_cstr(ret), "<no value>") == NULL
        ? 0
        : err_set(reterr, -EINVAL,
              "a check knows {{.src}}, the new file, and {{.dest}}; this is '%s'%s%s", word,
              rc < 0 ? ": " : "", rc < 0 ? e.text : "");
}

int command_try_expansion(const struct command *c, struct err *reterr)
{
    int rc = 0;

    for (char *const *word = c->argv; word != NULL && *word != NULL && rc == 0; word++) {
        _cleanup_strbuf_ struct strbuf out = {0};

        rc = strstr(*word, "{{") != NULL ? command_expand(*word, "/src", "/dest", &out, reterr) : 0;
    }
    return rc;
}

void texts_free(char **texts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        free(texts[i]);
    }
    free(texts);
}

void service_file_deinit(struct service_file *f)
{
    free(f->name);
    free(f->src);
    free(f->dest);
    free(f->each);
    free(f->when);
    str_list_deinit(&f->hosts.only_on);
    str_list_deinit(&f->hosts.with_copy);
    free(f->tree);
    free(f->tree_dest);
    free(f->unit);
    free(f->instances);
    service_job_unref(f->job);
    free(f->name_field);
    free(f->filter.field);
    free(f->filter.word);
    for (size_t i = 0; i < FILE_IDS; i++) {
        free(f->owners.patterns[i]);
        free(f->owners.absent[i]);
    }
    diagnostic_deinit(&f->owners.error);
    buf_unref(f->copy);
    tree_deinit(&f->named_copies);
    command_set(&f->reload, NULL);
    free(f->left_delimiter);
    free(f->right_delimiter);
    texts_free(f->taken.names, f->taken.n);
    free(f->prefix);
    texts_free(f->scopes, f->n_scopes);
    command_set(&f->check, NULL);
    template_free(f->template);
}

struct service *service_ref(const struct service *s)
{
    struct service *ret = (struct service *)(uintptr_t)s;

    ret->n_refs++;
    return ret;
}

struct service *service_free(struct service *s)
{
    if (s != NULL && s->n_refs > 0) {
        s->n_refs--;
    } else if (s != NULL) {
        for (size_t i = 0; i < s->n_files; i++) {
            service_file_deinit(&s->files[i]);
        }
        free(s->files);
        texts_free(s->scopes, s->n_scopes);
        texts_free(s->named.scopes, s->named.n);
        texts_free(s->live.scopes, s->live.n);
        texts_free(s->own.scopes, s->own.n);
        for (size_t i = 0; i < s->n_minimums; i++) {
            free(s->minimums[i].scope);
        }
        free(s->minimums);
        command_set(&s->check, NULL);
        command_set(&s->reload, NULL);
        command_set(&s->verify, NULL);
        command_set(&s->restart, NULL);
        texts_free(s->layers.scopes, s->layers.n);
        service_scopes_clear(&s->parts.fixed);
        service_scopes_clear(&s->parts.grown);
        service_scopes_clear(&s->parts.values);
        service_scopes_clear(&s->parts.catalog);
        (void)signed_values_unref(s->signed_values);
        free(s->group);
        free(s->when);
        free(s->overrides);
        free(s->host);
        free(s->order);
        free(s->health);
        free(s->proxy.pidfile);
        free(s->proxy.socket);
        announce_spec_deinit(&s->announce);
        free(s->name);
        free(s);
    }
    return NULL;
}

const struct command *service_first_reload(const struct service *s)
{
    for (size_t i = 0; i < s->n_files && s->reload.argv == NULL; i++) {
        if (s->files[i].reload.argv != NULL) {
            return &s->files[i].reload;
        }
    }
    return s->reload.argv != NULL ? &s->reload : NULL;
}

static bool has_own_reloads_of(const struct service *s, const struct service *other)
{
    bool ret = true;

    for (const struct service_file *f = other->files; ret && f < other->files + other->n_files;
        f++) {
        ret = f->reload.argv == NULL;
        for (size_t i = 0; i < s->n_files && !ret; i++) {
            ret = argv_equal(s->files[i].reload.argv, f->reload.argv);
        }
    }
    return ret;
}

bool service_acts_alike(const struct service *a, const struct service *b)
{
    return has_own_reloads_of(a, b) && has_own_reloads_of(b, a) &&
        argv_equal(a->reload.argv, b->reload.argv) &&
        announce_spec_equal(&a->announce, &b->announce);
}

bool service_checks_alike(const struct service *a, const struct service *b)
{
    return argv_equal(a->check.argv, b->check.argv) &&
        argv_equal(a->files[0].check.argv, b->files[0].check.argv);
}

const char *service_proxy_program(const struct service *s)
{
    const struct command *commands[] = {&s->reload, &s->check, &s->files[0].check};
    const char *program = NULL;

    for (size_t i = 0; i < ARRAY_SIZE(commands) && program == NULL; i++) {
        program = reload_guard_program_of(commands[i]->argv);
    }
    return program;
}

bool service_equal(const struct service *a, const struct service *b)
{
    return strcmp(a->name, b->name) == 0 && a->digest == b->digest;
}

const struct service_file *service_file_for(const struct service *s, enum file_purpose purpose)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].purpose == purpose) {
            return &s->files[i];
        }
    }
    return NULL;
}

struct bytes service_setup(const struct service *s)
{
    const struct service_file *last = &s->files[s->n_files - 1];

    return last->purpose == PURPOSE_SETUP ? buf_bytes(last->copy) : (struct bytes){0};
}

void service_file_set_text(struct service_file *f, struct bytes text)
{
    struct strbuf copy = strbuf_begin_buf(0);

    strbuf_append_bytes(&copy, text);
    f->kind = FILE_COPY;
    f->copy = strbuf_take_buf(&copy);
}

void service_file_take_absent_id(
    struct service_file *f, const struct service_file *from, enum file_id id)
{
    if (from->owners.absent[id] == NULL) {
        return;
    }
    f->owners.absent[id] = xstrdup(from->owners.absent[id]);
    if (f->owners.error.cause == NULL) {
        f->owners.error = diagnostic_copy(&from->owners.error);
    }
}

bool service_has_conditions(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].when != NULL) {
            return true;
        }
    }
    return s->when != NULL;
}

bool service_is_for_others(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (!s->files[i].hosts.is_off) {
            return false;
        }
    }
    return s->n_files > 0;
}

bool service_owns_units(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].unit != NULL) {
            return true;
        }
    }
    return false;
}

bool service_is_told(const struct service *s)
{
    return service_first_reload(s) != NULL || service_owns_units(s);
}

bool service_drains_host(const struct service *s)
{
    return s->announce.drain_ms != 0 && s->announce.texts[ANNOUNCE_SERVICE] == NULL;
}

bool service_reads_shapes(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].reads_shapes) {
            return true;
        }
    }
    return service_has_conditions(s) || s->verify.keys.n > 0;
}

bool service_calls(const struct service *s, const char *function)
{
    for (size_t i = 0; i < s->n_files; i++) {
        if (template_calls(s->files[i].template, function)) {
            return true;
        }
    }
    return false;
}
