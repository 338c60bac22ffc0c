"""A CA for tests, made with the command line of OpenSSL.

    ca = Authority(folder, "ca")
    ca.issue("server", "IP:127.0.0.1")        # FOLDER/server.crt and .key
    ca.revoke("server")                       # FOLDER/ca.crl
"""

import contextlib
import os
import ssl
import subprocess
import time

CONFIG = """
[ca]
default_ca = this
[this]
database = {path}.index
serial = {path}.serial
new_certs_dir = {folder}
certificate = {path}.crt
private_key = {path}.key
default_md = sha256
default_crl_days = 30
policy = any
unique_subject = no
[any]
commonName = supplied
"""


def openssl(*words):
    subprocess.run(["openssl", *words], check=True, stdin=subprocess.DEVNULL,
                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def moment(from_now_s):
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + from_now_s))


class Authority:
    def __init__(self, folder, name, key="EC", parent=None):
        self.folder, self.path = folder, os.path.join(folder, name)
        self.key = (["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"] if key == "EC"
                    else ["-newkey", key])
        openssl("req", "-x509", *self.key, "-nodes", "-days", "30", "-subj", f"/CN={name}",
                "-keyout", f"{self.path}.key", "-out", f"{self.path}.crt",
                *(["-CA", f"{parent.path}.crt", "-CAkey", f"{parent.path}.key"] if parent else []))
        for suffix, text in (("cnf", CONFIG.format(folder=folder, path=self.path)), ("index", ""),
                             ("serial", "1000")):
            with open(f"{self.path}.{suffix}", "w", encoding="ascii") as f:
                f.write(text)
        self.list_revoked()

    def issue(self, name, names, begin_s=-3600, end_s=86400, usage=None):
        """names: as in subjectAltName; begin and end: seconds from now. An earlier certificate of
        this name is replaced."""
        path = os.path.join(self.folder, name)
        openssl("req", "-new", *self.key, "-nodes", "-subj", f"/CN={name}",
                "-keyout", f"{path}.new", "-out", f"{path}.csr")
        with open(f"{path}.ext", "w", encoding="ascii") as f:
            f.write(f"subjectAltName = {names}\n")
            f.write(f"extendedKeyUsage = {usage}\n" if usage else "")
        openssl("ca", "-batch", "-notext", "-config", f"{self.path}.cnf", "-in", f"{path}.csr",
                "-out", f"{path}.crt", "-extfile", f"{path}.ext",
                "-startdate", moment(begin_s), "-enddate", moment(end_s))
        os.replace(f"{path}.new", f"{path}.key")
        return path

    def revoke(self, name):
        openssl("ca", "-config", f"{self.path}.cnf", "-revoke",
                os.path.join(self.folder, f"{name}.crt"))
        self.list_revoked()

    def list_revoked(self, *words):
        openssl("ca", "-config", f"{self.path}.cnf", "-gencrl", "-out", f"{self.path}.crl", *words)


def costly_handshake(ca, chain_bytes):
    """Two messages of a stranger: a hello, and a chain that repeats the CA's certificate."""
    def sized(n, data):
        return len(data).to_bytes(n, "big") + data

    with open(f"{ca.path}.crt", encoding="ascii") as f:
        one = sized(3, ssl.PEM_cert_to_DER_cert(f.read()))
    context, hello = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    context.check_hostname = False
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # its certificates are not encrypted
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
    chain = sized(3, one * (chain_bytes // len(one)))
    return hello.read(), b"\x16\3\3" + sized(2, b"\x0b" + sized(3, chain))
