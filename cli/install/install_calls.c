/* Calls the functions of steps.sh: as root on a host, or on the workstation. Each argument is
 * quoted, and all of them travel on standard input. */
#include <signal.h>
#include <stdarg.h>

#include "cert.h"
#include "child.h"
#include "commands.h"
#include "escape.h"
#include "file.h"
#include "installer.h"
#include "shell_word.h"
#include "tunnel.h"

#define UNPACK "tar -x -C /usr/local/lib/decree.new -f -"

enum { PARALLEL_MAX = 10 }; /* sshd on a jump host drops further new connections */

static const unsigned char steps_text[] = {
#embed "steps.sh"
};

static volatile sig_atomic_t is_interrupted;

static void on_interrupt(int number _unused_)
{
    is_interrupted = 1;
}

void install_catch_interrupts(void)
{
    const struct sigaction once = {.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND};

    (void)sigaction(SIGINT, &once, NULL);
    (void)sigaction(SIGTERM, &once, NULL);
}

bool install_is_interrupted(void)
{
    return is_interrupted;
}

void install_forget_interrupt(void)
{
    is_interrupted = 0;
}

bool install_fail(const char *format, ...)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    va_list ap;

    va_start(ap, format);
    strbuf_vprintf(&text, format, ap);
    va_end(ap);
    text_printf(stderr, "install-hosts: %s\n", strbuf_cstr(&text));
    return false;
}

struct texts install_words(struct installer *x, const char *const *words)
{
    struct texts all = {0};

    for (; *words != NULL; words++) {
        texts_add(&x->memory, &all, *words);
    }
    return all;
}

/* ---- calls ---- */

static void add_word(struct strbuf *script, const char *before, const char *text)
{
    _cleanup_free_ char *word = shell_word(text);

    strbuf_printf(script, "%s%s", before, word);
}

static void add_login(const struct installer *x, struct strbuf *script)
{
    if (!x->wish.has_login) {
        return;
    }
    add_word(script, "export DECREE_ENDPOINTS=", x->login.endpoints);
    add_word(script, " DECREE_CACERT=", x->login.ca);
    add_word(script, " DECREE_CERT=", x->login.cert);
    add_word(script, " DECREE_KEY=", x->login.key);
    if (tunnel_socket() != NULL) {
        add_word(script, " " V3_PROXY_VARIABLE "=", tunnel_socket());
    }
    strbuf_append_char(script, '\n');
}

static struct remote_call start_here(struct bytes script)
{
    _cleanup_close_ int in = file_in_memory(script);
    _cleanup_err_ struct err e = {0};
    const int out = file_in_memory(BYTES_LITERAL(""));
    const pid_t pid = child_start((const char *const[]){"/bin/sh", "-s", NULL}, in, out, &e);

    if (pid < 0) {
        decree_fatal("%s", e.text);
    }
    return (struct remote_call){pid, out};
}

/* The braces keep a shell from running half a call. */
static struct remote_call start(const struct installer *x, const struct install_call *c)
{
    struct remote *r = c->host != NULL ? &x->remotes[c->host - x->wish.hosts] : NULL;
    _cleanup_strbuf_ struct strbuf script = {0};

    if (c->archive.len > 0) {
        return remote_start(r, UNPACK, c->archive);
    }
    strbuf_append(&script, steps_text, sizeof(steps_text));
    if (r != NULL) {
        strbuf_append_str(&script, "{ on_host");
    } else {
        add_login(x, &script);
        add_word(&script, "{ here ", x->program);
    }
    for (size_t i = 0; i < c->words.n; i++) {
        add_word(&script, " ", c->words.items[i]);
    }
    strbuf_append_str(&script, "; } </dev/null\n");
    return r != NULL ? remote_start(r, "sh -s", strbuf_bytes(&script))
                     : start_here(strbuf_bytes(&script));
}

static void explain(const struct install_call *c, const char *deed)
{
    (void)install_fail("%s: cannot %s:", c->host != NULL ? c->host->target : "this machine", deed);
    for (struct bytes rest = c->output; rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (line.len > 0 && !bytes_starts_with(line, BYTES_LITERAL("token="))) {
            text_printf(stderr, "    %.*s\n", (int)(line.len - (line.data[line.len - 1] == '\r')),
                (const char *)line.data);
        }
    }
}

static bool call_batch(struct installer *x, struct install_call *calls, size_t n, const char *deed)
{
    struct remote_call running[PARALLEL_MAX];
    bool ok = true;

    for (size_t i = 0; i < n; i++) {
        running[i] = start(x, &calls[i]);
    }
    for (size_t i = 0; i < n; i++) {
        _cleanup_strbuf_ struct strbuf output = {0};
        const int code = remote_finish(running[i], &output);

        calls[i].output = arena_copy(&x->memory, strbuf_bytes(&output));
        if (code != 0 && deed != NULL && !is_interrupted) {
            explain(&calls[i], deed);
        }
        ok = ok && code == 0;
    }
    return ok;
}

bool install_call_all(struct installer *x, struct install_call *calls, size_t n, const char *deed)
{
    for (size_t at = 0; at < n && !is_interrupted; at += PARALLEL_MAX) {
        if (!call_batch(x, calls + at, MIN(n - at, (size_t)PARALLEL_MAX), deed)) {
            return false;
        }
    }
    return !is_interrupted;
}

bool install_call(
    struct installer *x, const struct install_host *host, const char *deed, struct texts words)
{
    return install_call_all(x, &(struct install_call){.host = host, .words = words}, 1, deed);
}

bool install_may_ask(const struct installer *x)
{
    return !x->has_consent && isatty(STDIN_FILENO) == 1;
}

bool install_ask(const struct installer *x)
{
    if (x->has_consent) {
        return true;
    }
    (void)fputs("Go on? [y/N] ", stderr);
    return cmd_read_yes();
}

/* ---- the cluster ---- */

bool install_read_cluster(struct installer *x, const char *deed, struct install_cluster *ret)
{
    struct install_call c = {.host = x->seed, .words = WORDS(x, "cluster_facts", x->notes)};

    if (!install_call_all(x, &c, 1, deed)) {
        return false;
    }
    *ret = install_cluster_parse(&x->memory, c.output);
    return true;
}

bool install_create_token(struct installer *x, const struct install_host *host, struct texts flags,
    struct install_token *ret)
{
    struct install_call c = {.host = host, .words = WORDS(x, "create_token", x->notes)};
    _cleanup_join_token_ struct join_token token = {0};
    json_auto_t *answer = NULL;
    struct digest digest;
    bool ok;

    for (size_t i = 0; i < flags.n; i++) {
        texts_add(&x->memory, &c.words, flags.items[i]);
    }
    x->has_tokens = true;
    ok = install_call_all(x, &c, 1, "create a token");
    answer = json_of_text(install_answer(c.output, "token"));
    if (join_token_parse(v3_text(answer, "token"), &token, NULL) < 0) {
        return ok && install_fail("decree token create has printed no token");
    }
    digest = cert_token_digest(&token);
    texts_add(&x->memory, &x->tokens, digest_id(&digest).text);
    ret->text = text_keep(&x->memory, v3_text(answer, "token"));
    ret->command = text_keep(&x->memory, v3_text(answer, "command"));
    return ok;
}

bool install_revoke_tokens(struct installer *x)
{
    struct texts words = WORDS(x, "revoke_tokens", x->notes);

    for (size_t i = 0; i < x->tokens.n; i++) {
        texts_add(&x->memory, &words, x->tokens.items[i]);
    }
    x->has_tokens = false;
    return install_call(x, x->seed, "revoke the tokens for joining", words);
}
