/* The workstation runs `decree init --survey` as root on the server. So the same code reads a near
 * and a distant machine, and no copy of a secret is left on the server. The request is JSON on
 * standard input. The answer is a line of JSON after a mark, since a login script may print too. */
#include <errno.h>
#include <fcntl.h>

#include "escape.h"
#include "remote.h"
#include "server_survey.h"
#include "shell_word.h"
#include "ssh_process.h"
#include "v3.h"

#define MARK "decree-survey="
/* sudo may leave out the directory of the tarball's installer. */
#define SCRIPT "PATH=$PATH:/usr/local/bin; printf %%s %s | decree init --survey\n"

enum { UNKNOWN_FLAG = 2, NO_SUCH_COMMAND = 127 }; /* exit codes */

/* ---- the server ---- */

char *server_survey_answer(struct bytes request, const struct this_host *host)
{
    json_auto_t *asked = json_of_text(request);
    _cleanup_(server_survey_deinit) struct server_survey s = {
        .originals.managed = json_incref(json_object_get(asked, "managed")),
        .is_for_jobs = field_flag(asked, "jobs")};
    _cleanup_err_ struct err e = {0};
    const int rc = server_survey_take(&s, v3_text(asked, "path"), host, &e);
    _cleanup_free_ char *text = json_take_text(
        rc == 0 ? server_survey_write(&s) : json_pack("{s:o}", "error", text_json(e.text)));

    return xasprintf(MARK "%s\n", text);
}

/* ---- the workstation ---- */

bool server_survey_is_remote(const char *from)
{
    struct stat st;

    return from[strcspn(from, ":/")] == ':' && lstat(from, &st) < 0;
}

/* ssh takes an IPv6 address without the brackets. The caller's. */
static char *host_of(struct bytes text)
{
    struct strbuf host = {0};

    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] != '[' && text.data[i] != ']') {
            strbuf_append(&host, text.data + i, 1);
        }
    }
    return strbuf_take_cstr(&host);
}

/* Returns the exit code of the script, or -EINVAL. */
static int run_as_root(
    const char *host, const char *script, struct strbuf *ret_output, struct err *reterr)
{
    _cleanup_free_ char *directory = ssh_make_directory(reterr);
    struct remote r = {.host = host, .directory = directory};
    int rc;

    if (directory == NULL) {
        return -EINVAL;
    }
    rc = remote_open(&r, NULL, reterr);
    if (rc == 0) {
        rc = remote_finish(remote_start(&r, "sh -s", bytes_str(script)), ret_output);
    }
    remote_close(&r);
    (void)dir_remove_at(AT_FDCWD, directory);
    return rc;
}

static int explain_silence(const char *host, int code, const char *output, struct err *reterr)
{
    _cleanup_free_ char *why = ssh_explain(host, output);

    if (code != NO_SUCH_COMMAND && code != UNKNOWN_FLAG) {
        return err_set(reterr, -EINVAL, "%s", why);
    }
    return err_set(reterr, -EINVAL,
        "%s needs the command decree for this. Install or upgrade it with decree install-hosts, "
        "which changes no file of your programs",
        host);
}

/* A broken answer may have secrets, so no message quotes it. */
static int take_answer(struct server_survey *s, struct bytes text, struct err *reterr)
{
    json_auto_t *record = json_of_text(bytes_cut(&text, '\n'));
    _cleanup_free_ char *error = text_escaped(bytes_str(v3_text(record, "error")));

    if (record == NULL) {
        return err_set(reterr, -EINVAL, "its answer is incomplete; try again");
    }
    return error[0] != '\0' ? err_set(reterr, -EINVAL, "%s", error)
                            : server_survey_read(s, record, reterr);
}

static int ask(struct server_survey *s, const char *host, const char *path, struct err *reterr)
{
    _cleanup_free_ char *request = json_take_text(json_pack("{s:o, s:O*, s:b, s:b}", "path",
        text_json(path), "managed", s->originals.managed, "jobs", s->is_for_jobs, "adopt", true));
    _cleanup_free_ char *word = shell_word(request), *script = xasprintf(SCRIPT, word);
    _cleanup_strbuf_ struct strbuf output = {0};
    const int code = run_as_root(host, script, &output, reterr);
    const size_t at = bytes_find(strbuf_bytes(&output), BYTES_LITERAL(MARK), 0);

    if (code < 0) {
        return -EINVAL;
    }
    if (at == output.len) {
        return explain_silence(host, code, strbuf_cstr(&output), reterr);
    }
    if (take_answer(s, bytes_skip(strbuf_bytes(&output), at + strlen(MARK)), reterr) < 0) {
        err_prefix(reterr, "%s", host);
        return -EINVAL;
    }
    /* The path of a crontab decides on the user of its jobs. */
    if (s->is_for_jobs && strcmp(s->originals.top, path) != 0) {
        return err_set(reterr, -EINVAL,
            "%s has answered with another file than %s; name the crontab by its real path", host,
            path);
    }
    return 0;
}

int server_survey_fetch(struct server_survey *s, const char *from, struct err *reterr)
{
    const char *colon = strstr(from, ":/");
    _cleanup_free_ char *host = NULL;

    if (colon == NULL) {
        return err_set(reterr, -EINVAL,
            "%s does not exist. The path on a server must be absolute, as in "
            "web1:/etc/nginx",
            from);
    }
    host = host_of(bytes_make(from, (size_t)(colon - from)));
    return ssh_check_host(host, reterr) < 0 ? -EINVAL : ask(s, host, colon + 1, reterr);
}
