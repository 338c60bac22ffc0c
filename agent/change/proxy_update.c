/* A difference helps only if the program runs with the previous files, which the undo log has.
 * An update is a part of its change, as a reload is. So after a crash in mid-update the service
 * owes a reload, and HAProxy comes to agree with its files. */
#include "proxy_update.h"

#include "haproxy_update.h"
#include "service_command.h"

enum { TIMEOUT_MS = 30 * 1000, FILE_BYTES_MAX = 64 * 1024 * 1024, CAUSE_BYTES_MAX = 400 };

static bool fail(struct proxy_update *u, enum update_outcome outcome, char *cause_consume)
{
    u->outcome = outcome;
    free(u->cause);
    u->cause = cause_consume;
    return false;
}

static bool append_text(struct strbuf *input, struct bytes text)
{
    strbuf_append_bytes(input, text);
    strbuf_append_char(input, '\0');
    return text.len == 0 || memchr(text.data, '\0', text.len) == NULL;
}

static bool is_replaced_text(const struct change_file *f)
{
    if (f->kind != CHANGE_REPLACE || f->is_lost) {
        return false;
    }
    return digest_is_of_regular_file(f->digest) && digest_is_of_regular_file(f->now.digest);
}

static bool append_file(struct proxy_update *u, const struct change *c, const struct change_file *f,
    struct strbuf *input)
{
    _cleanup_strbuf_ struct strbuf before = {0};

    if (!is_replaced_text(f)) {
        return fail(u, UPDATE_DIFFERENCE, xasprintf("%s is new, removed or a link", f->dest));
    }
    if (!change_file_is_known(f)) {
        return fail(u, UPDATE_UNSURE, xasprintf("%s was edited", f->dest));
    }
    if (file_read_at(c->log.fd, f->copy, FILE_BYTES_MAX, &before, NULL) < 0) {
        return fail(u, UPDATE_UNSURE, xasprintf("cannot read the previous %s", f->dest));
    }
    (void)append_text(input, bytes_str(f->dest));
    if (!append_text(input, strbuf_bytes(&before)) || !append_text(input, f->contents)) {
        return fail(u, UPDATE_DIFFERENCE, xasprintf("%s is not text", f->dest));
    }
    return true;
}

static enum update_outcome outcome_of(const struct hook_result *r)
{
    if (r->outcome == HOOK_EXITED && r->code == HAPROXY_OTHER_DIFFERENCE) {
        return UPDATE_DIFFERENCE;
    }
    return r->outcome == HOOK_EXITED && r->code == HAPROXY_OBSTACLE ? UPDATE_SETTING
                                                                    : UPDATE_SOCKET;
}

static char *cause_of(const struct hook_result *r)
{
    struct strbuf text = {0};

    if (hook_ok(r)) {
        return xstrdup("too many removed servers still have connections");
    }
    if (r->outcome == HOOK_EXITED) {
        strbuf_append(&text, r->output.data, MIN(r->output.len, (size_t)CAUSE_BYTES_MAX));
    } else {
        strbuf_append_str(&text, "the update ");
        hook_describe(r, &text);
    }
    return strbuf_take_cstr(&text);
}

static void on_helper(void *data, const struct hook_result *r)
{
    struct proxy_update *u = data;

    u->running = NULL;
    strbuf_clear(&u->memo);
    if (hook_ok(r) && !r->output_cut) {
        u->outcome = UPDATE_DONE;
        strbuf_append_bytes(&u->memo, r->output);
    } else {
        (void)fail(u, outcome_of(r), cause_of(r));
    }
    u->done(u);
}

bool proxy_update_start(struct proxy_update *u, const struct change *c)
{
    _cleanup_free_ char *helper = service_command_helper("decreed-agent");
    const char *const argv[] = {helper, HAPROXY_UPDATE_WORD, c->s->proxy.socket, NULL};
    _cleanup_strbuf_ struct strbuf input = {0};
    _cleanup_close_ int fd = -1;

    decree_assert(u->running == NULL && c->s->proxy.socket != NULL);
    if (c->is_owed || c->n_changed == 0) {
        return fail(u, UPDATE_UNSURE, xstrdup("an earlier change has not finished"));
    }
    (void)append_text(&input, strbuf_bytes(&u->memo));
    for (const struct change_file *f = c->files; f < c->files + c->n; f++) {
        if (f->kind != CHANGE_NONE && !append_file(u, c, f, &input)) {
            return false;
        }
        if (f->is_edited && !f->is_left_out) {
            return fail(u, UPDATE_UNSURE, xasprintf("%s was edited", f->dest));
        }
    }
    fd = file_in_memory(strbuf_bytes(&input)); /* without an input, the helper fails */
    u->running = hook_start(u->loop,
        &(struct hook_spec){.argv = argv, .in_fd = MAX(fd, 0), .timeout_ms = TIMEOUT_MS}, on_helper,
        u);
    return true;
}

void proxy_update_abandon(struct proxy_update *u)
{
    if (u->running != NULL) {
        hook_abandon(TAKE_PTR(u->running));
    }
}

void proxy_update_deinit(struct proxy_update *u)
{
    decree_assert(u->running == NULL);
    free(u->cause);
    strbuf_deinit(&u->memo);
}
