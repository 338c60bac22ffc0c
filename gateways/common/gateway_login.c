/* Reads the options of a login, and blames each failure on its option. */
#include "gateway_login.h"

#include <errno.h>

#include "file.h"
#include "saved_text.h"

enum { PASSWORD_FILE_BYTES_MAX = 4096 };

static int read_password(const struct gateway_options *o, char **ret_password, struct err *reterr)
{
    const char *user = gateway_option(o, "username"), *path = gateway_option(o, "password-file");
    _cleanup_strbuf_ struct strbuf saved = {0}, text = {0};

    if ((user[0] == '\0') != (path[0] == '\0')) {
        return err_set(reterr, -EINVAL, "a login needs both --username and --password-file");
    }
    if (path[0] == '\0') {
        return 0;
    }
    if (file_read(path, PASSWORD_FILE_BYTES_MAX, &saved, reterr) < 0 ||
        saved_text_read_utf8(strbuf_bytes(&saved), path, &text, reterr) < 0) {
        return gateway_option_blame(o, "password-file", reterr);
    }
    text.len = strcspn(strbuf_cstr(&text), "\n");
    *ret_password = strbuf_take_cstr(&text);
    return 0;
}

static int read_token(const struct gateway_options *o, struct join_token *token,
    struct store_login_spec *spec, struct err *reterr)
{
    const char *text = gateway_option(o, "join"), *node = gateway_option_node(o);

    if (text[0] == '\0') {
        return 0;
    }
    if (spec->options.tls.ca != NULL || spec->options.tls.cert != NULL) {
        return err_set(
            reterr, -EINVAL, "a token brings its own certificates: remove cacert and cert");
    }
    if (join_token_parse(text, token, reterr) < 0) {
        return -EINVAL;
    }
    if (token->kind != JOIN_USER && (token->kind != JOIN_AGENT || node == NULL)) {
        return err_set(
            reterr, -EINVAL, "a gateway needs a token of decree token create --for USER");
    }
    spec->join =
        (struct credentials_request){.token = token, .name = token->kind == JOIN_AGENT ? node : ""};
    return 0;
}

int gateway_login_init(
    struct store_login *l, uv_loop_t *loop, const struct gateway_options *o, struct err *reterr)
{
    _cleanup_join_token_ struct join_token token = {0};
    struct store_login_spec spec = {.state_dir = gateway_option(o, "state-dir"),
        .options = {.endpoints = gateway_option(o, "endpoints"),
            .tls = tls_files_of(
                gateway_option(o, "cacert"), gateway_option(o, "cert"), gateway_option(o, "key"))},
        .endpoints_are_default = !gateway_option_is_set(o, "endpoints")};
    _cleanup_free_ char *password = NULL;
    char *flag;
    int rc;

    *l = (struct store_login){0};
    if (read_password(o, &password, reterr) < 0) {
        return -EINVAL;
    }
    spec.options.user = password != NULL ? gateway_option(o, "username") : NULL;
    spec.options.password = password;
    if (read_token(o, &token, &spec, reterr) < 0) {
        return gateway_option_blame(o, "join", reterr);
    }
    rc = store_login_open(l, loop, &spec, reterr);
    if (rc == 0 || rc == DECREE_EINVALID_CONFIG) {
        return rc == 0 ? 0 : gateway_option_blame(o, "endpoints", reterr);
    }
    flag = strstr(reterr->text, "--name"); /* the store names the flag of an agent */
    if (flag != NULL) {
        memcpy(flag, "--node", sizeof("--node") - 1);
    }
    return gateway_option_blame(o, "join", reterr);
}
