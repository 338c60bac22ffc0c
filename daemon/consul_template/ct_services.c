/* Templates with the same command serve the same program, and become one service: it has one
 * reload, and its files go back together. In exec mode the templates without a command are one
 * service too. A service is called after its first file. */
#include "ct_services.h"

#include <errno.h>
#include <inttypes.h>

#include "address.h"
#include "argv.h"
#include "config_loader.h"
#include "crc32c.h"
#include "ct_commands.h"
#include "template.h"

struct maker {
    const struct ct_block *top, *b; /* b is the present template */
    struct services_config *c;
    struct err *reterr;
};

static int fail(const struct maker *m, enum ct_id id, const char *what)
{
    return err_set(m->reterr, -EINVAL, "%s: %s",
        m->b->values[id] != NULL ? m->b->values[id]->origin : m->b->origin, what);
}

/* A change of a setting must change the digest of the service. */
static void digest_settings(struct service *s, const struct ct_block *b)
{
    for (size_t id = 0; id < CT_END; id++) {
        for (const struct ct_value *v = b->values[id]; v != NULL; v = v->next) {
            s->digest = s->digest * 31 + id + bytes_hash(bytes_str(v->text));
        }
    }
}

/* ---- the file ---- */

static int check_functions(const struct maker *m, const struct template *t)
{
    for (const struct ct_value *v = m->b->values[CT_FUNCTION_DENY]; v != NULL; v = v->next) {
        if (template_calls(t, v->text)) {
            return err_set(m->reterr, -EINVAL, "%s: the template calls %s", v->origin, v->text);
        }
    }
    return ct_text(m->b, CT_SANDBOX, NULL) != NULL && template_calls(t, "file")
        ? fail(m, CT_SANDBOX, "Decree has no sandbox for the function file; remove one of the two")
        : 0;
}

static int read_template(const struct maker *m, struct service *s, struct service_file *f)
{
    const char *source = ct_text(m->b, CT_SOURCE, NULL);
    const struct template_syntax syntax = {.dialect = TEMPLATE_CONSUL,
        .left_delimiter = ct_text(m->b, CT_LEFT, ct_text(m->top, CT_DEFAULT_LEFT, NULL)),
        .right_delimiter = ct_text(m->b, CT_RIGHT, ct_text(m->top, CT_DEFAULT_RIGHT, NULL)),
        .fails_on_missing_field = ct_number(m->b, CT_STRICT, 0) != 0};
    _cleanup_strbuf_ struct strbuf text = {0};

    strbuf_append_str(&text, ct_text(m->b, CT_CONTENTS, ""));
    if ((source != NULL) == (text.len > 0)) {
        return fail(m, CT_SOURCE, "a template needs either source or contents");
    }
    f->src = xstrdup(source != NULL ? source : "contents");
    if ((source != NULL &&
            (config_trust_check_file(source, m->reterr) < 0 ||
                file_read(source, CONFIG_TEMPLATE_MAX, &text, m->reterr) < 0)) ||
        template_parse_as(f->src, strbuf_bytes(&text), &syntax, &f->template, m->reterr) < 0) {
        err_prefix(m->reterr, "%s", m->b->origin);
        return -EBADMSG;
    }
    s->templates_digest += crc32c(0, text.data, text.len);
    s->digest += bytes_hash(strbuf_bytes(&text));
    return check_functions(m, f->template);
}

static int set_id(const struct maker *m, enum ct_id id, unsigned *ret)
{
    const char *name = ct_text(m->b, id, "-1");

    return strcmp(name, "-1") == 0 || service_find_id(name, id == CT_GROUP, ret)
        ? 0
        : fail(m, id, "this host knows no such name; create it, or write a number");
}

static int add_file(const struct maker *m, struct service *s)
{
    const char *dest = ct_text(m->b, CT_DESTINATION, "");
    bool writes = ct_number(m->top, CT_DRY, 0) == 0 && ct_number(m->top, CT_PARSE_ONLY, 0) == 0;
    _cleanup_free_ char *nowhere = xasprintf("/dev/null/%s", s->name);
    struct service_file *f = service_add_file(s, dest);

    f->prefix = xstrdup("");
    f->makes_dir = ct_number(m->b, CT_CREATE_DIRS, 1) != 0;
    f->keeps_backup = ct_number(m->b, CT_BACKUP, 0) != 0;
    f->check.argv = ct_command(m->b, CT_CHECK);
    if (ct_number(m->b, CT_PERMS, 0) != 0) {
        f->attrs.mode = (mode_t)ct_number(m->b, CT_PERMS, 0);
    }
    if (service_file_set_dest(f, writes || dest[0] != '\0' ? dest : nowhere) < 0) {
        return fail(m, CT_DESTINATION, "the destination must be the path of a file");
    }
    if (claims_find(&m->c->claims, f->dest) != NULL) {
        return fail(m, CT_DESTINATION, "an earlier template has this destination; remove one");
    }
    claims_add(&m->c->claims, f->dest, s->name);
    if (command_try_expansion(&f->check, m->reterr) < 0) {
        err_prefix(m->reterr, "%s", m->b->values[CT_CHECK]->origin);
        return -EINVAL;
    }
    if (set_id(m, CT_USER, &f->attrs.uid) < 0 || set_id(m, CT_GROUP, &f->attrs.gid) < 0) {
        return -EINVAL;
    }
    return read_template(m, s, f);
}

/* ---- the service ---- */

/* The longest times of its templates count. */
static int add_times(const struct maker *m, struct service *s)
{
    const struct ct_block *wait = m->b->values[CT_WAIT_MIN] != NULL ? m->b : m->top;
    uint64_t min_ms = ct_number(wait, CT_WAIT_MIN, 0);
    uint64_t max_ms = ct_number(wait, CT_WAIT_MAX, 4 * min_ms);
    uint64_t limit_ms =
        ct_number(m->b, CT_EXEC_TIMEOUT, ct_number(m->b, CT_COMMAND_TIMEOUT, COMMAND_TIMEOUT_MS));

    if (max_ms < min_ms) {
        return err_set(m->reterr, -EINVAL, "%s: the longest wait is shorter than the shortest",
            wait->values[CT_WAIT_MAX]->origin);
    }
    if (ct_number(wait, CT_WAIT_ENABLED, 1) != 0) {
        s->delays.quiet_min_ms = MAX(s->delays.quiet_min_ms, min_ms);
        s->delays.quiet_max_ms = MAX(s->delays.quiet_max_ms, max_ms);
    }
    if (s->n_files == 0 || s->reload.timeout_ms != 0) { /* 0 is no limit */
        s->reload.timeout_ms = limit_ms != 0 ? MAX(s->reload.timeout_ms, limit_ms) : 0;
    }
    return 0;
}

static int add_verify(const struct maker *m, struct service *s)
{
    char **argv = ct_command(m->b, CT_VERIFY);
    bool differs = s->verify.argv != NULL && !argv_equal(s->verify.argv, argv);

    if (argv == NULL) {
        return 0;
    }
    command_set(&s->verify, argv);
    s->verify.timeout_ms =
        MAX(s->verify.timeout_ms, ct_number(m->b, CT_VERIFY_TIMEOUT, VERIFY_TIMEOUT_MS));
    return differs ? fail(m, CT_VERIFY, "templates with the same command have one verify") : 0;
}

static int add_rollout(const struct maker *m, struct service *s)
{
    const struct rollout_policy before = s->rollout;

    if (m->b->values[CT_ROLLOUT] == NULL) {
        return 0;
    }
    if (!rollout_policy_parse(ct_text(m->b, CT_ROLLOUT, ""), &s->rollout)) {
        return fail(m, CT_ROLLOUT, "write canary, all, a number of hosts or a share such as 25%");
    }
    if (before.mode != ROLLOUT_ALL &&
        (before.mode != s->rollout.mode || before.width != s->rollout.width)) {
        return fail(m, CT_ROLLOUT, "templates with the same command have one rollout");
    }
    return s->rollout.mode == ROLLOUT_ALL || service_has_hooks(s) || ct_has_program(m->top)
        ? 0
        : fail(m, CT_ROLLOUT, "a host judges a change by command or verify; add one of them");
}

static char *new_name(const struct maker *m)
{
    const char *dest = ct_text(m->b, CT_DESTINATION, "template");
    const char *base = strrchr(dest, '/') != NULL ? strrchr(dest, '/') + 1 : dest;
    _cleanup_free_ char *name = xasprintf("%.100s", base + strspn(base, "."));
    bool is_taken = name[0] == '\0';

    for (size_t i = 0; i < m->c->n && !is_taken; i++) {
        is_taken = strcmp(m->c->services[i]->name, name) == 0;
    }
    if (is_taken && ct_text(m->b, CT_DESTINATION, NULL) == NULL) {
        return xasprintf("%s-%zu", name, m->c->n);
    }
    return is_taken ? xasprintf("%s-%08" PRIx32, name, crc32c(0, dest, strlen(dest)))
                    : TAKE_PTR(name);
}

static struct service *find_service(const struct maker *m)
{
    char **reload = ct_reload_command(m->b);
    bool shares = (reload != NULL || ct_has_program(m->top)) && ct_number(m->top, CT_DRY, 0) == 0 &&
        ct_text(m->b, CT_DESTINATION, NULL) != NULL;
    _cleanup_free_ char *name = NULL;
    struct service *s;

    for (size_t i = 0; i < m->c->n && shares; i++) {
        if (argv_equal(m->c->services[i]->reload.argv, reload)) {
            argv_free(reload);
            return m->c->services[i];
        }
    }
    name = new_name(m);
    s = service_new(name, bytes_str(name));
    command_set(&s->reload, reload);
    s->host = host_facts_copy(
        &(struct host_facts){.name = ct_text(m->top, CT_NAME, address_host_name())});
    s->is_confd = true;
    s->repairs_drift = true;
    s->reports_output = ct_text(m->top, CT_ENDPOINTS, NULL) == NULL; /* then only to the log */
    s->shrink_max_percent = 100;
    digest_settings(s, m->top);
    LIST_ADD(m->c->services, m->c->n) = s;
    return s;
}

/* Adds the settings of a template block to the service that the block belongs to. */
static int add_block(const struct maker *m)
{
    struct service *service = find_service(m);
    int rc = add_times(m, service);

    digest_settings(service, m->b);
    if (rc < 0) {
        return rc;
    }
    rc = add_verify(m, service);
    if (rc < 0) {
        return rc;
    }
    rc = add_rollout(m, service);
    if (rc < 0) {
        return rc;
    }
    return add_file(m, service);
}

int ct_make_services(const struct ct_settings *s, struct services_config *ret, struct err *reterr)
{
    *ret = (struct services_config){0};
    for (size_t i = 0; i < s->n_templates; i++) {
        const struct maker m = {&s->top, &s->templates[i], ret, reterr};
        const int rc = add_block(&m);

        if (rc < 0) {
            services_config_deinit(ret);
            return rc;
        }
    }
    for (size_t i = 0; i < ret->n; i++) {
        service_set_scopes(ret->services[i]);
    }
    return 0;
}
