/* The names below [file NAME], [files NAME] and [tree NAME] for a file's kind, its place
 * and its owner. service_ini_names.c has their rows. */
#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>

#include "replace.h"
#include "service_ini.h"

static const char *const kind_names[] = {
    [FILE_TEMPLATE] = "src", [FILE_COPY] = "copy", [FILE_LINK] = "link", [FILE_ABSENT] = "absent"};

/* ---- the kind ---- */

static int set_kind(struct parser *p, enum file_kind kind)
{
    if (p->file->src != NULL) {
        return fail(p, "a section may have only one of src, copy, link and absent; it has '%s'",
            kind_names[p->file->kind]);
    }
    p->file->kind = kind;
    p->file->src_line = p->line;
    return 0;
}

/* The command reads these paths from a repository, to which strangers may commit. */
static int set_plain_path(struct parser *p, const char *value)
{
    _cleanup_free_ char *padded = xasprintf("/%s/", value);
    _cleanup_free_ char *files =
        xasprintf("%s/../" SERVICE_FILES_DIRECTORY, p->origin->template_dir);
    _cleanup_free_ char *path = text_replace(value, "{{ .name }}", SERVICE_SET_NAME);
    _cleanup_free_ char *rest =
        text_replace(path, SERVICE_SET_NAME, p->section == IN_FILES ? "" : SERVICE_SET_NAME);

    if (value[0] == '/' || strstr(padded, "/../") != NULL || strstr(rest, "{{") != NULL) {
        return fail(p,
            "%s must be a path below " SERVICE_FILES_DIRECTORY
            "/, without .. and braces, except for " SERVICE_SET_NAME " in a set; this is '%s'",
            p->row->name, value);
    }
    service_file_set_src(p->file, files, path);
    return 0;
}

int service_ini_set_src(struct parser *p, const char *value)
{
    if (set_kind(p, p->section == IN_TREE ? FILE_COPY : FILE_TEMPLATE) < 0) {
        return -EINVAL;
    }
    if (p->section == IN_TREE) {
        return set_plain_path(p, value);
    }
    service_file_set_src(p->file, p->origin->template_dir, value);
    return 0;
}

int service_ini_set_copy(struct parser *p, const char *value)
{
    return set_kind(p, FILE_COPY) < 0 ? -EINVAL : set_plain_path(p, value);
}

/* Yields the text, the caller's. Only a set has a name to fill in later. */
static int fill_in(struct parser *p, const char *value, char **ret)
{
    _cleanup_free_ char *rest = NULL;

    *ret = text_replace(value, "{{ .name }}", SERVICE_SET_NAME);
    (void)service_ini_fill_host(p, ret);
    rest = text_replace(*ret, SERVICE_SET_NAME, p->section == IN_FILES ? "" : SERVICE_SET_NAME);
    if (strstr(rest, "{{") == NULL) {
        return 0;
    }
    return p->section == IN_FILES
        ? fail(p,
              "the %s of a set knows only " SERVICE_SET_NAME " and " SERVICE_HOST_NAME
              "; this is '%s'",
              p->row->name, value)
        : fail(p, "a %s with {{...}} stands for many files and belongs below [files NAME]",
              p->row->name);
}

int service_ini_set_link(struct parser *p, const char *value)
{
    return set_kind(p, FILE_LINK) < 0 ? -EINVAL : fill_in(p, value, &p->file->src);
}

int service_ini_set_absent(struct parser *p, const char *value)
{
    const int meaning = ini_boolean(value);

    if (meaning < 0) {
        return fail(p, "absent must be yes or no; this is '%s'", value);
    }
    if (meaning == 1 && set_kind(p, FILE_ABSENT) < 0) {
        return -EINVAL;
    }
    p->file->src = meaning == 1 ? xstrdup("") : p->file->src;
    return 0;
}

/* ---- the entries of a set ---- */

static const char *skip_blanks(const char *text)
{
    return text + strspn(text, " \t");
}

int service_ini_set_filter(struct parser *p, const char *value)
{
    struct template_filter *filter = &p->file->filter;
    const size_t len = strcspn(value + 1, " \t.,=!|&<>");
    const char *rest = skip_blanks(value + 1 + len);

    filter->field = xstrndup(value + 1, len);
    filter->is_negated = strncmp(rest, "!=", 2) == 0;
    if (filter->is_negated || strncmp(rest, "==", 2) == 0) {
        const char *word = skip_blanks(rest + 2);

        filter->word = xstrndup(word, strcspn(word, " \t,=|&\"'"));
        rest = word[0] != '\0' ? word + strlen(filter->word) : rest;
    }
    if (len == 0 || rest[0] != '\0') {
        return fail(p,
            "for the entries of a set, when is .FIELD, .FIELD == WORD or .FIELD != WORD, without "
            "quotes; this is '%s'",
            value);
    }
    return 0;
}

/* ---- the place ---- */

int service_ini_set_dest(struct parser *p, const char *value)
{
    _cleanup_free_ char *dest = NULL;

    if (p->section == IN_TEMPLATE) { /* its braces have always been part of the name */
        dest = xstrdup(value);
        (void)service_ini_fill_host(p, &dest);
    } else if (fill_in(p, value, &dest) < 0) {
        return -EINVAL;
    }
    for (size_t len = strlen(dest); p->section == IN_TREE && len > 1 && dest[len - 1] == '/';) {
        dest[--len] = '\0';
    }
    if (value[0] != '/' || service_file_set_dest(p->file, dest) < 0) {
        return fail(p, "dest must be the absolute path of a %s; this is '%s'%s",
            p->section == IN_TREE ? "directory" : "file", value,
            value[0] != '/' ? ". Write the whole path, from / on" : "");
    }
    if (p->section == IN_FILES && strstr(p->file->dest, SERVICE_SET_NAME) == NULL) {
        return fail(p,
            "the dest of a set has " SERVICE_SET_NAME ", as /etc/app/" SERVICE_SET_NAME
            ".conf; this is '%s'",
            value);
    }
    return 0;
}

/* ---- owners and modes ---- */

/* chown takes 2^32 - 1 for "leave as it is". */
bool service_parse_id(const char *value, unsigned *ret)
{
    char *end;
    unsigned long n = strtoul(value, &end, 10);

    *ret = (unsigned)n;
    return isdigit((unsigned char)value[0]) && *end == '\0' && n < UINT32_MAX;
}

bool service_find_id(const char *name, bool is_group, unsigned *ret)
{
    const struct passwd *user;
    const struct group *group;

    if (service_parse_id(name, ret)) {
        return true;
    }
    user = is_group ? NULL : getpwnam(name);
    group = is_group ? getgrnam(name) : NULL;
    *ret = group != NULL ? group->gr_gid : user != NULL ? user->pw_uid : UINT32_MAX;
    return user != NULL || group != NULL;
}

static int take_absent_id(struct parser *p, enum file_id which, const char *name)
{
    const char *what = file_id_is_group(which) ? "group" : "user";
    _cleanup_free_ char *error = xasprintf("%s must be the name of a %s or a number; there is no "
                                           "%s '%s'. Correct it, or create the %s "
                                           "with a setup line below [service]",
        p->row->name, what, what, name, what);

    if (!p->origin->may_lack_owners) {
        return fail(p, "%s", error);
    }
    if (p->file->owners.error.cause == NULL) {
        p->file->owners.error = diagnostic_make(AT_LINE(p->path, p->line), "%s", error);
    }
    *file_id_in(&p->file->attrs, &p->file->dirs.attrs, which) = 0;
    p->file->owners.absent[which] = xstrdup(name);
    return 0;
}

/* The offset of these rows is an enum file_id. */
int service_ini_set_id(struct parser *p, const char *value)
{
    const enum file_id which = (enum file_id)p->row->offset;
    unsigned *id = file_id_in(&p->file->attrs, &p->file->dirs.attrs, which);

    if (strstr(value, "{{") != NULL) {
        *id = 0;
        return fill_in(p, value, &p->file->owners.patterns[which]);
    }
    if (p->origin->is_elsewhere && !service_parse_id(value, id)) {
        *id = 0;
    } else if (!service_find_id(value, file_id_is_group(which), id)) {
        return take_absent_id(p, which, value);
    }
    return 0;
}

/* The offset of these rows is true for directories. */
int service_ini_set_mode(struct parser *p, const char *value)
{
    char *end;
    unsigned long mode = strtoul(value, &end, 8);

    if (!isdigit((unsigned char)value[0]) || *end != '\0' || mode > ALLPERMS) {
        return fail(p, "%s must be octal, 0000 to 0777; this is '%s'", p->row->name, value);
    }
    if (mode > ACCESSPERMS) {
        return fail(p,
            "%s must be octal, 0000 to 0777; a configuration file must have no set-id bits",
            p->row->name);
    }
    *(p->row->offset != 0 ? &p->file->dirs.attrs.mode : &p->file->attrs.mode) = (mode_t)mode;
    return 0;
}

/* ---- the end of the section ---- */

/* The directories of a member belong to its owner. */
static void complete_directories(struct service_file *f)
{
    const char *name = strstr(f->dest, SERVICE_SET_NAME);

    f->makes_dir = f->makes_dir || f->tree != NULL || file_attrs_fields(&f->dirs.attrs) != 0;
    f->dirs.from = f->tree != NULL ? strlen(f->dest) : (size_t)(strrchr(f->dest, '/') - f->dest);
    f->tree_dest = f->tree != NULL ? xasprintf("%s/", f->dest) : NULL;
    if (f->each == NULL || !set_names_directory(f->dest)) {
        return;
    }
    f->dirs.from = (size_t)(name - f->dest) + 1;
    for (enum file_id i = ID_OWNER; i <= ID_GROUP; i++) {
        unsigned *id = file_id_in(&f->attrs, &f->dirs.attrs, i + ID_DIR_OWNER);

        if (*id == UINT32_MAX && f->owners.patterns[i] != NULL) {
            f->owners.patterns[i + ID_DIR_OWNER] = xstrdup(f->owners.patterns[i]);
        }
    }
}

int service_ini_complete_file(struct parser *p)
{
    struct service_file *f = p->file;
    const bool reads_no_keys = f->kind != FILE_TEMPLATE && f->each == NULL;

    if ((f->kind == FILE_LINK || f->kind == FILE_ABSENT) && file_attrs_fields(&f->attrs) != 0) {
        return fail(p, "a section with '%s' must have no owner, group or mode; remove these lines",
            kind_names[f->kind]);
    }
    if (reads_no_keys && (f->prefix != NULL || (p->n_keys > 0 && f->when == NULL))) {
        return fail(p, "a section with '%s' reads no keys; for a template, write src = NAME",
            kind_names[f->kind]);
    }
    f->attrs.mode = f->kind == FILE_LINK ? PLACE_LINK_MODE : f->attrs.mode;
    f->tree = p->section == IN_TREE ? xstrdup(f->name) : NULL;
    complete_directories(f);
    return 0;
}
