"""The certificate of the app's proxy, and the values with which the proxy serves the app's names."""

from typing import Any

from pyinfra import host
from pyinfra.api.operation import OperationMeta
from pyinfra.operations import files

from primetime.certificates import pem, renewal
from primetime.certificates.serving import APP_PEM
from primetime.converge import admissions, this_host, tls
from primetime.converge.operations import secret_file
from primetime.inventory import phones
from primetime.rolespec.settings import from_data
from primetime.topology import Topology, app_entrance
from roles.app.settings import AppWeb
from roles.collector.settings import Collector


def write_certificate(topology: Topology, web: AppWeb, user: str) -> OperationMeta:
    """Write the certificate with its key for `user` alone, or remove it if TLS does not end on this host."""
    collector = from_data(Collector, host.data)
    if web.tls != "proxy":
        return files.file(name="Remove the proxy's certificate", path=APP_PEM, present=False)
    if not collector.certificate_is_given:
        names = [this_host.address(), *app_entrance.names(topology)]
        admissions.compare_certificate(web.services[0], APP_PEM, names)
        return tls.own(
            name="Write the proxy's certificate, of this machine's own authority",
            dest=APP_PEM,
            user=user,
            names=names,
            days=collector.certificate_days,
        )
    content = tls.given(this_host.secret(renewal.SECRET))
    phones.require_app_names(topology, pem.read(content.text).names)
    admissions.compare_certificate(web.services[0], APP_PEM, tls.valid_names(content))
    return secret_file(
        name="Write the proxy's certificate", content=content, dest=APP_PEM, user=user, group=user, mode="400"
    )


def proxy_values(topology: Topology, web: AppWeb) -> dict[str, Any]:
    """The values of haproxy.cfg.j2 about the ways in."""
    is_behind_aws = web.tls == "balancer" or (web.proxy_protocol and app_entrance.scaling_group(topology))
    ours = this_host.network()[:1] if is_behind_aws else [peer.address for peer in this_host.peers("balancer")]
    return {
        "origins": app_entrance.origins(topology) if web.tls else {},
        "balancers": [*ours, *web.balancers],
        "certificate": APP_PEM,
        "tls_1_2": from_data(Collector, host.data).tls_1_2,
    }
