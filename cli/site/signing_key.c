/* ssh-keygen signs, and deals with agents and passphrases. A key from the variable reaches it as a
 * file in memory, so the key never lies on a disk. */
#include "signing_key.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>

#include "child.h"
#include "file.h"
#include "progress.h"
#include "saved_text.h"
#include "sshsig.h"

enum { TEXT_BYTES_MAX = 1 << 20 };

static int run(
    const char *const *argv, struct bytes input, struct strbuf *ret_output, struct err *reterr)
{
    _cleanup_close_ int in = file_in_memory(input), out = file_in_memory(BYTES_LITERAL(""));
    const pid_t pid = child_start(argv, in, out, reterr);

    if (pid < 0 || child_wait(pid, argv[0], reterr) < 0) {
        return -EINVAL;
    }
    (void)lseek(out, 0, SEEK_SET);
    (void)file_read_fd(out, TEXT_BYTES_MAX, ret_output);
    return 0;
}

/* ---- finding the key ---- */

/* The first line with the key of a signer, or nothing. */
static struct bytes find_signer(struct pairs signers, struct bytes lines)
{
    while (lines.len > 0) {
        const struct bytes line = bytes_cut(&lines, '\n');
        struct ssh_fingerprint key;
        struct bytes comment;

        if (ssh_key_parse(line, &key, &comment, NULL) == 0 &&
            pairs_get(signers, key.text) != NULL) {
            return line;
        }
    }
    return (struct bytes){0};
}

/* With a public key, ssh-keygen asks the agent. */
static void find_in_agent(struct pairs signers, struct strbuf *ret_key)
{
    _cleanup_strbuf_ struct strbuf lines = {0};
    const char *socket = getenv("SSH_AUTH_SOCK");

    if (socket != NULL && access(socket, F_OK) == 0) {
        (void)run((const char *const[]){"ssh-add", "-L", NULL}, BYTES_LITERAL(""), &lines, NULL);
        strbuf_append_bytes(ret_key, find_signer(signers, strbuf_bytes(&lines)));
    }
}

/* The path of the private key, the caller's; or NULL. Colleagues' public keys may lie there too. */
static char *find_in_home(struct pairs signers)
{
    glob_t found = {0};
    char *ret = NULL;

    (void)glob("~/.ssh/*.pub", GLOB_TILDE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc && ret == NULL; i++) {
        _cleanup_free_ char *path =
            xstrndup(found.gl_pathv[i], strlen(found.gl_pathv[i]) - strlen(".pub"));
        _cleanup_strbuf_ struct strbuf line = {0};

        (void)file_read(found.gl_pathv[i], TEXT_BYTES_MAX, &line, NULL);
        if (find_signer(signers, strbuf_bytes(&line)).len > 0 && access(path, R_OK) == 0) {
            ret = TAKE_PTR(path);
        }
    }
    globfree(&found);
    return ret;
}

/* The settings of CI often have CRLF, and lack the last line break. */
static int read_variable(const char *text, struct strbuf *ret_key, struct err *reterr)
{
    if (saved_text_decode(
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

static int sign_with_file(
    struct arena *a, const char *path, struct statement *s, struct err *reterr)
{
    const char *const argv[] = {
        "ssh-keygen", "-q", "-Y", "sign", "-n", STATEMENT_NAMESPACE, "-f", path, NULL};
    _cleanup_strbuf_ struct strbuf text = {0}, signature = {0};

    /* Its standard input is no terminal, so it would look for a window to ask for the passphrase.
     */
    if (isatty(STDIN_FILENO) == 1) {
        (void)setenv("SSH_ASKPASS_REQUIRE", "never", 0);
    }
    statement_format(s, &text);
    if (run(argv, strbuf_bytes(&text), &signature, reterr) < 0) {
        err_prefix(reterr,
            "cannot sign (it needs the package openssh-client, and for a key with a "
            "passphrase a terminal or ssh-add)");
        return -EINVAL;
    }
    strbuf_append_bytes(&text, strbuf_bytes(&signature));
    *s = statement_read(a, strbuf_bytes(&text));
    if (s->serial == 0) {
        return err_set(reterr, -EINVAL,
            "hosts cannot check the signatures of this key; use Ed25519, or RSA from 2048 bits");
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

int signing_key_sign(struct arena *a, struct pairs signers, struct statement *s, struct err *reterr)
{
    const char *given = getenv(SIGNING_KEY_VARIABLE);
    json_auto_t *list = texts_json(signers.values);
    _cleanup_free_ char *names = names_brief(list), *path = NULL;
    _cleanup_strbuf_ struct strbuf key = {0};
    int r = 0;

    if (given != NULL && given[0] != '\0') {
        r = read_variable(given, &key, reterr);
    } else {
        find_in_agent(signers, &key);
        path = key.len == 0 ? find_in_home(signers) : NULL;
    }
    if (r == 0 && key.len == 0 && path == NULL) {
        return err_set(reterr, -ENOKEY,
            "the site is signed, and neither ssh-agent nor ~/.ssh has the key of a signer (%s). "
            "Load "
            "it with ssh-add, or put its text into " SIGNING_KEY_VARIABLE
            ". A new key counts once a "
            "present signer has added it to the file signers, and has applied the site",
            names);
    }
    if (r == 0) {
        r = path != NULL ? sign_with_file(a, path, s, reterr)
                         : sign_with_text(a, strbuf_bytes(&key), s, reterr);
    }
    strbuf_wipe(&key);
    if (r == 0 && pairs_get(signers, s->key) == NULL) {
        return err_set(reterr, -EINVAL,
            "the key %s is not among the signers (%s). Put another key into " SIGNING_KEY_VARIABLE
            ", or let a present signer add this key to the file signers, and apply the site",
            s->key, names);
    }
    return r;
}
