/* Reads the files of confd's conf.d directory as confd reads them.
 *
 * Each file describes a single file with its commands. Files with the same reload command serve the
 * same program and become a single service. Names may be in any case. confd ignores unknown
 * names; Decree does too, and warns of likely mistakes. */
#include <errno.h>
#include <string.h>
#include <strings.h>

#include "log.h"
#include "service_impl.h"
#include "suggest.h"
#include "toml.h"

/* confd waits for ever. Here, a hanging check must not keep a service from its next change. */
enum { CONFD_CHECK_TIMEOUT_MS = 10 * 60 * 1000 };

static const struct {
    const char *name;
    enum toml_type type;
    const char *expected;
} known_names[] = {
    {"src", TOML_STRING, "a string in quotes"},
    {"dest", TOML_STRING, "a string in quotes"},
    {"keys", TOML_LIST, "a list, as [\"/a\", \"/b\"]"},
    {"prefix", TOML_STRING, "a string in quotes"},
    {"mode", TOML_STRING, "a string in quotes"},
    {"uid", TOML_INTEGER, "a number"},
    {"gid", TOML_INTEGER, "a number"},
    {"check_cmd", TOML_STRING, "a string in quotes"},
    {"reload_cmd", TOML_STRING, "a string in quotes"},
};

struct reader {
    const char *path;
    const struct toml *section; /* [template] */
    struct err *reterr;
};

static int fail_type(const struct reader *r, const struct toml *t, const char *expected)
{
    return err_set(r->reterr, -EINVAL, "%s:%d: %s is %s, not %s", r->path, t->line,
        t->name != NULL ? t->name : "a key", expected, toml_type_name(t->type));
}

static void tell_unknown_name(const struct reader *r, const struct toml *t)
{
    struct suggestion near = {0};

    for (size_t i = 0; i < ARRAY_SIZE(known_names); i++) {
        suggestion_offer(&near, t->name, known_names[i].name);
    }
    if (near.best != NULL) {
        log_warn("%s:%d: confd knows no '%s' and ignores it; did you mean '%s'?", r->path, t->line,
            t->name, near.best);
    } else {
        log_debug("%s:%d: '%s' is ignored, as by confd", r->path, t->line, t->name);
    }
}

static int check_types(const struct reader *r)
{
    for (size_t i = 0; i < r->section->n; i++) {
        const struct toml *t = r->section->at[i];
        size_t k = 0;

        while (k < ARRAY_SIZE(known_names) && strcasecmp(t->name, known_names[k].name) != 0) {
            k++;
        }
        if (k == ARRAY_SIZE(known_names)) {
            tell_unknown_name(r, t);
        } else if (t->type != known_names[k].type) {
            return fail_type(r, t, known_names[k].expected);
        }
        for (size_t j = 0; k < ARRAY_SIZE(known_names) && j < t->n; j++) { /* of keys */
            if (t->at[j]->type != TOML_STRING) {
                return fail_type(r, t->at[j], "a string in quotes");
            }
        }
    }
    return 0;
}

/* "" for a missing name. */
static const char *text_of(const struct reader *r, const char *name)
{
    const struct toml *t = toml_get(r->section, name);

    return t != NULL ? t->text : "";
}

/* -1 leaves the owner as it is. So does a missing name. */
static int get_id(const struct reader *r, const char *name, unsigned *ret)
{
    const struct toml *t = toml_get(r->section, name);

    if (t == NULL || t->number == -1) {
        return 0;
    }
    if (t->number < 0 || t->number >= UINT32_MAX) {
        return err_set(r->reterr, -EINVAL,
            "%s:%d: %s is a number from 0 to 4294967294; this is %lld", r->path, t->line, name,
            (long long)t->number);
    }
    *ret = (unsigned)t->number;
    return 0;
}

/* Without keys, the template sees all keys below the prefix. */
static void get_keys(const struct reader *r, struct service_file *f)
{
    const struct toml *list = toml_get(r->section, "keys");
    size_t n = list != NULL ? list->n : 0;
    char **keys = xcalloc(MAX(n, 1), sizeof(*keys));

    for (size_t i = 0; i < n; i++) {
        keys[i] = clean_key(list->at[i]->text, strlen(list->at[i]->text));
    }
    if (n == 0) {
        keys[n++] = xstrdup("");
    }
    service_file_set_keys(f, keys, n);
}

/* confd reads "644" as a decimal number, so that the owner cannot read the file. Nobody wants
 * this: digits are octal if they can be. Bits beyond 0777 have no effect with confd. */
static int get_mode(const struct reader *r, struct service_file *f)
{
    const char *text = text_of(r, "mode");
    const char *digits = text + (strncasecmp(text, "0o", 2) == 0 ? 2 : 0);
    char *end;
    unsigned long mode =
        strtoul(digits, &end, strspn(digits, "01234567") == strlen(digits) ? 8 : 0);

    if (text[0] == '\0') {
        return 0;
    }
    if (strchr("0123456789", digits[0]) == NULL || *end != '\0' || mode > UINT32_MAX) {
        return err_set(r->reterr, -EINVAL, "%s:%d: mode is octal, as \"0644\"; this is \"%s\"",
            r->path, toml_get(r->section, "mode")->line, text);
    }
    f->attrs.mode = (mode_t)(mode & 0777);
    return 0;
}

static int get_paths(const struct reader *r, const char *template_dir, struct service_file *f)
{
    const char *src = text_of(r, "src"), *dest = text_of(r, "dest");

    if (src[0] == '\0') {
        return err_set(r->reterr, -EINVAL, "%s:%d: [template] has no src, the name of its template",
            r->path, r->section->line);
    }
    service_file_set_src(f, template_dir, src);
    if (service_file_set_dest(f, dest) < 0) {
        return err_set(r->reterr, -EINVAL, "%s:%d: dest is the path of a file; this is \"%s\"",
            r->path, r->section->line, dest);
    }
    return 0;
}

static int get_commands(const struct reader *r, struct service *s)
{
    const char *check = text_of(r, "check_cmd"), *reload = text_of(r, "reload_cmd");
    _cleanup_err_ struct err e = {0};

    if (check[0] != '\0') {
        command_set_shell(&s->files[0].check, check);
        s->files[0].check.timeout_ms = CONFD_CHECK_TIMEOUT_MS;
    }
    if (reload[0] != '\0') {
        command_set_shell(&s->reload, reload);
    }
    if (command_try_expansion(&s->files[0].check, &e) < 0) {
        return err_set(r->reterr, -EINVAL, "%s:%d: %s", r->path,
            toml_get(r->section, "check_cmd")->line, e.text);
    }
    return 0;
}

static int read_template(
    const struct reader *r, const char *template_dir, const char *prefix, struct service *s)
{
    struct service_file *f = &s->files[0];

    if (check_types(r) < 0) {
        return -EINVAL;
    }
    prefix = prefix[0] != '\0' ? prefix : text_of(r, "prefix");
    f->prefix = clean_key(prefix, strlen(prefix));
    get_keys(r, f);
    if (get_paths(r, template_dir, f) < 0 || get_mode(r, f) < 0 ||
        get_id(r, "uid", &f->attrs.uid) < 0 || get_id(r, "gid", &f->attrs.gid) < 0 ||
        get_commands(r, s) < 0) {
        return -EINVAL;
    }
    service_set_scopes(s);
    return 0;
}

int service_parse_confd(const char *name, const char *path, struct bytes text,
    const char *template_dir, const char *prefix, struct service **ret, struct err *reterr)
{
    struct reader r = {.path = path, .reterr = reterr};
    struct toml *root = NULL;
    struct service *s;
    int rc = toml_parse(path, text, &root, reterr);

    *ret = NULL;
    if (rc < 0) {
        return rc;
    }
    r.section = toml_get(root, "template");
    if (r.section == NULL || r.section->type != TOML_TABLE) {
        toml_free(root);
        return err_set(reterr, -EINVAL, "%s: there is no section [template]", path);
    }
    s = service_new(name, text);
    s->is_confd = true;
    s->shrink_max_percent = 100;
    (void)service_add_file(s, path);
    rc = read_template(&r, template_dir, prefix, s);
    toml_free(root);
    *ret = rc == 0 ? s : service_free(s);
    return rc;
}

/* ---- files with the same reload command ---- */

struct member {
    struct service *service;
    size_t order;
};

static const char *reload_of(const struct service *s)
{
    return s->reload.argv != NULL ? s->reload.argv[2] : "";
}

static int by_reload(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    int c = strcmp(reload_of(x->service), reload_of(y->service));

    return c != 0 ? c : (x->order > y->order) - (x->order < y->order);
}

/* Moves the file of `from` into s. */
static void absorb(struct service *s, struct service *from_consume)
{
    uint64_t digests[] = {s->digest, from_consume->digest};

    decree_assert(from_consume->n_files == 1);
    LIST_ADD(s->files, s->n_files) = from_consume->files[0];
    from_consume->n_files = 0;
    s->digest = bytes_hash(bytes_make(digests, sizeof(digests)));
    service_free(from_consume);
}

size_t service_merge_confd(struct service **services, size_t n)
{
    _cleanup_free_ struct member *members = xcalloc(MAX(n, 1), sizeof(*members));
    size_t kept = 0;

    for (size_t i = 0; i < n; i++) {
        members[i] = (struct member){services[i], i};
    }
    qsort(members, n, sizeof(*members), by_reload);
    for (size_t i = 0; i < n; i++) {
        struct service *s = members[i].service;

        if (kept > 0 && s->reload.argv != NULL &&
            strcmp(reload_of(services[kept - 1]), reload_of(s)) == 0) {
            absorb(services[kept - 1], s);
        } else {
            services[kept++] = s;
        }
    }
    for (size_t i = 0; i < kept; i++) {
        service_set_scopes(services[i]);
    }
    return kept;
}
