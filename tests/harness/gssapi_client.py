"""The client's side of GSSAPI, through MIT's library, for tests that send each token themselves."""
import ctypes
import os
from ctypes import byref, c_void_p

KERBEROS = bytes.fromhex("2a864886f712010202")
SPNEGO = bytes.fromhex("2b0601050502")
MUTUAL, INTEGRITY = 2, 32


class Buffer(ctypes.Structure):
    _fields_ = (("length", ctypes.c_size_t), ("value", ctypes.POINTER(ctypes.c_char)))


class Oid(ctypes.Structure):
    _fields_ = (("length", ctypes.c_uint32), ("value", ctypes.c_char_p))


def buffer_of(data: bytes) -> Buffer:
    return Buffer(len(data), ctypes.create_string_buffer(data))


class Initiator:
    """One security context. `environment` comes from Kdc.kinit, and `ticket` is the first token."""

    def __init__(self, environment: dict[str, str], service: str, mutual: bool = False, mechanism: bytes = KERBEROS):
        os.environ.update(environment)
        self.library = ctypes.CDLL("libgssapi_krb5.so.2")
        self.context, self.service = c_void_p(), c_void_p()
        self.mutual, self.mechanism = mutual, Oid(len(mechanism), mechanism)
        self.call("import_name", byref(buffer_of(service.encode())), c_void_p.in_dll(self.library, "GSS_KRB5_NT_PRINCIPAL_NAME"), byref(self.service))
        self.ticket = self.step(b"")

    def call(self, function: str, *arguments: object) -> None:
        minor = ctypes.c_int32()
        major = self.library["gss_" + function](byref(minor), *arguments)
        assert major in (0, 1), (function, hex(major), minor.value)

    def step(self, token: bytes) -> bytes:
        output = Buffer()
        self.call("init_sec_context", None, byref(self.context), self.service, byref(self.mechanism), INTEGRITY | MUTUAL * self.mutual, 0, None,
                  byref(buffer_of(token)), None, byref(output), None, None)
        return ctypes.string_at(output.value, output.length)

    def wrap(self, message: bytes) -> bytes:
        output = Buffer()
        self.call("wrap", self.context, 0, 0, byref(buffer_of(message)), None, byref(output))
        return ctypes.string_at(output.value, output.length)

    def unwrap(self, token: bytes) -> bytes:
        output = Buffer()
        self.call("unwrap", self.context, byref(buffer_of(token)), byref(output), None, None)
        return ctypes.string_at(output.value, output.length)
