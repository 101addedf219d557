"""Reads what penstock certs --nodes appends to a node's PEM file."""
import os
import re


def internal_pem(path: str | os.PathLike, part: str) -> str:
    """Returns the PEM text of the "key", the "certificate" or the "ca" that the node uses towards other nodes."""
    with open(path) as file:
        return re.search(r"^internal\.%s=(.*)" % part, file.read(), re.M)[1].replace("\\-", "-").replace("\\n", "\n")
