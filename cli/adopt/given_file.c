#include "given_file.h"

#include <sys/stat.h>

#include "file_hosts.h"
#include "link_mark.h"
#include "scope.h"
#include "secret_digest.h"
#include "site.h"
#include "site_keys.h"
#include "v3.h"

#define TEMPLATE_BEGIN "{{value \""
#define TEMPLATE_END "\" -}}\n"

static const char *const option_names[FILE_OPTIONS] = {"owner", "group", "mode"};

/* ---- places ---- */

static char *source_in_tree(const struct draft *d, const char *dest)
{
    return xasprintf("%s%s", d->source, dest + strlen(d->root));
}

char *given_source(const struct draft *d, const char *dest)
{
    v3_for_each (position, json_object_get(d->by_dest, dest)) {
        const char *copy = draft_option(d->sections[json_integer_value(position)], "copy");

        if (copy != NULL) {
            return xstrdup(copy);
        }
    }
    return source_in_tree(d, dest);
}

char *given_copy_path(const struct draft *d, const char *host, const char *source, bool is_link)
{
    const char *mark = is_link ? SITE_LINK_MARK : "";

    if (host == NULL) {
        return xasprintf("%s/" SITE_FILES_DIRECTORY "/%s%s", d->group, source, mark);
    }
    return xasprintf("%s/" SERVICE_HOSTS_DIRECTORY "/%s/%s%s", d->group, host, source, mark);
}

char *given_secret_template(const char *key)
{
    return xasprintf(TEMPLATE_BEGIN "%s" TEMPLATE_END, key);
}

char *given_secret_key(const struct draft *d, const struct draft_section *s)
{
    const size_t frame = strlen(TEMPLATE_BEGIN TEMPLATE_END);
    _cleanup_free_ char *path = NULL, *key = NULL, *again = NULL;
    struct bytes text;

    if (draft_option(s, "src") == NULL) {
        return NULL;
    }
    path = xasprintf("%s/templates/%s", d->group, draft_option(s, "src"));
    text = edited_get(&d->files, path);
    if (text.len <= frame) {
        return NULL;
    }
    key = xstrndup((const char *)text.data + strlen(TEMPLATE_BEGIN), text.len - frame);
    again = given_secret_template(key);
    if (!bytes_is(text, again) || strpbrk(key, "\"\\") != NULL || strstr(key, "/.") != NULL) {
        return NULL;
    }
    return bytes_starts_with(bytes_str(key), BYTES_LITERAL("/private/")) ? TAKE_PTR(key) : NULL;
}

char *given_secret_path(const char *host, const char *key)
{
    _cleanup_free_ char *whole =
        host != NULL ? xasprintf(SITE_HOST_VALUES "%s%s", host, key) : xstrdup(key);

    return xstrdup(whole + 1);
}

/* ---- sections ---- */

static bool has_only_options_of_adoption(const struct draft_section *s)
{
    static const char *const known[] = {"copy", "link", "src", "keys", "absent", "dest", "owner",
        "group", "mode", "dir_owner", "dir_group", "dir_mode", "mkdir", "only_on"};
    const json_t *unused;
    const char *name;

    json_object_foreach(s->options, name, unused)
    {
        if (names_find(known, ARRAY_SIZE(known), name) < 0) {
            return false;
        }
    }
    return true;
}

/* A fetched change would also reach the other dest. */
static bool shares_source(const struct draft *d, const struct draft_section *s)
{
    _cleanup_free_ char *usual = source_in_tree(d, s->dest);
    const char *copy = draft_option(s, "copy");

    if (copy == NULL || strcmp(copy, usual) == 0) {
        return false;
    }
    for (size_t i = 0; i < d->n_sections; i++) {
        const char *other = draft_option(d->sections[i], "copy");

        if (other != NULL && strcmp(other, copy) == 0 &&
            strcmp(d->sections[i]->dest, s->dest) != 0) {
            return true;
        }
    }
    return d->tree != NULL && scope_covers(bytes_str(d->source), bytes_str(copy));
}

bool given_file_is_handwritten(const struct draft *d, const char *dest)
{
    v3_for_each (position, json_object_get(d->by_dest, dest)) {
        const struct draft_section *s = d->sections[json_integer_value(position)];
        _cleanup_free_ char *key = given_secret_key(d, s);
        const bool is_template = draft_option(s, "src") != NULL && key == NULL;

        if (!s->is_removed &&
            (is_template || !has_only_options_of_adoption(s) || shares_source(d, s))) {
            return true;
        }
    }
    return draft_option(d->head, "when") != NULL || draft_option(d->tree, "when") != NULL;
}

bool given_file_has_secret(const struct draft *d, const char *dest)
{
    v3_for_each (position, json_object_get(d->by_dest, dest)) {
        const struct draft_section *s = d->sections[json_integer_value(position)];

        if (!s->is_removed && draft_option(s, "src") != NULL) {
            return true;
        }
    }
    return false;
}

/* ---- a host's file ---- */

static struct given_file find_in_layer(const struct draft *d, const char *host, const char *source)
{
    for (int is_link = 0; is_link <= 1; is_link++) {
        _cleanup_free_ char *path = given_copy_path(d, host, source, is_link);
        const struct bytes contents = edited_get(&d->files, path);

        if (contents.data != NULL) {
            return (struct given_file){.form = is_link ? FORM_LINK : FORM_FILE,
                .contents = contents,
                .is_own = host != NULL};
        }
    }
    return (struct given_file){0};
}

static struct given_file find_copy(const struct draft *d, const char *host, const char *source)
{
    const struct given_file own = find_in_layer(d, host, source);

    return own.form != FORM_NONE ? own : find_in_layer(d, NULL, source);
}

static struct given_file find_secret_in_layer(
    const struct draft *d, const char *host, const char *key)
{
    _cleanup_free_ char *path = given_secret_path(host, key), *whole = xasprintf("/%s", path);
    const struct tree_entry *live =
        d->digests != NULL ? tree_find(d->digests, bytes_str(whole)) : NULL;
    struct given_file f = {.form = FORM_FILE,
        .contents = edited_get(&d->secrets, path),
        .is_secret = true,
        .is_own = host != NULL};

    if (f.contents.data == NULL && live != NULL) {
        f.contents = live->value;
        f.is_digest = true;
    }
    return f;
}

static struct given_file follow_section(
    const struct draft *d, const struct draft_section *s, const char *host)
{
    _cleanup_free_ char *key = given_secret_key(d, s);

    if (key != NULL) {
        const struct given_file own = find_secret_in_layer(d, host, key);

        return own.contents.data != NULL ? own : find_secret_in_layer(d, NULL, key);
    }
    if (draft_option(s, "link") != NULL) {
        return (struct given_file){
            .form = FORM_LINK, .contents = bytes_str(draft_option(s, "link"))};
    }
    if (draft_option(s, "copy") != NULL) {
        struct given_file f = find_copy(d, host, draft_option(s, "copy"));

        if (f.form == FORM_LINK) { /* the agent refuses a link here, so it must fit no file */
            f = (struct given_file){.form = FORM_FILE};
        }
        return f;
    }
    return (struct given_file){0};
}

static mode_t mode_of(const char *text)
{
    return (mode_t)strtoul(text, NULL, 8);
}

/* tree: NULL unless the tree has the file too. */
static void set_options(
    struct given_file *f, const struct draft_section *section, const struct draft_section *tree)
{
    for (size_t i = 0; i < FILE_OPTIONS && f->form == FORM_FILE; i++) {
        const char *inherited = draft_option(tree, option_names[i]);
        const bool is_public_mode =
            i == OPTION_MODE && inherited != NULL && (mode_of(inherited) & S_IROTH) != 0;

        f->options[i] = draft_option(section, option_names[i]);
        if (f->options[i] == NULL && (section == NULL || !is_public_mode)) {
            f->options[i] = inherited;
        }
    }
}

struct given_file given_file_find(const struct draft *d, const char *host, const char *dest)
{
    _cleanup_free_ char *source = source_in_tree(d, dest);
    const struct draft_section *own = host != NULL ? draft_find(d, dest, host) : NULL;
    const struct draft_section *section = own != NULL ? own : draft_find(d, dest, NULL);
    const struct given_file of_tree =
        d->tree != NULL ? find_copy(d, host, source) : (struct given_file){0};
    struct given_file f = of_tree;

    if (given_file_is_handwritten(d, dest)) {
        return (struct given_file){.form = FORM_HANDWRITTEN};
    }
    if (section != NULL) {
        f = follow_section(d, section, host);
    }
    set_options(&f, section, of_tree.form != FORM_NONE ? d->tree : NULL);
    return f;
}

/* ---- comparing ---- */

bool given_contents_equal(const struct given_file *a, const struct given_file *b)
{
    if (a->form != b->form || a->form == FORM_NONE || a->form == FORM_HANDWRITTEN) {
        return a->form == b->form;
    }
    if (a->contents.data == NULL || b->contents.data == NULL) {
        return false;
    }
    if (a->is_digest == b->is_digest) {
        return bytes_eq(a->contents, b->contents);
    }
    return a->is_digest ? secret_digest_matches(a->contents, b->contents)
                        : secret_digest_matches(b->contents, a->contents);
}

static bool option_fits(enum file_option which, const char *given, const char *present)
{
    if (given == NULL || present == NULL) {
        return given == NULL;
    }
    return which == OPTION_MODE ? mode_of(given) == mode_of(present) : strcmp(given, present) == 0;
}

bool given_file_fits(const struct given_file *given, const struct given_file *present)
{
    for (enum file_option i = 0; i < FILE_OPTIONS; i++) {
        if (!option_fits(i, given->options[i], present->options[i])) {
            return false;
        }
    }
    return given_contents_equal(given, present);
}
