"""The secrets of a topology on EC2: SecureString parameters, which AWS encrypts and protects with IAM permissions."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import datetime
from functools import cached_property

from primetime.core.errors import UsageError
from primetime.drivers.aws.errors import AlreadyExists
from primetime.drivers.aws.ssm_parameters import MAX_BYTES, ParametersDriver
from primetime.topology.ec2 import names as ec2_names
from primetime.topology.secrets.store import Entry
from primetime.topology.secrets.value import Value


class ParameterStore:
    """The same methods as a secrets file. Nothing is stored on this machine."""

    is_read_by_hosts = True
    goes_with_cluster = True

    def __init__(self, topology: str, region: str, tags: Mapping[str, str]) -> None:
        self.topology, self.region, self._tags = topology, region, tags
        self.path = ec2_names.parameters(topology)

    @property
    def file(self) -> str:
        """Location of the secrets, for messages."""
        return f"AWS Systems Manager, {self.region}, {self.path}"

    @cached_property
    def _driver(self) -> ParametersDriver:
        return ParametersDriver(region=self.region)

    def entries(self) -> dict[str, Entry]:
        """Existing secrets by name, without the operators' keys."""
        return {
            each.name.removeprefix(self.path): Entry(each.changed.isoformat(timespec="seconds"), "")
            for each in self._driver.list_parameters(self.path)
            if "/" not in each.name.removeprefix(self.path)
        }

    def get(self, name: str) -> Value | None:
        """The value of a secret; None if it is not set."""
        text = self._driver.get_parameter(self.path + name)
        return Value(name, text) if text is not None else None

    def since(self, name: str) -> datetime | None:
        """When a secret was set; None if it is not. Machines may call this for secrets that they may read."""
        parameter = self._driver.find_parameter(self.path + name)
        return parameter.changed if parameter else None

    def set(self, values: Mapping[str, str], *, replace: bool = True) -> list[str]:
        """Store values; without `replace` only missing ones. Returns the changed names."""
        return [name for name, text in values.items() if self._put(name, text, replace)]

    def update(self, compute: Callable[[], Mapping[str, str]]) -> list[str]:
        """Store values that follow from the stored ones."""
        return self.set(compute())

    def clear(self, name: str, empty: str) -> None:
        """Drop a value, with its history."""
        self._driver.delete_parameters([self.path + name])

    def erase_history(self, name: str) -> None:
        """Delete a secret's earlier values, which every reader of the secret can read too."""
        self._driver.erase_history(self.path + name)

    def _put(self, name: str, text: str, replace: bool) -> bool:
        from primetime.certificates import pem, renewal  # imported late, because it slows every start

        text = pem.fit(text, MAX_BYTES) if name == renewal.SECRET else text
        marks = {**self._tags, "primetime:topology": self.topology, "primetime:name": name}
        try:
            self._driver.put_parameter(self.path + name, text, marks)
        except AlreadyExists:
            if replace:
                self._driver.put_parameter(self.path + name, text, marks, replace=True)
            return replace
        return True

    def change_key(self) -> str:
        """Not available: AWS manages the key."""
        raise UsageError(
            f"AWS encrypts the secrets of {self.topology} with the account's key", hint="run the command without --key"
        )
