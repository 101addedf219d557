"""Random Avro schemas and values, which Apache Avro encodes."""
import base64, datetime, decimal, io, json, math, random, struct, uuid, warnings
from collections.abc import Callable

import avro.io, avro.schema

warnings.simplefilter("ignore")  # Apache's Python library reads the newer logical types as their plain types, and says so
decimal.getcontext().prec = 100
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
TEXTS = ["", "a", "Zürich", "世界 🎉", 'quote " and \\', "line\nbreak\t\0\x1f", "</script>", "long enough to fill several words"]

# A maker returns a value for Apache Avro, and what Penstock must show for it.
Maker = Callable[[], tuple[object, object]]


def any_integer(chance: random.Random, bits: int, signed: bool = True) -> int:
    low, high = (-2 ** (bits - 1), 2 ** (bits - 1) - 1) if signed else (0, 2 ** bits - 1)
    return chance.choice([low, high, 0, chance.randint(low, high) >> chance.randrange(bits), chance.randint(low, high) >> chance.randrange(bits)])


def any_real(chance: random.Random, form: str) -> float:
    value = chance.choice([struct.unpack(form, chance.randbytes(struct.calcsize(form)))[0], round(chance.uniform(-1000, 1000), 2),
                           chance.random() * 10 ** chance.randint(-12, 17), 2.0 ** chance.randint(-40, 60),
                           chance.choice([0.0, -0.0, math.inf, -math.inf, math.nan, 0.1, 9.999999999999998])])
    return math.nan if math.isnan(value) else struct.unpack(form, struct.pack(form, value))[0]


class Real:
    """Equals any JSON that reads back as the same float ("f") or double ("d")."""

    def __init__(self, value: float, form: str) -> None:
        self.value, self.form = value, form

    def __eq__(self, shown: object) -> bool:
        return struct.pack(self.form, float(shown)) == struct.pack(self.form, self.value) and isinstance(shown, str) != math.isfinite(self.value)

    def __repr__(self) -> str:
        return repr(self.value)


def stamp(moment: datetime.datetime, digits: int) -> str:
    return moment.replace(tzinfo=None).isoformat(timespec="milliseconds" if digits == 3 else "microseconds")


class Schemas:
    def __init__(self, chance: random.Random) -> None:
        self.chance, self.count, self.named = chance, 0, []

    def name(self, space: str) -> tuple[dict, str]:
        """Returns the attributes that name a new type, and its namespace."""
        self.count += 1
        name, other = "T%d" % self.count, self.chance.choice(["a", "a.b", "shop"])
        return self.chance.choice([({"name": name}, space), ({"name": name, "namespace": other}, other), ({"name": other + "." + name}, other)])

    def logical(self, space: str) -> tuple[dict, Maker]:
        chance = self.chance
        kind = chance.choice(["decimal", "date", "time", "timestamp", "local-timestamp", "nanos", "uuid", "duration", "invalid"])
        digits, unit = chance.choice([(3, "-millis"), (6, "-micros")])
        moment = lambda: EPOCH + datetime.timedelta(microseconds=chance.randint(-62 * 10 ** (9 + digits), 253 * 10 ** (9 + digits)) * 10 ** (6 - digits))
        both = lambda make, show, send=lambda value: value: lambda: (lambda value: (send(value), show(value)))(make())
        ticks = lambda value: (value - EPOCH) // datetime.timedelta(microseconds=10 ** (6 - digits))
        if kind == "decimal":
            scale = chance.randint(0, 12)
            base = chance.choice([{"type": "bytes"}, {"type": "fixed", "size": 17, **self.name(space)[0]}])
            return {**base, "logicalType": "decimal", "precision": 40, "scale": scale}, both(
                lambda: decimal.Decimal(any_integer(chance, 128)).scaleb(-scale), lambda value: value)
        return {
            "date": lambda: ({"type": "int", "logicalType": "date"}, both(lambda: moment().date(), datetime.date.isoformat)),
            "time": lambda: ({"type": "int" if digits == 3 else "long", "logicalType": "time" + unit},
                             both(moment, lambda value: stamp(value, digits)[11:], datetime.datetime.time)),
            "timestamp": lambda: ({"type": "long", "logicalType": "timestamp" + unit}, both(moment, lambda value: stamp(value, digits) + "Z")),
            "local-timestamp": lambda: ({"type": "long", "logicalType": "local-timestamp" + unit},
                both(moment, lambda value: stamp(value, digits), ticks)),
            "nanos": lambda: ({"type": "long", "logicalType": "timestamp-nanos"}, both(
                lambda: any_integer(chance, 64), lambda value: "%s%03dZ" % (stamp(EPOCH + datetime.timedelta(microseconds=value // 1000), 6),
                    value % 1000))),
            "uuid": lambda: ({"type": "fixed", "size": 16, "logicalType": "uuid", **self.name(space)[0]},
                             both(lambda: chance.randbytes(16), lambda value: str(uuid.UUID(bytes=value)))),
            "duration": lambda: ({"type": "fixed", "size": 12, "logicalType": "duration", **self.name(space)[0]}, both(
                lambda: chance.randbytes(12), lambda value: dict(zip(("months", "days", "milliseconds"), struct.unpack("<3I", value))))),
            "invalid": lambda: ({"type": "long", "logicalType": chance.choice(["date", "unheard-of"])}, both(lambda: any_integer(chance, 64), int)),
        }[kind]()

    def primitive(self, kind: str) -> tuple[object, Maker]:
        def make() -> tuple[object, object]:
            if kind in ("float", "double"):
                real = any_real(self.chance, kind[0])
                return real, Real(real, kind[0])
            value = {"null": None, "boolean": self.chance.random() < 0.5, "int": any_integer(self.chance, 32), "long": any_integer(self.chance, 64),
                     "string": self.chance.choice(TEXTS), "bytes": self.chance.randbytes(self.chance.randrange(6))}[kind]
            return value, base64.b64encode(value).decode() if kind == "bytes" else value
        return self.chance.choice([kind, {"type": kind}]), make

    def record(self, space: str, depth: int) -> tuple[dict, Maker]:
        attributes, inner = self.name(space)
        fields = {"f%d_%d" % (self.count, i): self.any(inner, depth + 1) for i in range(self.chance.randrange(6))}
        short = attributes["name"].rpartition(".")[2]
        declared = [{"type": schema, "doc": '"{', "name": name} for name, (schema, _) in fields.items()]
        is_recursive = self.chance.random() < 0.2

        def make() -> tuple[object, object]:
            made = {name: maker() for name, (_, maker) in fields.items()}
            if is_recursive:
                made["next"] = make() if self.chance.random() < 0.4 else (None, None)
            return {name: pair[0] for name, pair in made.items()}, {name: pair[1] for name, pair in made.items()}
        if inner:
            self.named.append((inner + "." + short, make))
        return {"fields": declared + [{"name": "next", "type": ["null", short]}] * is_recursive, "type": "record", **attributes}, make

    def any(self, space: str, depth: int) -> tuple[object, Maker]:
        chance = self.chance
        kind = chance.choice(["primitive", "primitive", "logical", "logical", "enum", "named"] + ["record", "array", "map", "union"] * (depth < 4))
        if kind == "logical":
            return self.logical(space)
        if kind == "record":
            return self.record(space, depth)
        if kind == "named" and self.named:
            return chance.choice(self.named)
        if kind == "enum":
            symbols = ["S%d" % i for i in range(chance.choice([1, 3, 70]))]
            return {"type": "enum", "symbols": symbols, **self.name(space)[0]}, lambda: (chance.choice(symbols),) * 2
        if kind == "union":  # no value fits two branches, so Apache Avro chooses the one that made it
            branches = [self.primitive(name) for name in ("null", "string", "long")] + [self.record(space, depth)]
            branches = chance.sample(branches[:3], chance.randint(1, 3)) + branches[3:]
            return [schema for schema, _ in branches], lambda: chance.choice(branches)[1]()
        if kind in ("array", "map"):
            schema, item = self.any(space, depth + 1)

            def make() -> tuple[object, object]:
                pairs = {key: item() for key in chance.sample(TEXTS, chance.randrange(4))}
                sides = [{key: pair[side] for key, pair in pairs.items()} for side in (0, 1)]
                return tuple(list(side.values()) if kind == "array" else side for side in sides)
            return {"type": kind, "items" if kind == "array" else "values": schema}, make
        return self.primitive(chance.choice(["null", "boolean", "int", "long", "float", "double", "double", "string"] + ["bytes"] * (depth > 0)))


def avro_cases(chance: random.Random, values: int) -> tuple[str, list[tuple[bytes, object]]]:
    """Returns a schema, and encoded values with what must be shown for them."""
    schemas = Schemas(chance)
    schema, make = schemas.record("", 0) if chance.random() < 0.8 else schemas.any("", 0)
    if isinstance(schema, dict) and schema["type"] == "bytes":  # Confluent's serializers write these without a length
        schema = ["null", schema]
    text = json.dumps(schema, indent=chance.choice([None, 1]))
    writer, cases = avro.io.DatumWriter(avro.schema.parse(text)), []
    for _ in range(values):
        value, shown = make()
        out = io.BytesIO()
        writer.write(value, avro.io.BinaryEncoder(out))
        cases.append((out.getvalue(), shown))
    return text, cases
