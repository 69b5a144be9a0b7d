"""Gets certificates from an ACME server (RFC 8555), such as Let's Encrypt, with DNS-01 or HTTP-01 challenges."""

from __future__ import annotations

import base64
import ipaddress
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import requests
from acme import challenges, client, errors, messages
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key
from josepy.errors import DeserializationError
from josepy.jwa import ES256
from josepy.jwk import JWKEC
from libcloud.common.types import LibcloudError

from primetime.certificates import external_account, roots
from primetime.certificates.dns import Records
from primetime.certificates.pem import Bundle, read
from primetime.core import error_text, files, tls
from primetime.core.errors import PrimetimeError
from primetime.core.messages.progress import Progress
from primetime.core.paths import page
from primetime.core.waiting import attempts, pause, stretch

TIMEOUT_S = 300
POLL_S = 2
ADVICE_TIMEOUT_S = 10
NEXT_RUN = timedelta(days=1)  # renewals run at least this often
ADDRESS_PROFILE = "shortlived"  # Let's Encrypt certifies addresses only with it: 160 hours

_Prove = Callable[[client.ClientV2, messages.AuthorizationResource], None]


@dataclass(frozen=True)
class Issuer:
    """An ACME server and an account on it.

    `directory` is the server's URL, `keys` the folder for the account's key, which is created if missing. Some issuers
    send warnings to `email`, and commercial ones demand a `binding`.
    """

    directory: str
    keys: Path
    email: str = ""
    binding: external_account.ExternalAccount | None = None

    def issue(self, names: Sequence[str], records: Records, wait_s: float, progress: Progress) -> Bundle:
        """Get a certificate for `names`. `wait_s` is the time until the issuer can see a new TXT record.

        Raises PrimetimeError with the issuer's message if it refuses.
        """
        self.remove_leftovers(names, records, progress)
        prove = partial(self._prove, records=records, wait_s=wait_s, progress=progress)
        return self._order([x509.DNSName(name) for name in names], None, prove, progress)

    def issue_for_address(
        self, address: str, serving: Callable[[str, str], AbstractContextManager[None]], progress: Progress
    ) -> Bundle:
        """Get a certificate for an IP address, at which `serving(path, text)` answers by HTTP during its block."""

        def prove(acme: client.ClientV2, authorization: messages.AuthorizationResource) -> None:
            challenge = self._offered(authorization, challenges.HTTP01, "HTTP")
            response, proof = challenge.response_and_validation(acme.net.key)
            with serving(challenge.chall.path, proof):
                acme.answer_challenge(challenge, response)
                self._wait_for_check(acme, authorization, address, POLL_S)

        return self._order([x509.IPAddress(ipaddress.ip_address(address))], ADDRESS_PROFILE, prove, progress)

    def _order(
        self, names: Sequence[x509.GeneralName], profile: str | None, prove: _Prove, progress: Progress
    ) -> Bundle:
        key = ec.generate_private_key(ec.SECP256R1())
        self.keys.mkdir(parents=True, exist_ok=True, mode=0o700)
        try:
            acme = self._client()
            order = acme.new_order(_request(names, key), profile)
            for authorization in order.authorizations:
                if authorization.body.status != messages.STATUS_VALID:
                    prove(acme, authorization)
            progress(f"waiting for the signed certificate for {', '.join(str(name.value) for name in names)}")
            chain = acme.poll_and_finalize(order, datetime.now() + timedelta(seconds=TIMEOUT_S)).fullchain_pem
        except errors.ValidationError as error:
            raise PrimetimeError(f"{self.directory} refused the certificate: {_why(error.failed_authzrs)}") from error
        except errors.TimeoutError as error:
            raise PrimetimeError(f"{self.directory} did not sign the certificate within {TIMEOUT_S} s") from error
        except (errors.Error, messages.Error) as error:
            raise PrimetimeError(f"{self.directory} refused the certificate: {error}") from error
        except requests.RequestException as error:
            raise _unreachable(self.directory, error) from error
        return roots.without_expired(read(chain + _pem(key)))

    def leftovers(self, names: Sequence[str]) -> list[str]:
        """The TXT records for these names that a killed run may have left."""
        possible = {f"_acme-challenge.{name.removeprefix('*.')}" for name in names}
        return sorted(record for record in possible if (self.keys / record).exists())

    def remove_leftovers(self, names: Sequence[str], records: Records, progress: Progress) -> None:
        """Delete those records. A failure is only reported, because the record may never have been created."""
        for record in self.leftovers(names):
            try:
                records.remove(record, (self.keys / record).read_text())
            except (PrimetimeError, LibcloudError) as error:
                progress(f"the TXT record {record} of an interrupted run was not removed: {error_text.describe(error)}")
            (self.keys / record).unlink()

    def _client(self) -> client.ClientV2:
        key = JWKEC(key=self.binding.account_key() if self.binding else self._account_key())
        acme = _connect(self.directory, key)
        try:
            self._register(acme, key)
        except errors.ConflictError as known:
            acme.net.account = messages.RegistrationResource(uri=known.location, body=messages.Registration())
        except messages.Error as error:
            secret, hint = external_account.SECRET, ""
            if self.binding:
                hint = f"check the key id and the HMAC key in the secret {secret}"
            elif acme.external_account_required() or error.code == "externalAccountRequired":
                hint = f"add {secret}: true to the settings, and set the secret of that name ({page('run/https.md')})"
            raise PrimetimeError(f"{self.directory} refused the account: {error.detail or error}", hint) from error
        return acme

    def _register(self, acme: client.ClientV2, key: JWKEC) -> None:
        """Create the account. Raises ConflictError with its URL if it exists."""
        proof = None
        if self.binding:
            with suppress(messages.Error):  # first without the binding, which may be used up or have expired
                acme.new_account(messages.NewRegistration(only_return_existing=True))
            hmac_key = base64.urlsafe_b64encode(self.binding.hmac_key).decode()
            proof = messages.ExternalAccountBinding.from_data(
                key.public_key(), self.binding.key_id, hmac_key, acme.directory
            )
        acme.new_account(
            messages.NewRegistration.from_data(
                email=self.email or None, external_account_binding=proof, terms_of_service_agreed=True
            )
        )

    def _account_key(self) -> ec.EllipticCurvePrivateKey:
        path = self.keys / f"{urlsplit(self.directory).netloc.replace(':', '-')}.pem"
        if not path.exists():
            files.write_text(path, _pem(ec.generate_private_key(ec.SECP256R1())), mode=0o600)
        key = load_pem_private_key(path.read_bytes(), None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        return key

    def _prove(
        self,
        acme: client.ClientV2,
        authorization: messages.AuthorizationResource,
        records: Records,
        wait_s: float,
        progress: Progress,
    ) -> None:
        """Prove control of one name. Names go one by one, since a name and its wildcard need the same record."""
        domain = authorization.body.identifier.value
        challenge = self._offered(authorization, challenges.DNS01, "DNS")
        response, value = challenge.response_and_validation(acme.net.key)
        record = challenge.chall.validation_domain_name(domain)
        with self._noted(record, value), records.having(record, value):
            progress(f"created the TXT record {record}; waiting {wait_s:g} s until the issuer can see it")
            pause(wait_s)
            acme.answer_challenge(challenge, response)
            self._wait_for_check(acme, authorization, record, min(POLL_S, wait_s))

    def _offered(self, authorization: messages.AuthorizationResource, kind: type, title: str) -> Any:
        for each in authorization.body.challenges:
            if isinstance(each.chall, kind):
                return each
        raise PrimetimeError(f"{self.directory} offers no {title} challenge for {authorization.body.identifier.value}")

    def _wait_for_check(
        self, acme: client.ClientV2, authorization: messages.AuthorizationResource, what: str, every_s: float
    ) -> None:
        for _ in attempts(TIMEOUT_S, every_s):
            authorization, _ = acme.poll(authorization)
            if authorization.body.status == messages.STATUS_VALID:
                return
            if authorization.body.status != messages.STATUS_PENDING:
                raise errors.ValidationError([authorization])
        raise PrimetimeError(f"{self.directory} did not check {what} within {TIMEOUT_S} s")

    @contextmanager
    def _noted(self, record: str, value: str) -> Iterator[None]:
        """Note a record for `remove_leftovers`, until the block has ended without an error."""
        files.write_text(self.keys / record, value)
        yield
        (self.keys / record).unlink()


def asks_for_renewal(directory: str, certificate: x509.Certificate) -> bool:
    """Whether the issuer wants a certificate replaced before the next run, as after a revocation (ARI, RFC 9773).

    False if the issuer has no ARI. Raises PrimetimeError if it gives no usable answer. This needs no account.
    """
    try:
        acme = _connect(directory, timeout_s=ADVICE_TIMEOUT_S)
        due, _ = acme.renewal_time(certificate.public_bytes(Encoding.PEM))
    except requests.RequestException as error:
        raise _unreachable(directory, error) from error
    except errors.ARIError as error:
        raise PrimetimeError(f"{directory} gave no renewal time: {error.__cause__ or error.args[0]}") from error
    except (errors.Error, DeserializationError, x509.ExtensionNotFound, AttributeError, TypeError, ValueError) as error:
        # The library does not validate the shape of an answer.
        raise PrimetimeError(f"{directory} gave no renewal time: {error_text.describe(error)}") from error
    lifetime = certificate.not_valid_after_utc - certificate.not_valid_before_utc
    return due is not None and due <= datetime.now(UTC) + min(NEXT_RUN, lifetime / 10)


def _connect(
    directory: str, key: JWKEC | None = None, timeout_s: int = client.DEFAULT_NETWORK_TIMEOUT
) -> client.ClientV2:
    net = client.ClientNetwork(key, alg=ES256, user_agent="primetime", timeout=round(stretch(timeout_s)))
    tls.trust(net.session)
    return client.ClientV2(client.ClientV2.get_directory(directory, net), net)


def _unreachable(directory: str, error: requests.RequestException) -> PrimetimeError:
    return PrimetimeError(tls.refusal(error, directory) or f"{directory} does not answer: {error_text.describe(error)}")


def _why(failed: Sequence[messages.AuthorizationResource]) -> str:
    reasons = []
    for authorization in failed:
        name = authorization.body.identifier.value
        errors = [challenge.error for challenge in authorization.body.challenges if challenge.error]
        reasons += [f"{name}: {error.detail or error}" for error in errors]
    return "; ".join(reasons) or "no reason given"


def _request(names: Sequence[x509.GeneralName], key: ec.EllipticCurvePrivateKey) -> bytes:
    shown = x509.SubjectAlternativeName(names)
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).add_extension(shown, critical=False)
    return builder.sign(key, hashes.SHA256()).public_bytes(Encoding.PEM)


def _pem(key: ec.EllipticCurvePrivateKey) -> str:
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
