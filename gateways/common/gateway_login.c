/* A token becomes a certificate in the state directory, which is renewed in time. The file
 * STATEDIR/members has two lines: the endpoints, and the members that were found through them. So
 * a gateway finds its store also after all members were replaced. */
#include "gateway_login.h"

#include <errno.h>

#include "file.h"
#include "log.h"
#include "saved_text.h"

#define MEMBERS_FILE "members"
enum { PASSWORD_FILE_BYTES_MAX = 4096 };

static void set_members(struct gateway_login *l, struct bytes members)
{
    free(l->members);
    l->options.members = l->members = xstrndup((const char *)members.data, members.len);
}

static void on_members(void *data, const char *members)
{
    struct gateway_login *l = data;
    _cleanup_free_ char *text = xasprintf("%s\n%s\n", l->endpoints, members);
    _cleanup_err_ struct err e = {0};

    set_members(l, bytes_str(members));
    if (file_save(l->state_dir, MEMBERS_FILE, bytes_str(text), &e) < 0) {
        log_warn("%s", e.text);
    }
}

static void load_members(struct gateway_login *l)
{
    _cleanup_free_ char *text = file_load(l->state_dir, MEMBERS_FILE);
    struct bytes rest = bytes_str(text != NULL ? text : "");

    if (bytes_is(bytes_cut(&rest, '\n'), l->endpoints) && rest.len > 0) {
        set_members(l, bytes_cut(&rest, '\n'));
    }
}

static int read_password(
    struct gateway_login *l, const struct gateway_options *o, struct err *reterr)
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
        saved_text_decode(strbuf_bytes(&saved), path, &text, reterr) < 0) {
        return gateway_option_blame(o, "password-file", reterr);
    }
    text.len = strcspn(strbuf_cstr(&text), "\n");
    l->options.user = user;
    l->options.password = l->password = strbuf_take_cstr(&text);
    return 0;
}

/* Returns whether the gateway has credentials, or an error. */
static int join(struct gateway_login *l, const char *text, const char *node, struct err *reterr)
{
    _cleanup_join_token_ struct join_token token = {0};
    _cleanup_err_ struct err e = {0};
    struct credentials_request request = {.token = &token, .name = ""};
    bool has_joined = credentials_init(&l->credentials, l->state_dir);
    int rc;

    if (text[0] == '\0') {
        return has_joined;
    }
    if (join_token_parse(text, &token, reterr) < 0) {
        return -EINVAL;
    }
    if (token.kind == JOIN_AGENT && node != NULL) {
        request.name = node;
    } else if (token.kind != JOIN_USER) {
        return err_set(
            reterr, -EINVAL, "a gateway needs a token of decree token create --for USER");
    }
    if (has_joined && credentials_are_from(&l->credentials, &token)) {
        return true;
    }
    rc = credentials_join(&l->credentials, &request, &e);
    if (rc != 0 && !has_joined) {
        char *flag = strstr(e.text, "--name"); /* the store names the flag of an agent */

        if (flag != NULL) {
            memcpy(flag, "--node", sizeof("--node") - 1);
        }
        return err_set(reterr, rc == V3_UNREACHABLE ? -EHOSTUNREACH : -EACCES, "%s", e.text);
    }
    if (rc != 0) {
        log_warn("cannot use the new token, and goes on with its certificate: %s", e.text);
    }
    return true;
}

int gateway_login_init(
    struct gateway_login *l, uv_loop_t *loop, const struct gateway_options *o, struct err *reterr)
{
    const char *endpoints = gateway_option(o, "endpoints"), *token = gateway_option(o, "join");
    struct tls_files tls = tls_files_of(
        gateway_option(o, "cacert"), gateway_option(o, "cert"), gateway_option(o, "key"));
    int rc = 0;

    *l = (struct gateway_login){.state_dir = gateway_option(o, "state-dir"),
        .options = {.tls = tls, .prefers_grpc = true, .on_members = on_members, .data = l}};
    if (read_password(l, o, reterr) < 0) {
        return -EINVAL;
    }
    if (tls.ca == NULL && tls.cert == NULL) {
        rc = join(l, token, gateway_option_node(o), reterr);
    } else if (token[0] != '\0') {
        rc =
            err_set(reterr, -EINVAL, "a token brings its own certificates: remove cacert and cert");
    }
    if (rc < 0) {
        return gateway_option_blame(o, "join", reterr);
    }
    if (rc > 0) {
        l->options.tls = credentials_files(&l->credentials);
        l->renewer = credentials_renewer_new(loop, &l->credentials);
        if (!gateway_option_is_set(o, "endpoints") && l->credentials.endpoints != NULL) {
            endpoints = l->credentials.endpoints;
        }
    }
    l->options.endpoints = l->endpoints = xstrdup(endpoints);
    load_members(l);
    if (v3_client_new(loop, &l->options, &l->client, reterr) < 0) {
        return gateway_option_blame(o, "endpoints", reterr);
    }
    return 0;
}

void gateway_login_deinit(struct gateway_login *l)
{
    v3_client_free(l->client);
    credentials_renewer_free(l->renewer);
    credentials_deinit(&l->credentials);
    free(l->endpoints);
    free(l->members);
    free(l->password);
}
