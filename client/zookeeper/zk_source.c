/* A walk by levels, with one round trip for each znode. ZooKeeper cannot read at a fixed zxid, so
 * the result is consistent only if no client writes meanwhile. */
#include "zk_source.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>

#include "address.h"

enum {
    TIMEOUT_S = 30,
    REPLY_BYTES_MAX = 64 * 1024 * 1024, /* a list of a million children */
    AUTH_XID = -4,
};

struct link {
    int fd;
    int32_t xid;
    struct strbuf out, in;
    const char *failure; /* once it is set, all replies are empty */
};

static void link_deinit(struct link *l)
{
    cleanup_close_(&l->fd);
    strbuf_deinit(&l->out);
    strbuf_deinit(&l->in);
}

static void link_open(struct link *l, const struct address *a)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    _cleanup_free_ char *port = xasprintf("%u", a->port);
    struct addrinfo *all = NULL;
    int rc = getaddrinfo(a->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &all);

    if (rc != 0) {
        l->failure = gai_strerror(rc);
        return;
    }
    for (const struct addrinfo *it = all; it != NULL && l->fd < 0; it = it->ai_next) {
        _cleanup_close_ int fd = socket(it->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) < 0 ||
            setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) < 0 ||
            connect(fd, it->ai_addr, it->ai_addrlen) < 0) {
            l->failure = strerror(errno == EINPROGRESS ? ETIMEDOUT : errno);
        } else {
            l->fd = TAKE_FD(fd);
            l->failure = NULL;
        }
    }
    freeaddrinfo(all);
}

static struct dec receive(struct link *l, size_t len)
{
    strbuf_clear(&l->in);
    if (len > REPLY_BYTES_MAX) {
        l->failure = "this is not ZooKeeper's port for clients without TLS";
    }
    while (l->failure == NULL && l->in.len < len) {
        ssize_t n = recv(l->fd, strbuf_reserve(&l->in, len - l->in.len), len - l->in.len, 0);

        if (n > 0) {
            l->in.len += (size_t)n;
        } else if (n == 0) {
            l->failure = "it has closed the connection; is it a ZooKeeper with a majority?";
        } else if (errno != EINTR) {
            l->failure = strerror(errno == EAGAIN ? ETIMEDOUT : errno);
        }
    }
    return dec_make(l->failure == NULL ? strbuf_bytes(&l->in) : (struct bytes){0});
}

/* Sends the waiting requests first. */
static struct dec next_packet(struct link *l)
{
    struct dec length;

    if (l->failure == NULL && l->out.len > 0 &&
        send(l->fd, l->out.data, l->out.len, MSG_NOSIGNAL) != (ssize_t)l->out.len) {
        l->failure = "the connection is broken";
    }
    strbuf_clear(&l->out);
    length = receive(l, 4);
    return receive(l, (uint32_t)zk_get_int(&length));
}

/* Returns the fields. *error keeps the first error of several replies. */
static struct dec next_reply(struct link *l, int32_t *error)
{
    struct dec d = next_packet(l);

    (void)dec_raw(&d, 12); /* xid and zxid */
    if (*error == ZK_OK) {
        *error = zk_get_int(&d);
    }
    return *error == ZK_OK ? d : (struct dec){.bad = true};
}

static void ask(struct link *l, enum zk_opcode code, struct bytes text)
{
    size_t gap = zk_put_gap(&l->out);

    zk_put_int(&l->out, code == ZK_AUTH ? AUTH_XID : ++l->xid);
    zk_put_int(&l->out, code);
    if (code == ZK_AUTH) {
        zk_put_int(&l->out, 0);
        zk_put_bytes(&l->out, BYTES_LITERAL("digest"));
    }
    if (code != ZK_CLOSE_SESSION) {
        zk_put_bytes(&l->out, text);
    }
    if (code == ZK_GET_DATA || code == ZK_GET_CHILDREN) {
        enc_u8(&l->out, false); /* no watch */
    }
    zk_end_packet(&l->out, gap);
}

static void begin_session(struct link *l, const char *login)
{
    static const uint8_t password[ZK_PASSWORD_BYTES];
    size_t gap = zk_put_gap(&l->out);

    zk_put_int(&l->out, 0);
    zk_put_long(&l->out, 0);
    zk_put_int(&l->out, TIMEOUT_S * 1000);
    zk_put_long(&l->out, 0);
    zk_put_bytes(&l->out, bytes_make(password, sizeof(password)));
    enc_u8(&l->out, false);
    zk_end_packet(&l->out, gap);
    (void)next_packet(l);
    if (login != NULL) {
        ask(l, ZK_AUTH, bytes_str(login));
        (void)next_packet(l);
    }
    ask(l, ZK_SYNC, BYTES_LITERAL("/"));
    (void)next_packet(l);
}

/* A reader without the right `admin` gets "user:x". A copy of that would lock the user out. */
static bool has_hidden_digest(struct bytes acl)
{
    for (struct dec d = dec_make(acl); dec_left(&d) > 0;) {
        struct zk_grant g = zk_get_grant(&d);

        (void)bytes_cut(&g.id, ':');
        if (bytes_is(g.scheme, "digest") && bytes_is(g.id, "x")) {
            return true;
        }
    }
    return false;
}

static void add_children(struct zk_source *s, struct bytes parent, struct bytes names)
{
    for (struct dec d = dec_make(names); dec_left(&d) > 0;) {
        _cleanup_strbuf_ struct strbuf path = {0};

        strbuf_append(&path, parent.data, parent.len > 1 ? parent.len : 0);
        strbuf_append_char(&path, '/');
        strbuf_append_bytes(&path, zk_get_bytes(&d));
        if (path.len > 1 && !bytes_is(strbuf_bytes(&path), "/zookeeper")) {
            LIST_ADD(s->nodes, s->n) =
                (struct zk_source_node){.path = arena_copy(&s->memory, strbuf_bytes(&path))};
        }
    }
}

/* Completes the node, and appends the paths of its children to s. Returns ZooKeeper's error. */
static int32_t read_node(struct link *l, struct zk_source *s, struct zk_source_node *n)
{
    int32_t error = ZK_OK;
    struct dec data;
    struct dec acl;
    struct dec names;

    ask(l, ZK_GET_DATA, n->path);
    ask(l, ZK_GET_ACL, n->path);
    ask(l, ZK_GET_CHILDREN, n->path);
    data = next_reply(l, &error);
    n->data = zk_get_bytes(&data);
    n->data = n->data.data != NULL ? arena_copy(&s->memory, n->data) : n->data;
    n->stat = zk_get_stat(&data);
    acl = next_reply(l, &error);
    n->acl = arena_copy(&s->memory, zk_get_acl(&acl));
    names = next_reply(l, &error);
    add_children(s, n->path, zk_get_strings(&names));
    if (error == ZK_OK && (data.bad || acl.bad || names.bad || n->acl.len == 0)) {
        return ZK_MALFORMED;
    }
    return n->stat.owner == 0 && has_hidden_digest(n->acl) ? ZK_NO_AUTH : error;
}

static int walk(struct link *l, struct zk_source *s, struct err *reterr)
{
    size_t kept = 0;

    for (size_t i = 0; i < s->n; i++) {
        struct zk_source_node n = s->nodes[i];
        const char *path = (const char *)n.path.data;
        int32_t error = zk_path_is_valid(n.path) ? read_node(l, s, &n) : ZK_BAD_ARGUMENTS;

        if (l->failure != NULL) {
            return err_set(reterr, -EHOSTUNREACH, "%s", l->failure);
        }
        if (error == ZK_NO_AUTH) {
            return err_set(reterr, -EACCES,
                "the ACL of %s hides its data or its digests: add --zookeeper-user with a user who "
                "has the rights read and admin, or with ZooKeeper's super user. A wrong password "
                "has the same effect",
                path);
        }
        if (error == ZK_BAD_ARGUMENTS || (error == ZK_NO_NODE && i == 0)) {
            return err_set(reterr, -EINVAL, "%.200s %s", path,
                error == ZK_NO_NODE ? "does not exist"
                                    : "is not a valid path of at most 4096 bytes");
        }
        if (error == ZK_OK && n.stat.owner == 0) {
            s->nodes[kept++] = n;
        } else if (error == ZK_OK) {
            s->n_ephemerals++;
        } else if (error != ZK_NO_NODE) {
            return err_set(reterr, -EINVAL, "reading %s gives ZooKeeper's error %d", path, error);
        }
    }
    s->n = kept;
    return 0;
}

int zk_source_read(struct zk_source *ret, const char *place, const char *login, struct err *reterr)
{
    _cleanup_(link_deinit) struct link l = {.fd = -1};
    _cleanup_address_ struct address a = {0};
    const char *path = strchrnul(place, '/');
    _cleanup_free_ char *server = xstrndup(place, (size_t)(path - place));
    int rc;

    if (address_parse(server, ADDRESS_ENDPOINT, &a, NULL) < 0 || a.host == NULL) {
        return err_set(reterr, -EINVAL, "name one server, as zk1:2181 or zk1:2181/app");
    }
    link_open(&l, &a);
    begin_session(&l, login);
    LIST_ADD(ret->nodes, ret->n) = (struct zk_source_node){
        .path = arena_copy(&ret->memory, bytes_str(*path != '\0' ? path : "/"))};
    rc = walk(&l, ret, reterr);
    ask(&l, ZK_CLOSE_SESSION, (struct bytes){0});
    (void)next_packet(&l);
    return rc;
}

void zk_source_deinit(struct zk_source *s)
{
    free(s->nodes);
    arena_deinit(&s->memory);
}
