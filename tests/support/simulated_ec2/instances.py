"""A simulated EC2: moto holds the state, and each running instance is an nspawn host with its address.

- Every call is checked against the caller's policy: an instance's role, or what `export iam-policy` prints.
- Security groups and routes filter packets (network.py), and the operator can be outside (laptop.py).
- The hooks of groups work (hooks.py). Instances stop, start, and get a new public address.
- A host follows Debian's cloud image (cloud_image.py), and cloud-init runs its user-data. It finds a metadata service.
- Volumes are loop devices (volumes.py). An image of an instance is a snapshot of its host's disk.

Where hosts still differ from instances:

- They are containers: no kernel, clock, NVMe or ENA of their own, and no IPv6. All subnets share one bridge.
- cloud-init reads the user-data from a folder, and its first run begins after the boot. It leaves alone the network,
  the disk, the locale and the host keys. The host name is the instance's id.
- /etc/resolv.conf and apt's sources are those of this machine, and netplan is not installed.
- All members of a group are in its first zone.
"""

import base64
import json
import signal
import subprocess
import tempfile
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from functools import cache
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import boto3
import pytest
from libcloud.compute.base import Node
from libcloud.compute.providers import get_driver
from libcloud.compute.types import NodeState
from moto.autoscaling import autoscaling_backends
from moto.core import DEFAULT_ACCOUNT_ID
from moto.ec2 import ec2_backends
from moto.ec2.models import EC2Backend
from moto.ec2.models.subnets import Subnet

import primetime.drivers  # noqa: F401  (registers the driver)
from primetime.drivers.aws.tags import NAME
from primetime.drivers.nspawn.snapshots import NodeSnapshot
from primetime.providers.ec2.resources.existing import BAKE, NODE
from tests.support.aws.authority import Authority
from tests.support.aws.metadata_server import MetadataServer, metadata_server
from tests.support.aws.moto_server import REGION, Moto, running
from tests.support.aws.proxy import proxy_before
from tests.support.simulated_ec2 import cloud_image, hypervisor, laptop, network
from tests.support.simulated_ec2.dhcp import DhcpServer, dhcp_server
from tests.support.simulated_ec2.hooks import ENDING, Hooks, acting, giving, imaging
from tests.support.simulated_ec2.launches import launching, role_of, tags_of
from tests.support.simulated_ec2.operator import ADMINISTRATOR, Operator
from tests.support.simulated_ec2.volumes import Volumes, volumes
from tests.support.waiting import CLUSTER_S, wait_for

LOOKS_S, USER_DATA_S, MAX_FAILURES = 1.0, 3600.0, 30
ROOT_DEVICES = ("/dev/xvda", "/dev/sda1")  # Debian's, and one that moto adds
_PRICE = {"terms": {"OnDemand": {"a": {"priceDimensions": {"a": {"pricePerUnit": {"USD": "0.1"}}}}}}}
_ANSWERS = {  # of services that moto lacks
    "GetServiceQuota": {"Quota": {"Value": 640}},
    "GetProducts": {"PriceList": [json.dumps({"product": {"attributes": {}}, **_PRICE})]},
}


@cache
def _client(service: str, url: str) -> Any:
    return boto3.Session().client(service, region_name=REGION, endpoint_url=url)


@dataclass
class SimulatedEc2:
    """A running simulation. `hosts`: instance → host; `memory_mb`: of a host, by its name in the topology."""

    driver: Any
    image: Any
    metadata: MetadataServer
    url: str  # of moto itself, where no policy applies
    hooks: Hooks
    memory_mb: Callable[[str], int]
    dhcp: DhcpServer
    layers: list[str]  # above `image`, for the hosts of instances
    authority: Authority
    filter: network.Filter
    laptop: laptop.Laptop
    volumes: Volumes
    hosts: dict[str, Node] = field(default_factory=dict)
    reached: set[str] = field(default_factory=set)  # whose host has booted and not stopped since
    stopped: set[str] = field(default_factory=set)
    baking: set[str] = field(default_factory=set)  # which become images
    booted: dict[str, int] = field(default_factory=dict)  # instance → exit code of its user-data
    ended: threading.Event = field(default_factory=threading.Event)
    put_in: dict[str, str] = field(default_factory=dict)  # image → a command that has been run in it
    images: dict[str, NodeSnapshot] = field(default_factory=dict)  # those that were made of an instance
    image_of: dict[str, str] = field(default_factory=dict)  # instance → image
    kept: dict[str, Node] = field(default_factory=dict)  # hosts of instances that are gone, and whose images are not
    balanced: tuple[str, tuple[int, ...]] = ("", ())  # the load balancer's private address, and its listeners' ports

    @property
    def ec2(self) -> Any:
        """moto's state."""
        return ec2_backends[DEFAULT_ACCOUNT_ID][REGION]

    def client(self, service: str) -> Any:
        """AWS, as the account's administrator sees it."""
        return _client(service, self.url)

    def operator(self, topology: Path, outside: bool = False) -> Operator:
        """The command line with the operator's policy: `outside` on the laptop, otherwise as if in a VPN."""
        return Operator(topology, authority=self.authority, laptop=self.laptop, outside=outside)

    def node(self, name: str) -> Any:
        """moto's instance of a fixed host."""
        return next(each for each in self.ec2.all_instances() if tags_of(each).get(NODE) == name)

    def members(self) -> dict[str, bool]:
        """The instances of all groups → whether they are protected from scaling in."""
        every = self.client("autoscaling").describe_auto_scaling_instances()["AutoScalingInstances"]
        return {each["InstanceId"]: each["ProtectedFromScaleIn"] for each in every}

    def publish_balancers(self) -> None:
        """Let the laptop resolve the names of the load balancers, so that it asks no DNS server for them."""
        names = [each["DNSName"] for each in self.client("elbv2").describe_load_balancers()["LoadBalancers"]]
        self.laptop.resolve(dict.fromkeys(names, network.BALANCER))

    def wait_for_guards(self) -> None:
        """On a busy machine events are late, and a guard protects its instance for another minute."""
        wait_for(lambda: not any(self.members().values()), "no collector is protected", CLUSTER_S)

    def shell(self, instance: str, command: str) -> str:
        """Standard output of a command on an instance's host."""
        return hypervisor.output(self.hosts[instance], command)

    def disk(self, image: str) -> list[Path]:
        """Every file that an image has beside Debian's own."""
        made = self.images[image]
        layers = [self.driver._network.layers / each for each in made.layers]
        return [path for layer in layers for path in layer.rglob("*") if path.is_file() and not path.is_symlink()]

    def reconcile(self) -> None:
        """Keep a running host for each running instance, and none for a terminated one, until `ended` is set."""
        failures = 0
        while not self.ended.wait(LOOKS_S):
            try:
                self._reconcile()
                failures = 0
            except Exception:  # moto's state may change while it is read, and a host may end
                traceback.print_exc()
                failures += 1
                if failures == MAX_FAILURES:  # the test would wait in vain
                    signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)

    def _reconcile(self) -> None:
        self.hooks.refill()
        launched = [each for each in self.ec2.all_instances() if hasattr(each, "profile_name")]
        existing = {each.id: each for each in launched if each.state != "terminated"}
        self.filter.load(list(network.rules(network.interfaces(self.ec2, list(existing.values())), *self.balanced)))
        for instance in self.hosts.keys() - existing.keys():
            self._destroy(instance)
        for instance in existing.keys() - self.hosts.keys():
            self._create(existing[instance])
        runs = {each.name for each in self.driver.list_nodes() if each.state == NodeState.RUNNING}
        for instance in existing.values():
            self._follow_state(instance, instance.id in runs)
            if instance.shows_tags:
                tags = tags_of(instance).items()
                self.metadata.of[instance.private_ip] |= {f"tags/instance/{key}": value for key, value in tags}
        for instance in self.reached & existing.keys():
            self._plug(existing[instance])
        for group in list(autoscaling_backends[DEFAULT_ACCOUNT_ID][REGION].autoscaling_groups.values()):
            for member in [each for each in group.instance_states if each.instance_id in existing]:
                state = "Terminated" if member.lifecycle_state == ENDING else "InService"
                self.metadata.of[member.instance.private_ip]["autoscaling/target-lifecycle-state"] = state

    def _follow_state(self, instance: Any, is_running: bool) -> None:
        """Stop or start the host like its instance. A host that shuts itself down stops or terminates its instance."""
        node = self.hosts[instance.id]
        if instance.state == "stopped" and instance.id not in self.stopped:
            self.reached.discard(instance.id)
            self.driver.stop_node(node)
            self.stopped.add(instance.id)
        elif instance.state == "running" and instance.id in self.stopped:
            self.stopped.remove(instance.id)
            self.driver.start_node(node)
            threading.Thread(target=self._boot, args=(instance,), daemon=True).start()
        elif instance.state == "running" and not is_running:
            self.reached.discard(instance.id)
            (instance.terminate if instance.instance_initiated_shutdown_behavior == "terminate" else instance.stop)()

    def _plug(self, instance: Any) -> None:
        attached = [
            each
            for each in list(self.ec2.volumes.values())
            if each.attachment and each.attachment.instance is instance and each.attachment.device not in ROOT_DEVICES
        ]
        for volume in [each for each in attached if each.id not in self.volumes.devices]:
            self.volumes.create(volume.id, int(volume.size))
        self.volumes.plug(self.hosts[instance.id], [each.id for each in attached])

    def _destroy(self, instance: str) -> None:
        """Remove a host, except for a disk that images are snapshots of."""
        node = self.hosts.pop(instance)
        self.reached.discard(instance)
        if any(each.node == node.name for each in self.images.values()):
            self.driver.ex_kill(node)
            self.kept[instance] = node
        else:
            self.driver.destroy_node(node)

    def _create(self, instance: Any) -> None:
        address, role = instance.private_ip, role_of(instance)
        key = {"Code": "Success", "AccessKeyId": instance.id, "SecretAccessKey": "test", "Token": "test"}
        self.metadata.of[address] = {"instance-id": instance.id, "placement/region": REGION}
        if role:
            self.authority.instances[instance.id] = role
            self.metadata.of[address] |= {
                "iam/security-credentials/": role,
                f"iam/security-credentials/{role}": json.dumps({**key, "Expiration": "2099-01-01T00:00:00Z"}),
            }
        if BAKE in tags_of(instance):
            self.baking.add(instance.id)
        size, snapshot = (
            self.driver.ex_size(self.memory_mb(tags_of(instance).get(NAME, ""))),
            self.images.get(instance.image_id),
        )
        self.image_of[instance.id], self.dhcp.addresses[instance.id] = instance.image_id, address
        self.hosts[instance.id] = self.driver.create_node(
            instance.id, size, self.image, ex_address=address, ex_snapshot=snapshot, ex_prepared=self.layers
        )
        threading.Thread(target=self._boot, args=(instance, True), daemon=True).start()

    def _boot(self, instance: Any, is_first: bool = False) -> None:
        """Wait for a host. At its first boot, cloud-init runs the user-data."""
        try:
            self._run_boot(instance, is_first)
        except subprocess.CalledProcessError, AssertionError:
            if instance.id in self.hosts:  # otherwise it was terminated meanwhile
                raise

    def _run_boot(self, instance: Any, is_first: bool) -> None:
        node = self.hosts[instance.id]
        hypervisor.wait_for_boot(node)
        if is_first and (put_in := self.put_in.get(instance.image_id)):
            hypervisor.output(node, put_in)
        self.reached.add(instance.id)
        if is_first:
            answer = self.client("ec2").describe_instance_attribute(InstanceId=instance.id, Attribute="userData")
            user_data = base64.b64decode(answer["UserData"].get("Value", "")).decode()
            done = hypervisor.execute(
                node, cloud_image.RUN_USER_DATA.format(instance=instance.id), user_data, USER_DATA_S
            )
            print(done.stdout)
            self.booted[instance.id] = done.returncode


@contextmanager
def simulated_ec2(
    name: str, cidr: str, memory_mb: Callable[[str], int], release: str = "bookworm"
) -> Iterator[SimulatedEc2]:
    """An AWS that boots instances into the network `name`. This process calls it as the administrator."""
    with ExitStack() as stack:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="primetime-ec2-")))
        driver = get_driver("nspawn")(name, ex_cidr=cidr)
        image, layers = driver.ex_ensure_image(release), cloud_image.layers(release)
        disks = stack.enter_context(volumes(scratch))
        stack.callback(driver.ex_destroy_network)
        bridge = driver.ex_create_network()["bridge"]
        for address in (f"{network.AWS}/{network.PUBLIC.prefixlen}", f"{network.METADATA}/32"):
            subprocess.run(["ip", "address", "add", address, "dev", bridge], check=True)
        moto = stack.enter_context(running())
        moto.reset()
        proxy = stack.enter_context(proxy_before(moto.url, address=(network.AWS, 80)))
        proxy.answers |= {name: lambda _, a=answer: (200, json.dumps(a).encode()) for name, answer in _ANSWERS.items()}
        proxy.authority = Authority(
            {ADMINISTRATOR: {"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}}
        )
        for variable, value in Moto(f"http://{network.AWS}").environment(ADMINISTRATOR).items():
            patch.setenv(variable, value)
        stack.enter_context(launching())
        stack.enter_context(giving())
        made = SimulatedEc2(
            driver,
            image,
            stack.enter_context(metadata_server((network.METADATA, 80))),
            moto.url,
            stack.enter_context(acting()),
            memory_mb,
            stack.enter_context(dhcp_server(bridge, IPv4Network(cidr))),
            layers,
            proxy.authority,
            stack.enter_context(network.filtered(cidr, laptop.LINK)),
            stack.enter_context(laptop.laptop(scratch)),
            disks,
        )
        stack.enter_context(_imaged(made))
        reconciling = threading.Thread(target=made.reconcile, daemon=True)
        reconciling.start()
        try:
            yield made
        finally:
            made.ended.set()  # no host is made any more
            reconciling.join()
            for node in (*made.hosts.values(), *made.kept.values()):
                driver.destroy_node(node)


@contextmanager
def _imaged(made: SimulatedEc2) -> Iterator[None]:
    """Images are of disks, and the address of a host whose disk is kept is not given again."""
    with imaging(), pytest.MonkeyPatch.context() as patch:
        create, free = EC2Backend.create_image, Subnet.del_subnet_ip

        def creating(backend: Any, instance_id: str, *more: Any, **named: Any) -> Any:
            image = create(backend, instance_id, *more, **named)
            made.images[image.id] = made.driver.ex_snapshot(made.hosts[instance_id], image.id)
            return image

        def leaving(subnet: Any, address: str) -> None:
            disks = {each.node for each in made.images.values()}
            if any(node.private_ips[0] == address for node in made.hosts.values() if node.name in disks):
                subnet._subnet_ips.pop(address)
            else:
                free(subnet, address)

        patch.setattr(EC2Backend, "create_image", creating)
        patch.setattr(Subnet, "del_subnet_ip", leaving)
        yield
