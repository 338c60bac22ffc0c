/* ssh-keygen signs, and deals with agents and passphrases. A key from the variable reaches it as a
 * file in memory, so the key never lies on a disk. */
#include "signing_key.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <sys/wait.h>

#include "child.h"
#include "file.h"
#include "progress.h"
#include "saved_text.h"
#include "signer_line.h"
#include "str_list.h"

enum { TEXT_BYTES_MAX = 1 << 20, MESSAGE_BYTES_MAX = 300 };

/* ---- the programs of OpenSSH ---- */

/* child_start hands the own standard error on. */
static pid_t start(const char *const *argv, const int streams[3], struct err *reterr)
{
    _cleanup_close_ int own = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 0);
    pid_t pid;

    (void)dup2(streams[STDERR_FILENO], STDERR_FILENO);
    pid = child_start(argv, streams[STDIN_FILENO], streams[STDOUT_FILENO], reterr);
    (void)dup2(own, STDERR_FILENO);
    return pid;
}

/* The user must see a request to touch the key at once. *ret gets the same text on a single line.
 */
static void relay_messages(int fd, struct strbuf *ret)
{
    char c;

    while (TEMP_FAILURE_RETRY(read(fd, &c, 1)) == 1) {
        (void)fputc(c, stderr);
        if (c != '\r' && ret->len < MESSAGE_BYTES_MAX) {
            strbuf_append(ret, c == '\n' ? " " : &c, 1);
        }
    }
    ret->len -= ret->len > 0 && ret->data[ret->len - 1] == ' ';
}

/* Returns 0; -EKEYREJECTED if the program has failed, so another key may work; or -EINVAL. */
static int run(
    const char *const *argv, struct bytes input, struct strbuf *ret_output, struct err *reterr)
{
    _cleanup_close_ int in = file_in_memory(input), out = file_in_memory(BYTES_LITERAL(""));
    _cleanup_strbuf_ struct strbuf said = {0};
    int messages[2], status = 0;
    pid_t pid;

    if (pipe2(messages, O_CLOEXEC) < 0) {
        return err_set(reterr, -EINVAL, "cannot run %s: %s", argv[0], strerror(errno));
    }
    pid = start(argv, (const int[]){in, out, messages[1]}, reterr);
    (void)close(messages[1]);
    relay_messages(messages[0], &said);
    (void)close(messages[0]);
    if (pid < 0) {
        err_prefix(reterr, "it needs the package openssh-client, from OpenSSH 8.4 on");
        return -EINVAL;
    }
    if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) != pid || !WIFEXITED(status)) {
        return err_set(reterr, -EINVAL, "%s was interrupted", argv[0]);
    }
    if (WEXITSTATUS(status) != 0) {
        return err_set(reterr, -EKEYREJECTED, "%s exits with %d: %s", argv[0], WEXITSTATUS(status),
            strbuf_cstr(&said));
    }
    (void)lseek(out, 0, SEEK_SET);
    (void)file_read_fd(out, TEXT_BYTES_MAX, ret_output);
    return 0;
}

/* ---- finding the keys ---- */

static bool is_signer(struct pairs signers, struct bytes lines)
{
    struct signer_line found;

    return signer_line_parse(bytes_cut(&lines, '\n'), &found, NULL) == 0 &&
        pairs_get(signers, found.key.text) != NULL;
}

/* Returns public keys. With such a key, ssh-keygen asks the agent. */
static struct str_list find_in_agent(struct pairs signers)
{
    _cleanup_strbuf_ struct strbuf lines = {0};
    const char *socket = getenv("SSH_AUTH_SOCK");
    struct str_list keys = {0};

    if (socket != NULL && access(socket, F_OK) == 0) {
        (void)run((const char *const[]){"ssh-add", "-L", NULL}, BYTES_LITERAL(""), &lines, NULL);
    }
    for (struct bytes rest = strbuf_bytes(&lines); rest.len > 0;) {
        const struct bytes line = bytes_cut(&rest, '\n');

        if (is_signer(signers, line)) {
            LIST_ADD(keys.items, keys.n) = xstrndup((const char *)line.data, line.len);
        }
    }
    return keys;
}

/* Returns the paths of private keys. Colleagues' public keys may lie there too. */
static struct str_list find_in_home(struct pairs signers)
{
    struct str_list paths = {0};
    glob_t found = {0};

    (void)glob("~/.ssh/*.pub", GLOB_TILDE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        _cleanup_free_ char *path =
            xstrndup(found.gl_pathv[i], strlen(found.gl_pathv[i]) - strlen(".pub"));
        _cleanup_strbuf_ struct strbuf line = {0};

        (void)file_read(found.gl_pathv[i], TEXT_BYTES_MAX, &line, NULL);
        if (is_signer(signers, strbuf_bytes(&line)) && access(path, R_OK) == 0) {
            str_list_put(&paths, path);
        }
    }
    globfree(&found);
    return paths;
}

/* The settings of CI often have CRLF, and lack the last line break. */
static int read_variable(const char *text, struct strbuf *ret_key, struct err *reterr)
{
    if (saved_text_read_utf8(
            bytes_str(text + strspn(text, " \t\r\n")), SIGNING_KEY_VARIABLE, ret_key, reterr) < 0) {
        return -EINVAL;
    }
    if (!bytes_starts_with(
            strbuf_bytes(ret_key), BYTES_LITERAL("-----BEGIN OPENSSH PRIVATE KEY-----\n"))) {
        return err_set(reterr, -EINVAL,
            SIGNING_KEY_VARIABLE
            " must have the text of a private key in OpenSSH's format, with its "
            "line breaks, as from: " SIGNING_KEY_VARIABLE "=$(cat FILE)");
    }
    strbuf_append_char(ret_key, '\n');
    return 0;
}

/* ---- signing ---- */

static bool has_terminal(void)
{
    _cleanup_close_ int fd = open("/dev/tty", O_RDWR | O_CLOEXEC);

    return fd >= 0;
}

static int sign_with_file(
    struct arena *a, const char *path, struct statement *s, struct err *reterr)
{
    const char *const argv[] = {
        "ssh-keygen", "-q", "-Y", "sign", "-n", STATEMENT_NAMESPACE, "-f", path, NULL};
    _cleanup_strbuf_ struct strbuf text = {0}, signature = {0};
    int r;

    /* Its standard input is no terminal, so it would look for a window to ask for the passphrase.
     */
    if (isatty(STDIN_FILENO) == 1 || (getenv("SSH_ASKPASS") == NULL && has_terminal())) {
        (void)setenv("SSH_ASKPASS_REQUIRE", "never", 0);
    }
    statement_format(s, &text);
    r = run(argv, strbuf_bytes(&text), &signature, reterr);
    if (r < 0) {
        return r;
    }
    strbuf_append_bytes(&text, strbuf_bytes(&signature));
    *s = statement_read(a, strbuf_bytes(&text));
    if (s->serial == 0) {
        return err_set(reterr, -EINVAL,
            "hosts cannot check the signatures of this key; use Ed25519, ECDSA, or RSA from 2048 "
            "bits");
    }
    return 0;
}

static int sign_with_text(
    struct arena *a, struct bytes key, struct statement *s, struct err *reterr)
{
    _cleanup_close_ int fd = file_in_memory(key);
    _cleanup_free_ char *path = xasprintf("/proc/self/fd/%d", fd);

    if (fchmod(fd, 0600) < 0 || fcntl(fd, F_SETFD, 0) < 0) {
        return err_set(reterr, -EINVAL, "cannot hand the key to ssh-keygen: %s", strerror(errno));
    }
    return sign_with_file(a, path, s, reterr);
}

/* Without a terminal, ssh-keygen calls the missing passphrase incorrect. */
static int explain_private_key(int r, struct err *reterr)
{
    if (r == -EKEYREJECTED && !has_terminal()) {
        _cleanup_free_ char *cause = xstrdup(reterr->text);

        return err_set(
            reterr, r, "%s\nIf the key has a passphrase, it needs a terminal or ssh-add", cause);
    }
    return r;
}

static int sign_with_variable(
    struct arena *a, const char *text, struct statement *s, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf key = {0};
    int r = read_variable(text, &key, reterr);

    if (r == 0) {
        r = sign_with_text(a, strbuf_bytes(&key), s, reterr);
    }
    strbuf_wipe(&key);
    return explain_private_key(r, reterr);
}

static bool may_try_next(int r)
{
    return r == -ENOKEY || r == -EKEYREJECTED;
}

static int sign_with_own_keys(
    struct arena *a, struct pairs signers, struct statement *s, struct err *reterr)
{
    _cleanup_str_list_ struct str_list keys = find_in_agent(signers), paths = find_in_home(signers);
    int r = -ENOKEY;

    for (size_t i = 0; i < keys.n && may_try_next(r); i++) {
        r = sign_with_text(a, bytes_str(keys.items[i]), s, reterr);
    }
    for (size_t i = 0; i < paths.n && may_try_next(r); i++) {
        r = explain_private_key(sign_with_file(a, paths.items[i], s, reterr), reterr);
    }
    return r;
}

int signing_key_sign(struct arena *a, struct pairs signers, struct statement *s, struct err *reterr)
{
    const char *given = getenv(SIGNING_KEY_VARIABLE);
    json_auto_t *list = texts_json(signers.values);
    _cleanup_free_ char *names = names_brief(list);
    _cleanup_err_ struct err e = {0};
    const int r = given != NULL && given[0] != '\0' ? sign_with_variable(a, given, s, &e)
                                                    : sign_with_own_keys(a, signers, s, &e);

    if (r == -ENOKEY) {
        return err_set(reterr, -ENOKEY,
            "the site is signed, and neither ssh-agent nor ~/.ssh has the key of a signer (%s). "
            "Load "
            "it with ssh-add, or put its text into " SIGNING_KEY_VARIABLE
            ". A new key counts once a "
            "present signer has added it to the file signers, and has applied the site",
            names);
    }
    if (r != 0) {
        return err_set(reterr, -EINVAL, "cannot sign: %s", e.text);
    }
    if (pairs_get(signers, s->key) == NULL) {
        return err_set(reterr, -EINVAL,
            "the key %s is not among the signers (%s). Put another key into " SIGNING_KEY_VARIABLE
            ", or let a present signer add this key to the file signers, and apply the site",
            s->key, names);
    }
    return r;
}
