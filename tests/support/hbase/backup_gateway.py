"""A gateway in memory that also answers the master's part of a backup and a restore."""

from primetime.data.storage.hbase import gateway_api as api
from primetime.data.storage.hbase.encoding import ALL_VERSIONS, FAMILY
from primetime.data.storage.tables import forgotten
from tests.support.backups import Store
from tests.support.damaged_cluster import MemoryStore


class BackupGateway(MemoryStore):
    def __init__(self):
        super().__init__()
        self.hbase = Store()

    def getTableNamesByPattern(self, regex, system):
        return [api.TableName(qualifier=forgotten.TABLE.encode())]

    def getTableDescriptor(self, table):
        return api.Table(table, [api.Family(FAMILY, maxVersions=ALL_VERSIONS)])
