"""Compares a project's templates with the operations that render them, without running any of them.

Only calls with a literal path are seen. A value's attributes are checked if it comes from `this_host.settings`.
"""

import ast
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

import jinja2
from jinja2 import meta, nodes

from primetime.core.errors import PrimetimeError, Problem
from primetime.core.files import source_files
from primetime.core.messages.suggestions import suggestion
from primetime.core.paths import REPO, project, search_path
from primetime.project.project_checks import secret_arguments
from primetime.rolespec.settings import settings_classes

RENDERING = ("template", "keep", "timer", "rendered")  # functions that pass their keywords to a template
GIVEN = ("host", "state", "inventory")  # by pyinfra
OWN_SYNTAX = "jinja_env_kwargs"  # the argument for other delimiters and extensions


def files(folder: Path) -> list[Path]:
    """All files in a folder's templates/, and in that of each of its roles."""
    return sorted([*source_files(folder, "templates/**/*"), *source_files(folder, "roles/*/templates/**/*")])


def problems() -> Iterator[str]:
    """A sentence for each problem."""
    parsed: dict[Path, nodes.Template] = {}
    sources = [
        file
        for place in search_path()
        for file in (*source_files(place, "roles/*/*.py"), *source_files(place, "deploy.py"))
    ]
    source_texts = [file.read_text(errors="replace") for file in sources]
    with_own_syntax = [text for text in source_texts if OWN_SYNTAX in text]
    for file in files(project()):
        try:
            if file.suffix == ".j2" and not any(file.name in text for text in with_own_syntax):
                parsed[file] = jinja2.Environment().parse(file.read_text())
            elif file.suffix == ".py" and "{{" not in file.read_text():
                ast.parse(file.read_bytes())
        except (SyntaxError, jinja2.TemplateSyntaxError) as error:
            yield f"{file}:{error.lineno}: syntax error: {error.args[0]}"
        except UnicodeDecodeError:
            yield str(Problem(f"{file}: not UTF-8", "save it with that encoding"))
        yield from _misspelt_replacement(file)
    for file, template in parsed.items():
        for name in filter(None, meta.find_referenced_templates(template)):
            is_in_role = any((role / name).exists() for role in file.parents if role.parent == project() / "roles")
            if not (_find_template(name) or is_in_role or name in _optional_includes(template)):
                yield f"{file}: it imports {name}, which does not exist"
    for source, text in zip(sources, source_texts, strict=True):
        if _may_name_template(source, text, parsed):
            with suppress(SyntaxError):  # reported with the roles
                yield from _calls(source, parsed)


def _optional_includes(template: nodes.Template) -> set[str]:
    includes = template.find_all(nodes.Include)  # one with a list takes the first file that exists
    lenient = [node for node in includes if node.ignore_missing or not isinstance(node.template, nodes.Const)]
    return {constant.value for node in lenient for constant in node.find_all(nodes.Const)}


def _may_name_template(source: Path, text: str, parsed: Iterable[Path]) -> bool:
    """Whether a source is worth parsing. One of primetime's matters only if the project replaces its template."""
    if project() in source.parents:
        return "templates/" in text or "**values" in text
    return any(file.name in text for file in parsed)


def _find_template(name: str) -> Path | None:
    return next((place / name for place in reversed(search_path()) if (place / name).exists()), None)


def _misspelt_replacement(file: Path) -> Iterator[str]:
    """A file beside built-in templates replaces one, or the project names it."""
    name = file.relative_to(project())
    if (REPO / name).exists() or not (REPO / name).parent.is_dir() or len(name.parts) < 3:
        return
    sources = [
        *source_files(project(), "roles/*/*.py"),
        *source_files(project(), "deploy.py"),
        *source_files(project(), "templates/**/*.j2"),
    ]
    similar = suggestion(file.name, [path.name for path in (REPO / name).parent.iterdir()], min_similarity=0.8)
    if similar and not any(str(name) in path.read_text(errors="replace") for path in sources):
        yield str(Problem(f"{file}: it replaces no built-in template, so no host gets it", similar))


def _calls(source: Path, parsed: dict[Path, nodes.Template]) -> Iterator[str]:
    every_node = list(ast.walk(ast.parse(source.read_bytes())))
    origins = _list_origins(every_node)
    for call in (node for node in every_node if isinstance(node, ast.Call)):
        values = dict(pair for keyword in call.keywords for pair in _arguments(keyword, source))
        function = _function_name(call)
        path = values.get("src", call.args[0] if call.args and function in RENDERING else None)
        if not (isinstance(path, ast.Constant) and str(path.value).startswith("templates/")):
            continue
        beside = source.parent / str(path.value)  # a role's own templates/
        if not (
            file := beside if source.parents[1].name == "roles" and beside.exists() else _find_template(str(path.value))
        ):
            yield f"{source}:{path.lineno}: {path.value!s} does not exist"
        elif file in parsed and function in RENDERING and not values.keys() & {None, OWN_SYNTAX}:  # None: `**values`
            given = {str(name): _settings_class(value, origins) for name, value in values.items()}
            yield from _undefined_attributes(file, parsed[file], given, f"{source}:{call.lineno}")
            if ast.unparse(call.func) == "files.template":
                yield from map(str, secret_arguments.problems(source, call, parsed[file], every_node))


def _function_name(call: ast.Call) -> str:
    match call.func:
        case ast.Attribute(attr=name) | ast.Name(id=name):
            return name
    return ""


def _arguments(keyword: ast.keyword, source: Path) -> list[tuple[str | None, ast.expr]]:
    """A keyword's name and value. For `**values.NAME(...)`, those of the literal that the role's values.py returns."""
    if keyword.arg is None and (file := source.with_name("values.py")).exists():
        for function in ast.parse(file.read_bytes()).body:
            match function:
                case ast.FunctionDef(name=name, body=[*_, ast.Return(ast.Dict(keys, values))]):
                    if ast.unparse(keyword.value).startswith(f"values.{name}("):
                        names = [str(key.value) if isinstance(key, ast.Constant) else None for key in keys]
                        return list(zip(names, values, strict=True))
    return [(keyword.arg, keyword.value)]


def _undefined_attributes(
    file: Path, template: nodes.Template, given: dict[str, type | None], call: str
) -> Iterator[str]:
    try:
        used = meta.find_undeclared_variables(template)
    except jinja2.TemplateAssertionError as error:  # an unknown filter
        yield f"{file}:{error.lineno}: {error.message}"
        return
    every_node = list(template.find_all(nodes.Node))
    guards = [node for node in every_node if isinstance(node, nodes.Filter | nodes.Test)]
    guarded = [guard.node for guard in guards if guard.name in ("default", "d", "defined", "undefined")]
    optional = {node.name for node in guarded if isinstance(node, nodes.Name)}
    targets = [node.target for node in every_node if isinstance(node, nodes.Assign)]
    optional |= {target.name for target in targets if isinstance(target, nodes.Name)}
    assigned = {node.name for node in every_node if isinstance(node, nodes.Name) and node.ctx == "store"}
    undefined = used - {*given, *GIVEN, *optional}
    for name in _reachable_names(template, used - {*given, *GIVEN, *assigned}) if undefined else ():
        if name.name in undefined:
            hint = suggestion(name.name, given) or f"pass it in {call}"
            yield str(Problem(f"{file}:{name.lineno}: {name.name} is undefined", hint))
    for access in (node for node in every_node if isinstance(node, nodes.Getattr)):
        cls = given.get(access.node.name) if isinstance(access.node, nodes.Name) and access.node.name in used else None
        if cls is None:
            continue
        known = [*dir(cls), *getattr(cls, "__dataclass_fields__", ())]
        if access.attr not in known and access not in guarded:
            message = f"{file}:{access.lineno}: {cls.__name__} has no setting {access.attr}"
            yield str(Problem(message, suggestion(access.attr, known)))


def _reachable_names(node: nodes.Node, missing: set[str]) -> Iterator[nodes.Name]:
    """The names in a template, without those in branches that need one of the `missing` values."""
    if isinstance(node, nodes.Name):
        yield node
    unreachable: tuple[str, ...] = ()
    if isinstance(node, nodes.If | nodes.CondExpr) and (truth := _truth(node.test, missing)) is not None:
        unreachable = ("elif_", "else_", "expr2") if truth else ("body", "expr1")
    elif isinstance(node, nodes.And | nodes.Or) and _truth(node.left, missing) is isinstance(node, nodes.Or):
        unreachable = ("right",)
    elif isinstance(node, nodes.For) and _truth(node.iter, missing) is False:
        unreachable = ("body", "test")
    for child in node.iter_child_nodes(exclude=unreachable):
        yield from _reachable_names(child, missing)


def _truth(test: nodes.Node, missing: set[str]) -> bool | None:
    """The value of a condition, if the missing values decide it."""
    match test:
        case nodes.Test(name="defined" | "undefined", node=nodes.Name(name=name)) if name in missing:
            return test.name == "undefined"
        case nodes.Filter(name="default" | "d", node=nodes.Name(name=name)) if name in missing:
            with suppress(nodes.Impossible):
                return bool(test.args and test.args[0].as_const())
        case nodes.Not() if (truth := _truth(test.node, missing)) is not None:
            return not truth
        case nodes.And() | nodes.Or():
            sides, deciding = {_truth(test.left, missing), _truth(test.right, missing)}, isinstance(test, nodes.Or)
            return deciding if deciding in sides else None if None in sides else not deciding
    return None


def _list_origins(every_node: list[ast.AST]) -> dict[str, set[str]]:
    """Each variable and parameter of a module → the classes that it may have. An unknown class is empty."""
    origins = defaultdict(set)
    for node in every_node:
        if isinstance(node, ast.Assign):
            for target in node.targets:
                if isinstance(target, ast.Name):
                    origins[target.id].add(_class_in(node.value))
        elif isinstance(node, ast.arg):
            origins[node.arg].add(ast.unparse(node.annotation) if node.annotation else "")
    return origins


def _settings_class(value: ast.expr, origins: Mapping[str, set[str]]) -> type | None:
    """The class of `settings(Redis)`, or of a name that is nothing else in its module."""
    names = origins.get(value.id) if isinstance(value, ast.Name) else {_class_in(value)}
    with suppress(PrimetimeError):  # reported with the roles
        classes = [cls for cls in settings_classes().values() if {cls.__name__} == names]
        return classes[0] if len(classes) == 1 else None
    return None


def _class_in(value: ast.expr) -> str:
    match value:
        case ast.Call(ast.Attribute(attr="settings" | "mine"), [ast.Name(name)]):
            return name
    return ""
