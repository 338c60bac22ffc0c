"""A client of ZooKeeper's protocol that hides nothing: no pings, no retries, events in their order.
An operation is a tuple of its code and its fields."""

import base64
import collections
import hashlib
import io
import socket
import struct

CREATE, DELETE, EXISTS, GET, SET, GET_ACL, SET_ACL, CHILDREN, SYNC = range(1, 10)
PING, CHILDREN2, CHECK, MULTI, CREATE2, RECONFIG, CHECK_WATCHES, REMOVE_WATCHES, CONTAINER = range(11, 20)
AUTH, SET_WATCHES, SASL, EPHEMERALS, COUNT, SET_WATCHES2, ADD_WATCH, WHO_AM_I = range(100, 108)
CLOSE, CREATE_TTL, MULTI_READ = -11, 21, 22
CREATED, DELETED, CHANGED, CHILD = range(1, 5)
OPEN = [(31, "world", "anyone")]

Stat = collections.namedtuple(
    "Stat", "czxid mzxid ctime mtime version cversion aversion owner length children pzxid")
# b: bytes, s: string, i: int, t: Stat; vectors of n: names, a: ACL entries, u: users
REPLIES = {CREATE: "s", CREATE2: "st", CONTAINER: "st", EXISTS: "t", GET: "bt", SET: "t", GET_ACL: "at",
           SET_ACL: "t", CHILDREN: "n", CHILDREN2: "nt", SYNC: "s", EPHEMERALS: "n", COUNT: "i",
           ADD_WATCH: "i", WHO_AM_I: "u", -1: "i"}


class Long(int):
    pass


def digest(login):
    return login.split(":")[0] + ":" + base64.b64encode(hashlib.sha1(login.encode()).digest()).decode()


def pack(value):
    if isinstance(value, (tuple, list)):
        return (pack(len(value)) if isinstance(value, list) else b"") + b"".join(map(pack, value))
    if isinstance(value, int):
        return struct.pack({bool: "?", int: ">i", Long: ">q"}[type(value)], value)
    if isinstance(value, str):
        value = value.encode()
    return pack(-1) if value is None else pack(len(value)) + value


def numbers(f, form):
    return struct.unpack(">" + form, f.read(struct.calcsize(">" + form)))


def unpack(f, kinds):
    def one(kind):
        if kind == "t":
            return Stat(*numbers(f, "qqqqiiiqiiq"))
        n, = numbers(f, "i")
        if kind in "nau":
            return sorted(unpack(f, {"n": "s", "a": "iss", "u": "ss"}[kind]) for _ in range(n))
        return n if kind == "i" else None if n < 0 else f.read(n) if kind == "b" else f.read(n).decode()
    values = tuple(map(one, kinds))
    return values[0] if len(values) == 1 else values


def create(path, data=b"", mode=0, acl=tuple(OPEN)):
    return CONTAINER if mode == 4 else CREATE, path, data, list(acl), mode


def multi(*ops, code=MULTI):
    return code, *((op[0], False, -1, *op[1:]) for op in ops), -1, True, -1


class Raw:
    def __init__(self, server, timeout_ms=40000, session=0, password=bytes(16), zxid=0):
        self.socket = socket.create_connection((server.host, server.client_port), 60)
        self.file = self.socket.makefile("rb")
        self.zxid, self.xid, self.events, self.sent = zxid, 0, [], collections.deque()
        self.socket.sendall(pack(pack((0, Long(zxid), timeout_ms, Long(session), password))))
        f = self.packet()
        _, self.timeout_ms, self.session = numbers(f, "iiq")
        self.password = unpack(f, "b")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.file.close()
        self.socket.close()

    def moved(self, server):
        return Raw(server, self.timeout_ms, self.session, self.password, self.zxid)

    def packet(self):
        try:
            return io.BytesIO(self.file.read(*numbers(self.file, "i")))
        except (struct.error, ConnectionError) as e:
            self.close()
            raise ConnectionError("the server has closed the connection") from e

    def send(self, *ops):
        self.sent += [(self.xid + i, op[0]) for i, op in enumerate(ops)]
        self.xid += len(ops)
        self.socket.sendall(b"".join(pack(pack((i, *op))) for i, op in enumerate(ops, self.xid - len(ops))))

    def reply(self):
        """The fields of the next reply, or its error as a negative number."""
        while (head := numbers(f := self.packet(), "iqi"))[0] == -1:
            self.events.append(unpack(f, "iis")[::2])
        xid, code = self.sent.popleft()
        assert head[0] == xid or code == PING, (head, xid)
        self.zxid = max(self.zxid, head[1])
        if head[2] != 0:
            return head[2]
        if code in (MULTI, MULTI_READ):
            result = [unpack(f, REPLIES.get(op, ""))
                      for op, _, _ in iter(lambda: numbers(f, "i?i"), (-1, True, -1))]
        else:
            result = unpack(f, REPLIES.get(code, ""))
        assert f.read() == b"", code
        return result

    def call(self, *op):
        self.send(op)
        return self.reply()

    def create(self, *words, **more):
        return self.call(*create(*words, **more))

    def stat(self, path):
        return self.call(EXISTS, path, False)

    def news(self):
        """The events since the last call of this method, of all writes so far."""
        self.call(SYNC, "/")
        events, self.events = self.events, []
        return events
