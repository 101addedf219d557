"""protoc judges the Protobuf parser, its printed forms and its descriptors, and Google's runtime judges the encoder.

    judge_protobuf.py TOOL random|encoder SEED COUNT
    judge_protobuf.py TOOL files [DIRECTORY]...        the default is the files that come with protoc and googleapis"""
import base64, collections, contextlib, os, pathlib, random, re, subprocess, sys, tempfile

import grpc_tools.protoc
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory, text_format
from google.protobuf.message import Message

from tests.clients.python.random_proto_files import IMPORTED, RandomFile, mutated
from tests.clients.python.random_protobuf import COMMON, compile_files, file_text, protobuf_case

PACKAGES = pathlib.Path(grpc_tools.__file__).parent.parent
INCLUDES = [PACKAGES / "grpc_tools" / "_proto", PACKAGES]
# protoc refuses these, although their meaning is clear. The manual lists them.
TOLERATED = re.compile("enforce_naming_style|map_entry should not be set explicitly|was already set|specified multiple times|"
                       "JSON name|if you ignore case|lazy = true|jstype is only|Option .* unknown|not a field or extension of|File not found")


class Refused(Exception):
    pass


def call(*parts: str | bytes) -> bytes:
    encoded = [part.encode() if isinstance(part, str) else part for part in parts]
    tool.stdin.write(b"%d\n" % len(parts) + b"".join(b"%d\n%s" % (len(part), part) for part in encoded))
    tool.stdin.flush()
    response = tool.stdout.read(int(tool.stdout.readline()))
    if response.startswith(b"!"):
        raise Refused(response[1:].decode())
    return response[1:]


def protoc(name: str, text: bytes, includes: list[pathlib.Path], *flags: str) -> list[Message]:
    """Returns the descriptors of the imports, and last the file's."""
    path, stderr = folder / name, os.dup(2)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text)
    with open(folder / "errors", "wb") as errors:
        os.dup2(errors.fileno(), 2)
        status = grpc_tools.protoc.main(["protoc", *("-I%s" % one for one in [folder, *includes]), "--include_imports", "-o%s/set" % folder, *flags, name])
        os.dup2(stderr, 2)
    os.close(stderr)
    path.unlink()
    if status != 0:
        raise Refused((folder / "errors").read_text(errors="replace"))
    return list(descriptor_pb2.FileDescriptorSet.FromString((folder / "set").read_bytes()).file)


def without_implied(message: Message) -> Message:
    """Drops empty options and the usual JSON names."""
    if message.DESCRIPTOR.name == "FieldDescriptorProto" and message.json_name == re.sub("_+(.?)", lambda found: found[1].upper(), message.name):
        message.ClearField("json_name")
    for field, value in message.ListFields():
        if field.name == "options" and value.ByteSize() == 0:
            message.ClearField("options")
        elif field.message_type and field.is_repeated:
            for item in value:
                without_implied(item)
    return message


def expect_equal(what: str, ours: bytes | Message, theirs: bytes | Message) -> None:
    if ours == theirs:
        return
    lines = [(one.decode() if isinstance(one, bytes) else text_format.MessageToString(one)).splitlines() + ["(end)"] for one in (ours, theirs)]
    for at, (our_line, their_line) in enumerate(zip(*lines)):
        assert our_line == their_line, "%s: %s instead of %s" % (what, lines[0][max(at - 3, 0):at + 2], lines[1][at:at + 2])


def descriptor_class(files: list[Message]) -> type[Message]:
    """Returns a FileDescriptorProto that knows the custom options of the files."""
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(descriptor_pb2.DESCRIPTOR.serialized_pb)
    for file in files:
        if file.name != descriptor_pb2.DESCRIPTOR.name:
            with contextlib.suppress(TypeError):  # a copy of descriptor.proto, or a file that only C++ supports
                pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("google.protobuf.FileDescriptorProto"))


def judge_valid_file(name: str, text: bytes, includes: list[pathlib.Path], files: list[Message]) -> None:
    imports = [part for file in files[:-1] if not re.fullmatch(r"google/(protobuf|type)/\w+.proto", file.name)
               for part in (file.name, base64.b64encode(file.SerializeToString()))]
    reader = descriptor_class(files)

    def forms(source: bytes) -> tuple[bytes, bytes, Message]:
        call("parse", *imports, name, source)
        return call("canonical"), call("normal"), without_implied(reader.FromString(base64.b64decode(call("serialized"))))

    def compiled(source: bytes, *flags: str) -> bytes:
        return protoc(name, source, includes, *flags)[-1].SerializeToString()
    expected = without_implied(reader.FromString(files[-1].SerializeToString()))
    canonical, normal, descriptor = forms(text)
    expect_equal("the descriptor", descriptor, expected)
    expect_equal("protoc's reading of the canonical form", without_implied(reader.FromString(compiled(canonical, "--retain_options"))), expected)
    expect_equal("the canonical form printed again", forms(canonical)[0], canonical)
    stored = forms(base64.b64encode(files[-1].SerializeToString()))[0]
    expect_equal("a descriptor that was stored as text", forms(stored)[2], expected)
    for source in stored, normal, base64.b64encode(compiled(text)), base64.b64encode(compiled(normal)):
        expect_equal("the normal form", forms(source)[1], normal)


def judge_random_file(text: str) -> str:
    try:
        files = protoc("random.proto", text.encode(), INCLUDES, "--retain_options")
    except Refused as error:
        try:
            call("parse", *(part for pair in IMPORTED.items() for part in pair), "random.proto", text)
        except Refused:
            return "refused by both"
        assert TOLERATED.search(str(error)), "only protoc refuses it: %s" % error
        return "tolerated"
    judge_valid_file("random.proto", text.encode(), INCLUDES, files)
    return "equal"


def judge_shipped_file(root: pathlib.Path, path: pathlib.Path) -> str:
    name, includes = str(path.relative_to(root)), [*INCLUDES, root]
    try:
        files = protoc(name, path.read_bytes(), includes, "--retain_options")
    except Refused:
        return "not compiled by protoc"
    judge_valid_file(name, path.read_bytes(), includes, files)
    return "equal"


def judge_encoder(chance: random.Random) -> str:
    """What the decoder prints, and what Google's runtime prints, must both encode as the message."""
    text = file_text(chance, 0)
    pool, _ = compile_files(str(folder), {"base/common.proto": COMMON, "f.proto": text})
    call("parse", "base/common.proto", COMMON, "f.proto", text)
    for _ in range(10):
        indexes, _, parsed = protobuf_case(chance, pool, "f.proto")
        name, data = parsed.message.DESCRIPTOR.full_name, parsed.message.SerializeToString(deterministic=True)
        prefix = b"\0" if indexes == [0] else bytes(2 * number for number in [len(indexes), *indexes])
        shown = call("decode", name, data)
        assert call("encode", name, shown) == prefix + data, shown
        mapped = call("encode", name, json_format.MessageToJson(parsed.message))[len(prefix):]
        assert parsed.message.FromString(mapped).SerializeToString(deterministic=True) == data, shown
    return "equal"


def cases(part: str, arguments: list[str]) -> list[tuple]:
    """Returns a title, a function and its arguments for each case."""
    if part == "files":
        roots = [pathlib.Path(one) for one in arguments] or INCLUDES
        return [(path, judge_shipped_file, root, path) for root in roots for path in sorted((root if arguments else root / "google").rglob("*.proto"))]
    chance = random.Random(arguments[0])
    if part == "encoder":
        return [(number, judge_encoder, chance) for number in range(int(arguments[1]))]
    compile_files(str(folder), IMPORTED)
    texts = [RandomFile(chance).text() for _ in range(int(arguments[1]))]
    return [(text, judge_random_file, text) for text in texts + [mutated(chance, text) for text in texts * 4]]


outcomes: collections.Counter[str] = collections.Counter()
with tempfile.TemporaryDirectory() as temporary, subprocess.Popen([sys.argv[1]], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tool:
    folder = pathlib.Path(temporary)
    for title, judge, *given in cases(sys.argv[2], sys.argv[3:]):
        try:
            outcomes[judge(*given)] += 1
        except (AssertionError, Refused) as failure:
            outcomes["FAILED"] += 1
            print("%s\nFAILED: %r" % (title, failure), flush=True)
print("outcomes:", dict(outcomes))
sys.exit(outcomes["FAILED"] > 0 or outcomes["equal"] == 0 or tool.returncode != 0)
