/* The word is PREFIX and base64 of {"endpoints", "ca.crt", "own.crt", "own.key"}: CI systems mask
 * only values of a single line. It is never renewed. Members accept an expired certificate of a
 * client, and each new CA is signed by its predecessors. */
#include "login_variable.h"

#include <errno.h>
#include <fcntl.h>

#include "base64.h"
#include "file.h"

#define PREFIX "decree-login-"
#define BLANKS " \t\r\n"

static const char *const file_names[] = {CREDENTIALS_CA, CREDENTIALS_CERT, CREDENTIALS_KEY};
static int fds[ARRAY_SIZE(file_names)] = {-1, -1, -1};

static char *encode(const struct credentials *c)
{
    json_auto_t *login = json_pack("{s:s}", "endpoints", c->endpoints);
    _cleanup_free_ char *text = NULL;
    struct strbuf word = {0};

    for (size_t i = 0; i < ARRAY_SIZE(file_names); i++) {
        _cleanup_free_ char *pem = file_load(c->dir, file_names[i]);

        (void)json_object_set_new(login, file_names[i], json_string(pem));
    }
    text = json_dumps(login, JSON_COMPACT);
    strbuf_append_str(&word, PREFIX);
    base64_encode(&word, bytes_str(text));
    return strbuf_take_cstr(&word);
}

int login_variable_make(const struct join_token *token, char **ret, struct err *reterr)
{
    const char *tmp = getenv("TMPDIR");
    _cleanup_free_ char *dir =
        xasprintf("%s/decree-login-XXXXXX", tmp != NULL && tmp[0] != '\0' ? tmp : "/tmp");
    _cleanup_credentials_ struct credentials c = {0};
    int r;

    if (mkdtemp(dir) == NULL) {
        return err_because(reterr, -errno, "cannot create %s (set TMPDIR)", dir);
    }
    (void)credentials_init(&c, dir);
    r = credentials_join(&c, &(struct credentials_request){.token = token, .name = ""}, reterr);
    *ret = r == 0 ? encode(&c) : NULL;
    (void)dir_remove_at(AT_FDCWD, dir);
    return r;
}

/* The caller's; NULL if the word is no login. A pasted value often ends with a newline. */
static json_t *decode(const char *word)
{
    const char *begin = word + strspn(word, BLANKS);
    struct bytes rest = bytes_make(begin, strcspn(begin, BLANKS));
    _cleanup_strbuf_ struct strbuf text = {0};

    if (!bytes_starts_with(rest, BYTES_LITERAL(PREFIX)) ||
        base64_decode(&text, bytes_skip(rest, strlen(PREFIX))) < 0) {
        return NULL;
    }
    return json_loads(strbuf_cstr(&text), 0, NULL);
}

int login_variable_read(const char *word, struct credentials *ret, struct err *reterr)
{
    json_auto_t *login = decode(word);
    char **paths[] = {&ret->ca, &ret->cert, &ret->key};

    if (word[0] == '\0') {
        return err_set(reterr, -EINVAL,
            LOGIN_VARIABLE " is empty, as when a job cannot read its secret: set it to the output "
                           "of decree login TOKEN --print, or unset it to use another login");
    }
    if (v3_text(login, "endpoints")[0] == '\0') {
        return err_set(reterr, -EINVAL,
            LOGIN_VARIABLE " is incomplete, or no login: set it to the whole output of decree "
                           "login TOKEN --print");
    }
    ret->endpoints = xstrdup(v3_text(login, "endpoints"));
    for (size_t i = 0; i < ARRAY_SIZE(file_names); i++) {
        fds[i] = file_in_memory(bytes_str(v3_text(login, file_names[i])));
        if (fds[i] < 0) {
            return err_set(
                reterr, -EINVAL, "cannot hold " LOGIN_VARIABLE " in memory: %s", strerror(-fds[i]));
        }
        *paths[i] = xasprintf("/proc/self/fd/%d", fds[i]);
    }
    return 0;
}

void login_variable_keep_over_exec(void)
{
    for (size_t i = 0; i < ARRAY_SIZE(fds) && fds[i] >= 0; i++) {
        (void)fcntl(fds[i], F_SETFD, 0);
    }
}
