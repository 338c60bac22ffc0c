"""An ssh-agent with a FIDO key in software. openssl signs, and ssh-keygen makes the rest of each signature."""

import base64
import hashlib
import pathlib
import socketserver
import subprocess
import threading

ED25519, ECDSA = b"sk-ssh-ed25519@openssh.com", b"sk-ecdsa-sha2-nistp256@openssh.com"
FAILURE, LIST, KEYS, SIGN, SIGNATURE = (bytes([n]) for n in (5, 11, 12, 13, 14))
APPLICATION, TOUCHED = b"ssh:", b"\1\0\0\0\7"


def strings(*items):
    return b"".join(len(item).to_bytes(4, "big") + item for item in items)


def openssl(*words):
    return subprocess.check_output(["openssl", *words])


class FidoAgent(socketserver.UnixStreamServer):
    def __init__(self, lab, name, kind):
        self.kind, self.private, self.refuses, self.reported_state = kind, f"{lab.folder}/{name}.pem", False, TOUCHED
        openssl("genpkey", "-out", self.private, "-algorithm", *(["ed25519"] if kind == ED25519 else ["EC", "-pkeyopt", "group:P-256"]))
        public = openssl("pkey", "-in", self.private, "-pubout", "-outform", "DER")
        self.blob = strings(kind, *([public[-32:]] if kind == ED25519 else [b"nistp256", public[-65:]]), APPLICATION)
        (lab.keys / f"{name}.pub").write_text(f"{kind.decode()} {base64.b64encode(self.blob).decode()} {name}\n")
        super().__init__(f"{lab.folder}/{name}.sock", None)
        self.variables = {"SSH_AUTH_SOCK": self.server_address}
        lab.cleanups.enter_context(self)
        threading.Thread(target=self.serve_forever, args=[0.05]).start()
        lab.cleanups.callback(self.shutdown)

    def sign(self, data):
        message = pathlib.Path(f"{self.private}.message")
        message.write_bytes(hashlib.sha256(APPLICATION).digest() + TOUCHED + hashlib.sha256(data).digest())
        raw = openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.private, "-in", message)
        if self.kind == ECDSA:  # DER: a sequence of two short integers
            raw = strings(raw[4:4 + raw[3]], raw[6 + raw[3]:])
        return strings(self.kind, raw) + self.reported_state

    def reply(self, request):
        if request == LIST:
            return KEYS + (1).to_bytes(4, "big") + strings(self.blob, b"fido")
        if request.startswith(SIGN) and not self.refuses:
            return SIGNATURE + strings(self.sign(request.removeprefix(SIGN + strings(self.blob))[4:-4]))
        return FAILURE

    def finish_request(self, request, _):
        with request.makefile("rb") as stream:
            while length := stream.read(4):
                request.sendall(strings(self.reply(stream.read(int.from_bytes(length, "big")))))
