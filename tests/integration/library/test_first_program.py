"""The README's C program, with the changes that a reader makes first: a key, and a login from a file."""
import os
import re
import subprocess
from pathlib import Path

from tests import ROOT
from tests.harness import manual
from tests.harness.penstock import BUILD, TMP, Broker, run


def compile_changed_program():
    (text,) = (block.text for block in manual.blocks("README.md") if "pst_produce_wait" in block.text)
    text = re.sub(r"pst_config_set\(.*?\)", 'pst_config_load(config, getenv("SETTINGS"), &error)', text)
    text = text.replace("int failed", 'record.key = "carol";\nrecord.key_bytes = 5;\nint failed')
    compiler, *flags = Path(BUILD, "flags").read_text().split()
    sanitizers = [flag for flag in flags if flag.startswith("-fsanitize")]
    if sanitizers:  # mold leaves such a library with the names of symbols that only dropped code used, and GNU ld would look for them
        sanitizers.append("-Wl,--allow-shlib-undefined")
    subprocess.run([*os.environ.get("CC", compiler).split(), *sanitizers, "-include", "stdlib.h", "-I", ROOT + "/client/include",
                    "-x", "c", "-", "-o", TMP + "/first", "-L", BUILD, "-Wl,-rpath," + os.path.abspath(BUILD), "-lpenstock"],
                   input=text, text=True, check=True)


def it_logs_in_and_places_a_key_as_the_command_does():
    broker, admin = Broker().keep_port(), ["-F", TMP + "/tls/admin.properties"]
    subprocess.run([BUILD + "/penstock", "certs", TMP + "/tls", "--user", "admin", "--host", "127.0.0.1", "--port", str(broker.fixed_port)], check=True)
    broker.settings += re.findall(r"(?m)^\w.*", Path(TMP, "tls/broker.properties").read_text().replace("://:", "://127.0.0.1:"))
    broker.start().cli("users", "create", "alice", "--client-files", TMP + "/alice", *admin)
    assert "/tls/data" in broker.logged_lines(" daemon.data ")[0]
    broker.cli("topics", "create", "greetings", "-p", "3", *admin)
    broker.cli("acls", "allow", "alice", "write", "topic", "greetings", *admin)
    broker.cli("produce", "greetings", "-k", "carol", *admin, stdin="hello\n")
    compile_changed_program()
    for name in "alice.properties", "alice.kcat":
        subprocess.run([TMP + "/first"], env=os.environ | {"SETTINGS": TMP + "/alice/" + name}, check=True)
    assert broker.cli("consume", "greetings", "-o", "beginning", "-e", "-f", "%p %s,", *admin) == "2 hello,2 hi,2 hi,"
    broker.stop()


run(it_logs_in_and_places_a_key_as_the_command_does)
