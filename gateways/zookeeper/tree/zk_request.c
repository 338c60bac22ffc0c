/* A request is checked completely before any of it takes effect. As in ZooKeeper, bytes behind the
 * last field are ignored. */
#include "zk_request.h"

bool zk_hello_decode(struct bytes packet, struct zk_hello *ret)
{
    struct dec d = dec_make(packet);

    (void)zk_get_int(&d); /* the version of the protocol */
    ret->zxid = zk_get_long(&d);
    ret->timeout_ms = zk_get_int(&d);
    ret->session = zk_get_long(&d);
    ret->password = zk_get_bytes(&d);
    ret->has_read_only = dec_left(&d) > 0;
    return !d.bad;
}

bool zk_is_create(int32_t code)
{
    return code == ZK_CREATE || code == ZK_CREATE2 || code == ZK_CREATE_CONTAINER ||
        code == ZK_CREATE_TTL;
}

static bool fits_multi(int32_t code)
{
    return zk_is_create(code) || code == ZK_DELETE || code == ZK_SET_DATA || code == ZK_CHECK;
}

bool zk_is_write(int32_t code)
{
    return fits_multi(code) || code == ZK_SET_ACL || code == ZK_MULTI;
}

/* A letter for each field: path, data, ACL, number, watch, TTL. NULL: an unknown operation. */
static const char *fields_of(int32_t code)
{
    switch (code) {
    case ZK_CREATE:
    case ZK_CREATE2:
    case ZK_CREATE_CONTAINER:
        return "pdan";
    case ZK_CREATE_TTL:
        return "pdant";
    case ZK_SET_DATA:
        return "pdn";
    case ZK_SET_ACL:
        return "pan";
    case ZK_DELETE:
    case ZK_CHECK:
    case ZK_ADD_WATCH:
    case ZK_CHECK_WATCHES:
    case ZK_REMOVE_WATCHES:
        return "pn";
    case ZK_EXISTS:
    case ZK_GET_DATA:
    case ZK_GET_CHILDREN:
    case ZK_GET_CHILDREN2:
        return "pw";
    case ZK_GET_ACL:
    case ZK_SYNC:
    case ZK_GET_EPHEMERALS:
    case ZK_COUNT_DESCENDANTS:
        return "p";
    case ZK_AUTH:
        return "npd";
    case ZK_PING:
    case ZK_CLOSE_SESSION:
    case ZK_WHO_AM_I:
    case ZK_RECONFIG:
    case ZK_SASL:
        return "";
    default:
        return NULL;
    }
}

static bool get_fields(struct dec *d, struct zk_op *op)
{
    const char *field = fields_of(op->code);

    for (; field != NULL && *field != '\0'; field++) {
        switch (*field) {
        case 'p':
            op->path = zk_get_bytes(d);
            break;
        case 'd':
            op->data = zk_get_bytes(d);
            break;
        case 'a':
            op->acl = zk_get_acl(d);
            break;
        case 'n':
            op->version = zk_get_int(d);
            break;
        case 'w':
            op->watches = dec_u8(d) != 0;
            break;
        default:
            (void)zk_get_long(d);
        }
    }
    return field != NULL;
}

bool zk_multi_next(struct dec *d, struct zk_op *ret)
{
    bool is_end;

    *ret = (struct zk_op){.code = zk_get_int(d)};
    is_end = dec_u8(d) != 0;
    (void)zk_get_int(d);
    if (!is_end && !get_fields(d, ret)) {
        d->bad = true;
    }
    return !is_end && !d->bad;
}

static enum zk_error check_multi(const struct zk_request *r)
{
    struct dec d = dec_make(r->multi);
    struct zk_op op;

    for (size_t n = 0; zk_multi_next(&d, &op); n++) {
        if (r->op.code == ZK_MULTI ? !fits_multi(op.code)
                                   : op.code != ZK_GET_DATA && op.code != ZK_GET_CHILDREN) {
            return ZK_MALFORMED;
        }
        if (n == ZK_MULTI_OPS_MAX) {
            return ZK_BAD_ARGUMENTS;
        }
    }
    return d.bad ? ZK_MALFORMED : ZK_OK;
}

enum zk_error zk_request_decode(struct bytes packet, struct zk_request *ret)
{
    struct dec d = dec_make(packet);
    int32_t xid = zk_get_int(&d);
    int32_t code = zk_get_int(&d);

    *ret = (struct zk_request){.xid = xid, .op.code = code};
    if (code == ZK_MULTI || code == ZK_MULTI_READ) {
        ret->multi = dec_raw(&d, dec_left(&d));
        return check_multi(ret);
    }
    if (code == ZK_SET_WATCHES || code == ZK_SET_WATCHES2) {
        ret->zxid = zk_get_long(&d);
        for (int i = 0; i < (code == ZK_SET_WATCHES ? ZK_LIST_PERSISTENT : ZK_LISTS); i++) {
            ret->lists[i] = zk_get_strings(&d);
        }
    } else if (!d.bad && !get_fields(&d, &ret->op)) {
        return ZK_UNIMPLEMENTED;
    }
    return d.bad ? ZK_MALFORMED : ZK_OK;
}

static void put_head(struct strbuf *out, int32_t code, bool is_end, int32_t error)
{
    zk_put_int(out, code);
    enc_u8(out, is_end);
    zk_put_int(out, error);
}

void zk_multi_put_head(struct strbuf *out, int32_t code)
{
    put_head(out, code, false, ZK_OK);
}

void zk_multi_put_error(struct strbuf *out, enum zk_error error)
{
    put_head(out, -1, false, error);
    zk_put_int(out, error);
}

void zk_multi_put_end(struct strbuf *out)
{
    put_head(out, -1, true, -1);
}
