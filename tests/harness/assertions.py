"""Makes a failed `assert` say which of its conditions is false, and what values that condition has.

The functions of a test's module are compiled again. Each part of a condition is still evaluated once, and in the same order."""
import ast
import functools
import inspect
from collections.abc import Iterator
from pathlib import Path
from types import CodeType, ModuleType

SHOWN_CHARACTERS = 600
SEEN, SEEN_CLASS = "@seen", "@Seen"  # no test can use these names


class Seen(list[tuple[str, object]]):
    def keep(self, source: str, value: object) -> object:
        self.append((source, value))
        return value

    def explain(self, condition: str, *message: object) -> str:
        values = ["    %s is %.*r" % (source, SHOWN_CHARACTERS, value) for source, value in self]
        return "\n".join([*map(str, message), "false: " + condition, *values])


def call_seen(method: str, source: str, *arguments: ast.expr) -> ast.expr:
    return ast.Call(ast.Attribute(ast.Name(SEEN, ast.Load()), method, ast.Load()), [ast.Constant(source), *arguments], [])


def keeping_values(node: ast.expr) -> ast.expr:
    if isinstance(node, ast.Compare):
        node.left, *node.comparators = map(keeping_values, [node.left, *node.comparators])
    elif isinstance(node, ast.BoolOp):
        node.values = list(map(keeping_values, node.values))
    elif isinstance(node, ast.UnaryOp):
        node.operand = keeping_values(node.operand)
    elif any(isinstance(part, ast.Name) for part in ast.walk(node)):
        return call_seen("keep", ast.unparse(node), node)
    return node


class Rewriter(ast.NodeTransformer):
    def visit_Assert(self, node: ast.Assert) -> list[ast.stmt]:
        """The values are dropped afterwards, because a test may rely on a connection being closed with its last reference."""
        statements: list[ast.stmt] = []
        for condition in node.test.values if isinstance(node.test, ast.BoolOp) and isinstance(node.test.op, ast.And) else [node.test]:
            message = call_seen("explain", ast.unparse(condition), *filter(None, [node.msg]))
            statements += [ast.Assign([ast.Name(SEEN, ast.Store())], ast.Call(ast.Name(SEEN_CLASS, ast.Load()), [], [])),
                           ast.Assert(keeping_values(condition), message), ast.Delete([ast.Name(SEEN, ast.Del())])]
        return [ast.fix_missing_locations(ast.copy_location(statement, node)) for statement in statements]


def codes_in(code: CodeType) -> Iterator[CodeType]:
    for inner in filter(inspect.iscode, code.co_consts):
        yield inner
        yield from codes_in(inner)


def place_of(code: CodeType) -> tuple[str, str, int]:
    return code.co_filename, code.co_name, code.co_firstlineno


@functools.cache
def explain_assertions(module: ModuleType) -> None:
    """Changes the module's functions and methods, and the functions that they define."""
    path, names = getattr(module, "__file__", ""), vars(module)
    if not path.endswith(".py"):
        return
    rewritten = compile(Rewriter().visit(ast.parse(Path(path).read_bytes())), path, "exec")
    codes = {place_of(code): code for code in codes_in(rewritten) if code.co_name != "<lambda>"}
    names[SEEN_CLASS] = Seen
    methods = [member for owner in filter(inspect.isclass, names.values()) for member in vars(owner).values()]
    for function in filter(inspect.isfunction, [*names.values(), *methods]):
        if function.__globals__ is names:
            function.__code__ = codes.get(place_of(function.__code__), function.__code__)
