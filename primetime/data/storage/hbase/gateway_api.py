"""The part of HBase's Thrift2 interface that primetime calls, for thriftpy2.

Method names, field numbers and field types are those of HBase 2.6. Unused structures and fields are omitted, which
Thrift allows. They are declared in Python because thriftpy2 would take 0.1 s in each process to parse a .thrift file.
"""

from __future__ import annotations

from typing import Any, ClassVar

from thriftpy2.thrift import TException, TPayload, TType, gen_init

BINARY = TType.BINARY
BOOL = TType.BOOL
I32 = TType.I32
I64 = TType.I64
TEXT = TType.STRING

Field = tuple[str, Any]  # name and type: a constant from above, a structure, a list with one, or a dict with a pair


def _structure(name: str, fields: dict[int, Field], base: type = TPayload) -> Any:
    """Create the class of a structure. A field whose name ends in `?` is optional."""
    cls = type(name, (base,), {"__module__": __name__, "_ttype": TType.STRUCT})
    return gen_init(cls, {number: _spec(*field) for number, field in fields.items()}, _defaults(fields))


def _spec(name: str, kind: Any) -> tuple[Any, ...]:
    field_name = name.removesuffix("?")
    required = not name.endswith("?")
    if isinstance(kind, list):
        return TType.LIST, field_name, _element(kind[0]), required
    if isinstance(kind, dict):
        return TType.MAP, field_name, next(iter(kind.items())), required
    if isinstance(kind, int):
        return kind, field_name, required
    return TType.STRUCT, field_name, kind, required


def _element(kind: Any) -> Any:
    return kind if isinstance(kind, int) else (TType.STRUCT, kind)


def _defaults(fields: dict[int, Field]) -> list[tuple[str, None]]:
    return [(name.removesuffix("?"), None) for name, _ in fields.values()]


class DeleteType:
    EVERY_VERSION = 1


class ReadType:
    STREAM = 2
    PREAD = 3


Column = _structure("Column", {1: ("family", BINARY), 2: ("qualifier?", BINARY)})
ColumnValue = _structure(
    "ColumnValue",
    {1: ("family", BINARY), 2: ("qualifier", BINARY), 3: ("value", BINARY), 4: ("timestamp?", I64)},
)
Row = _structure("Row", {1: ("row?", BINARY), 2: ("columnValues", [ColumnValue])})
Get = _structure("Get", {1: ("row", BINARY), 2: ("columns?", [Column])})
Put = _structure("Put", {1: ("row", BINARY), 2: ("columnValues", [ColumnValue])})
Delete = _structure("Delete", {1: ("row", BINARY), 2: ("columns?", [Column]), 4: ("deleteType?", I32)})
TimeRange = _structure("TimeRange", {1: ("minStamp", I64), 2: ("maxStamp", I64)})
Scan = _structure(
    "Scan",
    {
        1: ("startRow?", BINARY),
        2: ("stopRow?", BINARY),
        3: ("columns?", [Column]),
        4: ("caching?", I32),
        5: ("maxVersions?", I32),
        6: ("timeRange?", TimeRange),
        7: ("filterString?", BINARY),
        8: ("batchSize?", I32),
        14: ("readType?", I32),
    },
)
TableName = _structure("TableName", {1: ("ns?", BINARY), 2: ("qualifier", BINARY)})
Family = _structure(
    "Family",
    {
        1: ("name", BINARY),
        2: ("attributes?", {BINARY: BINARY}),
        3: ("configuration?", {TEXT: TEXT}),
        4: ("blockSize?", I32),
        10: ("maxVersions?", I32),
    },
)
Table = _structure(
    "Table", {1: ("tableName", TableName), 2: ("columns?", [Family]), 3: ("attributes?", {BINARY: BINARY})}
)
Region = _structure("Region", {3: ("startKey?", BINARY)})
RegionLocation = _structure("RegionLocation", {2: ("regionInfo", Region)})
IoError = _structure("IoError", {1: ("message?", TEXT)}, TException)
IllegalArgument = _structure("IllegalArgument", {1: ("message?", TEXT)}, TException)

# method → type of its result (None without one), arguments
METHODS: dict[str, tuple[Any, dict[int, Field]]] = {
    "get": (Row, {1: ("table", BINARY), 2: ("get", Get)}),
    "putMultiple": (None, {1: ("table", BINARY), 2: ("puts", [Put])}),
    "checkAndPut": (
        BOOL,
        {
            1: ("table", BINARY),
            2: ("row", BINARY),
            3: ("family", BINARY),
            4: ("qualifier", BINARY),
            5: ("value?", BINARY),
            6: ("put", Put),
        },
    ),
    "deleteMultiple": ([Delete], {1: ("table", BINARY), 2: ("deletes", [Delete])}),
    "deleteSingle": (None, {1: ("table", BINARY), 2: ("delete_", Delete)}),
    "openScanner": (I32, {1: ("table", BINARY), 2: ("scan", Scan)}),
    "getScannerRows": ([Row], {1: ("scanner", I32), 2: ("rows", I32)}),
    "getScannerResults": ([Row], {1: ("table", BINARY), 2: ("scan", Scan), 3: ("rows?", I32)}),
    "closeScanner": (None, {1: ("scanner", I32)}),
    "getTableNamesByPattern": ([TableName], {1: ("regex", TEXT), 2: ("system", BOOL)}),
    "getAllRegionLocations": ([RegionLocation], {1: ("table", BINARY)}),
    "createTable": (None, {1: ("table", Table), 2: ("splitKeys", [BINARY])}),
    "getTableDescriptor": (Table, {1: ("table", TableName)}),
    "modifyColumnFamily": (None, {1: ("table", TableName), 2: ("family", Family)}),
    "isTableAvailable": (BOOL, {1: ("table", TableName)}),
    "isTableDisabled": (BOOL, {1: ("table", TableName)}),
    "disableTable": (None, {1: ("table", TableName)}),
    "enableTable": (None, {1: ("table", TableName)}),
    "deleteTable": (None, {1: ("table", TableName)}),
    "truncateTable": (None, {1: ("table", TableName), 2: ("preserveSplits", BOOL)}),
}


class Hbase:
    """The service in thriftpy2's format: each method has one structure for its arguments and one for its result."""

    thrift_services: ClassVar[list[str]] = list(METHODS)


for _method, (_result, _arguments) in METHODS.items():
    _outcomes: dict[int, Field] = {1: ("io?", IoError), 2: ("ia?", IllegalArgument)}
    if _result is not None:
        _outcomes = {0: ("success?", _result), **_outcomes}
    setattr(Hbase, f"{_method}_args", _structure(f"{_method}_args", _arguments))
    setattr(Hbase, f"{_method}_result", _structure(f"{_method}_result", _outcomes))
    getattr(Hbase, f"{_method}_result").oneway = False


def full_name(table: Any) -> str:
    """Return a TableName as HBase writes it: `events`, or `team:events` in another namespace."""
    if table.ns in (None, b"", b"default"):
        return str(table.qualifier.decode())
    return f"{table.ns.decode()}:{table.qualifier.decode()}"
