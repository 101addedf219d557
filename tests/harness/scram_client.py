"""The client's side of SCRAM."""
import base64
import hashlib
import hmac

HASHES = {"SCRAM-SHA-256": (1, "sha256"), "SCRAM-SHA-512": (2, "sha512")}


def salted(mechanism, password, salt, iterations=4096):
    return hashlib.pbkdf2_hmac(HASHES[mechanism][1], password.encode(), salt, iterations)


def scram(send, mechanism, user, password, change_nonce=lambda nonce: nonce):
    """Runs the exchange; send(token) returns the server's response. Returns whether the server's signature is correct."""
    sign = lambda key, text: hmac.new(key, text, HASHES[mechanism][1]).digest()
    bare = b"n=" + user.encode() + b",r=nonce"
    first = send(b"n,," + bare)
    nonce, salt, iterations = (part[2:] for part in first.split(b","))
    secret = salted(mechanism, password, base64.b64decode(salt), int(iterations))
    final = b"c=biws,r=" + change_nonce(nonce)
    everything = b",".join((bare, first, final))
    client_key = sign(secret, b"Client Key")
    proof = bytes(a ^ b for a, b in zip(client_key, sign(hashlib.new(HASHES[mechanism][1], client_key).digest(), everything)))
    response = send(final + b",p=" + base64.b64encode(proof))
    return response == b"v=" + base64.b64encode(sign(sign(secret, b"Server Key"), everything))
