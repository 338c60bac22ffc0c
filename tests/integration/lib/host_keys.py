"""Joins thousands of hosts without a process for each."""

import base64
import concurrent.futures

from cluster import Refused, b64, unb64, until

# The curve P-256 (FIPS 186-4), and the fixed bytes of its keys in DER (RFC 5480, RFC 5915).
PRIME = 2**256 - 2**224 + 2**192 + 2**96 - 1
BASE_X = 0x6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296
BASE_Y = 0x4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5
PUBLIC = "3059301306072a8648ce3d020106082a8648ce3d030107034200{point}"
PRIVATE = "30770201010420{secret:064x}a00a06082a8648ce3d030107a144034200{point}"


def weak_keys(n):
    """Yields private keys in PEM, with their public keys in DER. The secrets are 2, 3, 4 and so on."""
    x, y = BASE_X, BASE_Y
    for secret in range(2, n + 2):
        rise, run = (3 * x * x - 3, 2 * y) if secret == 2 else (y - BASE_Y, x - BASE_X)
        slope = rise * pow(run, -1, PRIME)
        x = (slope * slope - x - BASE_X) % PRIME
        y = (slope * (BASE_X - x) - BASE_Y) % PRIME
        point = f"04{x:064x}{y:064x}"
        text = base64.encodebytes(bytes.fromhex(PRIVATE.format(secret=secret, point=point))).decode()
        yield (f"-----BEGIN EC PRIVATE KEY-----\n{text}-----END EC PRIVATE KEY-----\n",
               bytes.fromhex(PUBLIC.format(point=point)))


def join_hosts(voters, token, names):
    """Returns the key and the certificate of each host, as one PEM text. The voters need client_tls."""
    secret = b64(unb64(token.split("-")[2].split("@")[0])[32:64])
    todo, joined = iter(list(zip(names, weak_keys(len(names))))), {}

    def certify(client, name, public):
        try:
            return client.call("/v3/auth/certify", {"secret": secret, "name": name, "public_key": b64(public)})
        except Refused as refusal:
            if "too many requests" not in refusal.body and refusal.status != 503:
                raise
            return None

    def work(voter):
        with voter.client(60) as client:
            for name, (key, public) in todo:
                reply = until(120, f"{name} joins", lambda n=name, p=public: certify(client, n, p))
                joined[name] = key + reply["certificate"]

    with concurrent.futures.ThreadPoolExecutor(4 * len(voters)) as pool:
        list(pool.map(work, 4 * voters))
    return joined
