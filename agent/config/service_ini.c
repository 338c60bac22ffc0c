/* Reads a service from an INI file: sections in brackets, "name = value" below them.
 *
 * ini_file.h has the syntax. service_ini_names.c has the names.
 *
 * [template] is [service] and [file NAME] in one section, as release de43acf has it. It keeps the
 * defaults of that release: see begin_template. */
#include <errno.h>
#include <string.h>

#include "argv.h"
#include "health_option.h"
#include "page_urls.h"
#include "scope.h"
#include "service_ini.h"
#include "unit_file.h"
#include "unit_job.h"

enum { DRAIN_PERCENT = 25, WHOLE_PERCENT = 100 }; /* of the hosts, at a time */
enum { SHRINK_MAX_PERCENT = 50, SECOND_VERIFY_MS = 1000, VERIFY_INTERVAL_MS = 60 * 1000 };

/* ---- sections ---- */

static const char *const section_words[SECTIONS] = {[IN_FILE] = "file",
    [IN_FILES] = "files",
    [IN_TREE] = "tree",
    [IN_UNIT] = "unit",
    [IN_JOB] = "job"};

/* Of a section with a name; else IN_NOTHING. */
static enum section section_of(struct bytes word)
{
    for (enum section s = IN_FILE; s < IN_TEMPLATE; s++) {
        if (bytes_is(word, section_words[s])) {
            return s;
        }
    }
    return IN_NOTHING;
}

static int end_file(struct parser *p)
{
    struct service_file *f = p->file;
    bool has_keys = p->n_keys > 0 || f->prefix != NULL || f->each != NULL;
    _cleanup_free_ char *header = p->section == IN_TEMPLATE
        ? xstrdup("template")
        : xasprintf("%s %s", section_words[p->section], f->name);

    p->line = p->section_line;
    if (p->section == IN_UNIT && f->src == NULL && service_ini_enable_unit(p) < 0) {
        return -EINVAL;
    }
    if (f->src == NULL || f->dest == NULL || (p->section == IN_FILES && f->each == NULL)) {
        return fail(p, "the section [%s] has no '%s'", header,
            f->src == NULL        ? "src"
                : f->dest == NULL ? "dest"
                                  : "each");
    }
    f->line = p->line;
    if (service_ini_complete_file(p) < 0) {
        return -EINVAL;
    }
    if (f->prefix == NULL) {
        f->prefix = xstrdup("");
    }
    if (f->each != NULL) { /* the template reads at least the key of its file */
        char *each = TAKE_PTR(f->each);

        f->each = xasprintf("%s%s", f->prefix, each);
        if (service_ini_add_key(p, each) < 0) {
            return -EINVAL;
        }
    }
    if (p->n_keys == 0 && has_keys) {
        (void)service_ini_add_key(p, xstrdup(""));
    }
    if (f->when != NULL && service_ini_add_key(p, xstrdup(f->when)) < 0) {
        return -EINVAL;
    }
    if (f->instances != NULL && service_ini_add_key(p, xstrdup(f->instances)) < 0) {
        return -EINVAL;
    }
    if (service_ini_name_keys(p) < 0) {
        return -EINVAL;
    }
    service_file_set_keys(f, TAKE_PTR(p->keys), p->n_keys);
    p->n_keys = 0;
    return 0;
}

static int end_job(struct parser *p)
{
    if (service_ini_complete_timer(p) < 0 || end_file(p) < 0) {
        return -EINVAL;
    }
    return service_ini_add_job_service(p) < 0 ? -EINVAL : end_file(p);
}

static int end_section(struct parser *p)
{
    int line = p->line, rc = 0;

    if (p->section == IN_JOB) {
        rc = end_job(p);
    } else if (p->section >= IN_FILE) {
        rc = end_file(p);
    } else if (p->section == IN_SERVICE) {
        p->hook.keys = TAKE_PTR(p->keys);
        p->hook.n = p->n_keys;
        p->n_keys = 0;
    }
    if (rc == 0) {
        p->line = line;
    }
    return rc;
}

static int fail_section(struct parser *p, const char *header)
{
    if (section_of(bytes_str(header)) != IN_NOTHING) {
        return fail(p, "the section needs a name of its own, as [%s main]", header);
    }
    return fail(p,
        "unknown section [%s]; there are [service], [file NAME], [files NAME], [tree NAME], "
        "[unit NAME] and [job NAME]",
        header);
}

/* Its commands all know {{.dest}}, and have a time limit. It has no
 * rollout and no guard against shrinking, unless it asks for them. */
static int begin_template(struct parser *p, const char *header)
{
    if (strcmp(header, "template") != 0 ||
        (p->section != IN_NOTHING && p->section != IN_TEMPLATE)) {
        return fail(p,
            "[template] is a whole service with one file, and stands alone; "
            "for more, write [service] and [file NAME] instead");
    }
    if (p->section == IN_NOTHING) {
        p->section = IN_TEMPLATE;
        p->section_line = p->line;
        p->file = service_add_file(&p->s, p->s.name);
        p->s.reload.timeout_ms = p->s.verify.timeout_ms = COMMAND_TIMEOUT_MS;
        p->s.shrink_max_percent = 100;
    }
    return 0;
}

struct section_name {
    struct hmap_node node;
    const char *name; /* the file's */
};

static int add_section_file(struct parser *p, const char *name)
{
    const uint64_t hash = bytes_hash(bytes_str(name));
    struct section_name *taken;

    for (struct hmap_node *n = hmap_first(&p->section_names, hash); n; n = hmap_next_same(n)) {
        if (strcmp(container_of(n, struct section_name, node)->name, name) == 0) {
            return fail(p, "two sections have the name '%s'; choose another for one of them", name);
        }
    }
    p->file = service_add_file(&p->s, name);
    taken = xmalloc(sizeof(*taken));
    taken->name = p->file->name;
    hmap_insert(&p->section_names, &taken->node, hash);
    return 0;
}

static int begin_section(struct parser *p, const char *header)
{
    const char *name = header + strcspn(header, " \t");
    size_t len = (size_t)(name - header);

    if (p->section == IN_TEMPLATE || strcmp(header, "template") == 0) {
        return begin_template(p, header);
    }
    if (end_section(p) < 0) {
        return -EINVAL;
    }
    name += strspn(name, " \t");
    p->section = strcmp(header, "service") == 0 ? IN_SERVICE
        : name[0] == '\0'                       ? IN_NOTHING
                                                : section_of(bytes_make(header, len));
    if (p->section == IN_NOTHING) {
        return fail_section(p, header);
    }
    p->section_line = p->line;
    memset(p->seen, 0, sizeof(p->seen));
    if (p->section == IN_SERVICE) {
        bool is_second = p->has_service;

        p->has_service = true;
        return is_second ? fail(p, "there is a second section [service]") : 0;
    }
    if (p->s.n_files >= SERVICE_FILES_MAX) {
        return fail(p, "more than %d files of one service", SERVICE_FILES_MAX);
    }
    if (p->section == IN_JOB) {
        _cleanup_free_ char *header_name = xasprintf("job %s", name);

        return add_section_file(p, header_name) < 0 ? -EINVAL : service_ini_begin_job(p, name);
    }
    if (add_section_file(p, name) < 0) {
        return -EINVAL;
    }
    return p->section == IN_UNIT ? service_ini_begin_unit(p, name) : 0;
}

static int read_lines(struct parser *p, struct bytes text)
{
    _cleanup_ini_ struct ini ini;
    int rc = ini_init(&ini, p->path, text, p->reterr);

    while (rc == 0 && (rc = ini_next(&ini, p->reterr)) > 0) {
        p->line = ini.line;
        rc = rc == INI_SECTION ? begin_section(p, ini.name) : service_ini_take_pair(p, &ini);
    }
    return rc < 0 ? rc : end_section(p);
}

/* ---- the whole ---- */

/* After the swap the new file is at dest, so {{.src}} means dest too. */
static int expand_dest(struct parser *p, struct command *c)
{
    for (char **word = c->argv; *word != NULL; word++) {
        _cleanup_strbuf_ struct strbuf out = {0};
        _cleanup_err_ struct err e = {0};

        if (command_expand(*word, p->file->dest, p->file->dest, &out, &e) < 0) {
            return fail_with(p, &e);
        }
        free(*word);
        *word = strbuf_take_cstr(&out);
    }
    return 0;
}

/* Tells "nginx -s reload" and "/bin/kill 1" from "/opt/my app/reload", which may not exist yet. */
static bool is_quoted_whole(const char *command, bool is_elsewhere)
{
    size_t len = strlen(command);
    _cleanup_free_ char *inner = NULL, *first = NULL;
    struct stat st;

    if (strchr("\"'", command[0]) == NULL || strchr(command + 1, command[0]) != command + len - 1) {
        return false;
    }
    inner = xstrndup(command + 1, len - 2);
    first = xstrndup(inner, strcspn(inner, " \t"));
    return strcmp(first, inner) != 0 && (is_elsewhere || access(inner, X_OK) < 0) &&
        (strpbrk(first, "/$`") == NULL || strstr(inner, " -") != NULL ||
            strstr(inner, " /") != NULL ||
            (!is_elsewhere && stat(first, &st) == 0 && S_ISREG(st.st_mode)));
}

static int name_keys_of_urls(struct parser *p, const struct str_list *keys)
{
    for (size_t i = 0; i < keys->n; i++) {
        _cleanup_free_ char *clean = clean_key(keys->items[i], strlen(keys->items[i]));

        if (strcmp(clean, keys->items[i]) != 0) {
            return fail(
                p, "verify: '%s' is no single key; write it as /blog/domain", keys->items[i]);
        }
        if (service_ini_name_key(p, clean, false) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

static int split_urls(struct parser *p, const char *text, struct command *to)
{
    _cleanup_err_ struct err e = {0};

    if (page_urls_parse(text, &to->argv, &e) < 0) {
        return fail(p, "verify: %s", e.text);
    }
    to->has_urls = true;
    for (char **url = to->argv; *url != NULL; url++) {
        page_url_list_keys(*url, &to->keys);
    }
    return name_keys_of_urls(p, &to->keys);
}

static int split(struct parser *p, const struct command_line *from, struct command *to)
{
    _cleanup_err_ struct err e = {0};
    char **argv = NULL;

    if (from->text == NULL) {
        return 0;
    }
    p->line = from->line;
    if (to == &p->s.verify && page_urls_are_meant(from->text)) {
        return split_urls(p, from->text, to);
    }
    if (is_quoted_whole(from->text, p->origin->is_elsewhere)) {
        return fail(p, "quotes make the whole command the name of a program; remove the quotes");
    }
    if (p->is_shell && !unit_job_is_named(from->text)) {
        command_set_shell(to, from->text);
    } else if (argv_split(from->text, &argv, &e) == 0) {
        command_set(to, argv);
    } else {
        return fail(p, "the command cannot be split into words: %s", e.text);
    }
    if (!unit_job_is_named(to->argv[0])) {
        return p->section == IN_TEMPLATE && to != &p->s.check ? expand_dest(p, to) : 0;
    }
    if (unit_job_check(to->argv, &e) < 0) {
        return fail_with(p, &e);
    }
    return to != &p->s.check && unit_job_only_asks(to->argv) == (to == &p->s.verify)
        ? 0
        : fail(p, "%s belongs to %s", to->argv[0],
              unit_job_only_asks(to->argv) ? "verify" : "reload");
}

static bool has_single_file(const struct service *s)
{
    const struct service_file *first = &s->files[0];

    if (s->n_files > 1 && s->files[1].purpose == PURPOSE_SECTION) {
        return false;
    }
    if (first->purpose == PURPOSE_SETUP) {
        return false;
    }
    return first->each == NULL && first->tree == NULL && first->kind <= FILE_COPY;
}

/* A check with {{.src}} tests a single file. With several files, it could not say which. */
static int place_check(struct parser *p)
{
    struct service *s = &p->s;
    _cleanup_err_ struct err e = {0};

    if (p->check.text == NULL || strstr(p->check.text, "{{") == NULL) {
        return 0;
    }
    p->line = p->check.line;
    if (command_try_expansion(&s->check, &e) < 0) {
        return fail_with(p, &e);
    }
    if (service_owns_units(s)) {
        return fail(
            p, "a [unit] has its own check; in a further check, write the path of the file");
    }
    if (!has_single_file(s)) {
        return fail(p,
            "{{.src}} stands for a single file, but this service has several; the check "
            "sees all new files in their places: write the path of dest");
    }
    s->files[0].check = s->check;
    s->check = (struct command){.timeout_ms = s->check.timeout_ms};
    return 0;
}

/* Whether the files see a key of the scope. */
static bool overlaps(const struct service *s, const char *scope)
{
    const struct service_scopes *all = &s->parts.fixed;

    for (size_t i = 0; i < s->n_files; i++) {
        if (s->files[i].dialect == TEMPLATE_CONSUL && s->files[i].n_scopes == 0) {
            return true;
        }
    }
    for (size_t i = 0; i < all->n; i++) {
        if (scope_covers(bytes_str(scope), bytes_str(all->scopes[i]))) {
            return true;
        }
    }
    return scopes_cover(all->scopes, all->n, bytes_str(scope));
}

static int complete_marks(struct parser *p)
{
    struct service *s = &p->s;

    for (size_t i = 0; i < p->n_marks; i++) {
        if (!overlaps(s, p->marks[i].scope) && !p->origin->may_lack_keys) {
            p->line = p->marks[i].line;
            return fail(p,
                "%s names %s, which no file has in its keys; write the full key, with its prefix",
                p->marks[i].name, p->marks[i].scope);
        }
    }
    for (size_t i = 0; i < s->live.n; i++) {
        size_t k = 0;

        while (k < s->n_minimums && strcmp(s->minimums[k].scope, s->live.scopes[i]) != 0) {
            k++;
        }
        if (k == s->n_minimums) {
            LIST_ADD(s->minimums, s->n_minimums) =
                (struct service_minimum){xstrdup(s->live.scopes[i]), 1};
        }
    }
    s->live.n = s->live.n > 0 ? scopes_reduce(s->live.scopes, s->live.n) : 0;
    return 0;
}

static int split_own_reloads(struct parser *p)
{
    for (struct command_line *c = p->own_reloads; c < p->own_reloads + p->n_own_reloads; c++) {
        p->s.files[c->file].reloads_each =
            service_ini_mark_dest(&c->text, p->is_shell && !unit_job_is_named(c->text));
        p->s.files[c->file].reload.timeout_ms = p->s.reload.timeout_ms;
        if (split(p, c, &p->s.files[c->file].reload) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}

static int complete_restart(struct parser *p)
{
    struct service *s = &p->s;
    const struct command *reload = service_first_reload(s);

    s->restart.timeout_ms = s->reload.timeout_ms;
    if (p->restart.text != NULL) {
        return split(p, &p->restart, &s->restart);
    }
    if (reload != NULL && unit_job_is_named(reload->argv[0])) {
        command_set(&s->restart, unit_job_restart(reload->argv));
    }
    return 0;
}

/* Hosts that leave their balancers cannot all change at once, so such a rollout is a mistake. */
static int check_drain(struct parser *p)
{
    const struct rollout_policy rollout = p->s.rollout;
    const bool leaves_hosts_in = rollout.mode == ROLLOUT_COUNT ||
        (rollout.mode == ROLLOUT_PERCENT && rollout.width < WHOLE_PERCENT);

    if (!service_drains_host(&p->s) || !p->has_rollout || leaves_hosts_in) {
        return 0;
    }
    p->line = p->drain_line;
    return fail(p,
        "drain takes the whole host out, and this rollout would take all hosts out at once; "
        "remove the line rollout, or write rollout = 25%%");
}

static int check_health(struct parser *p)
{
    _cleanup_err_ struct err e = {};

    if (p->s.health == nullptr) {
        return 0;
    }
    if (!service_drains_host(&p->s)) {
        p->line = p->health_line;
        return fail(p,
            "health names the URL that a drain of the whole host makes fail, so it needs drain, "
            "and no announce");
    }
    if (health_option_check(p->s.health, p->s.verify.has_urls, &e) < 0) {
        p->line = p->health_line;
        return fail_with(p, &e);
    }
    return 0;
}

static int check_proxy(struct parser *p)
{
    if (p->proxy_line == 0 || p->s.reload.argv != NULL) {
        return 0;
    }
    p->line = p->proxy_line;
    return fail(p, "pidfile and update need a reload below [service]");
}

static bool may_restart(const struct service *s)
{
    for (size_t i = 0; i < s->n_files; i++) {
        const char *unit = s->files[i].unit;

        if (unit != NULL && !unit_name_is(unit, ".timer") && s->files[i].job == NULL) {
            return true;
        }
        if (s->files[i].reload.units.restarts) {
            return true;
        }
    }
    return s->reload.units.restarts;
}

/* Other hosts leave their balancers in reliance on this host. So it must notice its own failure as
 * soon as a balancer does, which is within a drain. */
static uint64_t default_verify_interval_ms(const struct service *s)
{
    constexpr uint64_t shortest_ms = 1000;

    if (!service_drains_host(s)) {
        return VERIFY_INTERVAL_MS;
    }
    return MIN(MAX(s->announce.drain_ms / 2, shortest_ms), (uint64_t)VERIFY_INTERVAL_MS);
}

static int complete(struct parser *p)
{
    struct service *s = &p->s;
    const struct command *reload;

    if (s->delays.verify_interval_ms == UINT64_MAX) {
        s->delays.verify_interval_ms = default_verify_interval_ms(s);
    }
    if (s->delays.quiet_max_ms == UINT64_MAX) { /* not given */
        s->delays.quiet_max_ms = 4 * s->delays.quiet_min_ms;
    } else if (s->delays.quiet_max_ms < s->delays.quiet_min_ms) {
        return fail(p, "quiet_max is shorter than quiet_min");
    }
    if (split(p, &p->check, &s->check) < 0 || split(p, &p->reload, &s->reload) < 0 ||
        split(p, &p->verify, &s->verify) < 0 || split_own_reloads(p) < 0) {
        return -EINVAL;
    }
    if (complete_restart(p) < 0 || check_drain(p) < 0 || check_health(p) < 0 ||
        check_proxy(p) < 0) {
        return -EINVAL;
    }
    if (service_ini_add_generated(p) < 0) {
        return -EINVAL;
    }
    reload = service_first_reload(s);
    if (s->verify.argv == NULL && reload != NULL && unit_job_is_named(reload->argv[0])) {
        command_set(&s->verify, unit_job_verification(reload->argv));
    }
    service_ini_complete_units(s);
    if (!p->has_rollout && service_is_told(s)) {
        s->rollout.mode = ROLLOUT_CANARY;
        s->rollout.is_paced = may_restart(s);
    }
    if (!p->has_rollout && service_is_told(s) && s->announce.drain_ms != 0) {
        s->rollout = (struct rollout_policy){.mode = ROLLOUT_PERCENT, .width = DRAIN_PERCENT};
    }
    s->rollout.is_chosen = p->has_rollout;
    if (s->rollout.mode != ROLLOUT_ALL && !service_has_hooks(s)) {
        return fail(p, "a rollout needs reload or verify, by which a host judges a change");
    }
    if (s->rollout.mode == ROLLOUT_ALL && (s->delays.settle_ms != 0 || s->order != NULL)) {
        return fail(p, "settle and order need a rollout, such as rollout = canary");
    }
    if (!announce_spec_complete(&s->announce)) {
        return fail(p, "an announcement needs both announce = NAME and announce_port = PORT");
    }
    service_ini_complete_hosts(p);
    service_set_scopes(s);
    return complete_marks(p) < 0 ? -EINVAL : place_check(p);
}

int service_parse_ini(const char *name, const char *path, struct bytes text,
    const struct service_origin *origin, struct service **ret, struct err *reterr)
{
    struct service *s = service_new(name, text);
    struct parser p = {.s = *s, .path = path, .origin = origin, .reterr = reterr};
    int rc;

    p.s.verify.timeout_ms = VERIFY_TIMEOUT_MS;
    p.s.delays.second_verify_ms = SECOND_VERIFY_MS;
    p.s.delays.verify_interval_ms = UINT64_MAX; /* not given */
    p.s.shrink_max_percent = SHRINK_MAX_PERCENT;
    p.s.delays.quiet_max_ms = UINT64_MAX;
    service_ini_set_group(&p, text);
    rc = read_lines(&p, text);
    if (rc == 0) {
        rc = complete(&p);
    }
    texts_free(p.keys, p.n_keys);
    texts_free(p.hook.keys, p.hook.n);
    strbuf_deinit(&p.setup);
    for (size_t i = 0; i < p.n_own_reloads; i++) {
        free(p.own_reloads[i].text);
    }
    for (struct hmap_node *n; (n = hmap_pop(&p.section_names)) != NULL;) {
        free(container_of(n, struct section_name, node));
    }
    hmap_deinit(&p.section_names);
    str_list_deinit(&p.only_on);
    free(p.own_reloads);
    free(p.marks);
    free(p.check.text);
    free(p.reload.text);
    free(p.verify.text);
    free(p.restart.text);
    *s = p.s;
    *ret = rc == 0 ? s : service_free(s);
    return rc;
}
