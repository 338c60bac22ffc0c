/* The client of the store, the host's credentials, and the file STATEDIR/members. It has two lines:
 * --endpoints, and the client URLs of the members. With them, the agent finds the store again if
 * all members have been replaced since --endpoints was written. If another store is named there,
 * the file has no meaning.
 */
#include "store_link.h"

#include <errno.h>
#include <fcntl.h>

#include "file.h"
#include "log.h"

static const char file_name[] = "members";
enum { FILE_BYTES_MAX = 64 * 1024 };

static void on_members(void *data, const char *members)
{
    const struct store_link *l = data;
    _cleanup_free_ char *text = xasprintf("%s\n%s\n", l->endpoints, members);
    /* Not synced: the next agent can learn the members again. */
    _cleanup_close_ int fd =
        openat(l->dir->fd, file_name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    int rc = fd >= 0 ? file_write_all(fd, bytes_str(text)) : -errno;

    if (rc < 0) {
        log_warn("cannot write %s/%s: %s", l->dir->path, file_name, strerror(-rc));
    }
}

/* Returns whether the host has credentials, or an error. A host with credentials starts also if a
 * new token fails: the token may come from a unit file that is the same on all hosts. */
static int join(struct store_link *l, const struct agent_options *o, struct err *reterr)
{
    const struct credentials_request request = {.token = o->token, .name = o->name};
    bool has_joined = credentials_init(&l->credentials, o->state_dir);
    _cleanup_err_ struct err e = {0};
    int rc;

    if (request.token == NULL || o->preview != PREVIEW_NONE ||
        (has_joined && credentials_are_from(&l->credentials, request.token))) {
        return has_joined;
    }
    rc = credentials_join(&l->credentials, &request, &e);
    if (rc == 0) {
        return true;
    }
    if (!has_joined) {
        return err_set(reterr, rc == V3_UNREACHABLE ? -EHOSTUNREACH : -EACCES,
            "this host has not joined: %s", e.text);
    }
    log_warn("cannot use the new token, and goes on with its certificate: %s", e.text);
    return true;
}

static int use_credentials(struct store_link *l, uv_loop_t *loop, const struct agent_options *o,
    struct v3_options *options, struct err *reterr)
{
    struct credentials *c = &l->credentials;
    int rc = o->tls.ca == NULL && o->tls.cert == NULL ? join(l, o, reterr) : 0;

    if (rc <= 0) {
        return rc;
    }
    if (o->endpoints_are_default && c->endpoints != NULL) {
        options->endpoints = c->endpoints;
        options->relays = c->relays;
    }
    l->has_joined = true;
    options->tls = credentials_files(c);
    l->renewer = o->preview == PREVIEW_NONE ? credentials_renewer_new(loop, c) : NULL;
    return 0;
}

int store_link_open(struct store_link *l, uv_loop_t *loop, const struct agent_options *o,
    const struct state_dir *dir, struct err *reterr)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    struct v3_options options = {.endpoints = o->endpoints,
        .tls = o->tls,
        .prefers_grpc = true,
        .user = o->user,
        .password = o->password,
        .on_members = o->values == NULL ? on_members : NULL,
        .data = l};
    int rc = use_credentials(l, loop, o, &options, reterr);
    size_t len = strlen(options.endpoints);

    if (rc < 0) {
        return rc;
    }
    l->dir = dir;
    l->endpoints = xstrdup(options.endpoints);
    if (file_read_at(l->dir->fd, file_name, FILE_BYTES_MAX, &text, NULL) == 0 &&
        strncmp(strbuf_cstr(&text), l->endpoints, len) == 0 && text.data[len] == '\n') {
        char *members = (char *)text.data + len + 1;

        members[strcspn(members, "\n")] = '\0';
        options.members = members;
    }
    return v3_client_new(loop, &options, &l->client, reterr);
}

void store_link_close(struct store_link *l)
{
    l->client = v3_client_free(l->client);
    credentials_renewer_free(l->renewer);
}

void store_link_deinit(struct store_link *l)
{
    credentials_deinit(&l->credentials);
    free(l->endpoints);
}
