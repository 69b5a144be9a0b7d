"""Predicted changes are those that operations then make. pyinfra runs for real, on files in a folder."""

from collections.abc import Callable, Iterator
from io import StringIO
from pathlib import Path

import pyinfra
import pytest
from pyinfra import host
from pyinfra.api.command import FileUploadCommand
from pyinfra.api.config import Config
from pyinfra.api.connect import connect_all
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State, StateStage
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra.facts.server import Command
from pyinfra.operations import files, server

from primetime.converge import pyinfra_patches
from primetime.converge.dry_run.differences import Masks, digest, services
from primetime.converge.dry_run.differences import files as differences
from primetime.converge.dry_run.plan import performed_changes, planned_operations
from primetime.converge.dry_run.prediction import Prediction, Predictor
from primetime.converge.engine.operation_order import OrderedState
from primetime.converge.engine.scheduler import run_ops
from primetime.converge.facts.fast_ssh import NamedLocalConnector
from primetime.converge.operations import secret_file
from primetime.converge.origins import parts_of
from primetime.topology.secrets.value import Value

pytestmark = pytest.mark.release

NAME = "here"


@pytest.fixture(autouse=True)
def in_order_of_lines(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    pyinfra_patches.install()
    monkeypatch.setattr(pyinfra, "is_cli", True)
    yield
    for context in (ctx_state, ctx_config, ctx_inventory):
        context.reset()


def prepared(site: Callable[[], None]) -> State:
    state, config = OrderedState(), Config()
    hosts = Inventory(([NAME], {}))
    for one in hosts:
        one.connector_cls = NamedLocalConnector
    ctx_state.set(state)
    ctx_config.set(config)
    ctx_inventory.set(hosts)
    config.lock_current_state()
    state.init(hosts, config)
    state.cwd, state.current_deploy_filename = ".", __file__
    state.set_stage(StateStage.Connect)
    connect_all(state)
    state.set_stage(StateStage.Prepare)
    for one in state.inventory.get_active_hosts():
        with ctx_host.use(one):
            site()
    return state


def foresee(state: State) -> dict[str, Prediction]:
    return {each.operation: each for each in Predictor(state, parts_of(state)).predict()}


def daemon(folder: Path, setting: str = "a") -> Callable[[], None]:
    """A folder, its configuration, a restart that waits for it, what is made of the restart, and a bystander."""

    def site() -> None:
        files.directory(name="Folder", path=str(folder / "etc"), mode="755")
        written = files.put(name="Write", src=StringIO(f"x = {setting}\n"), dest=f"{folder}/etc/config", mode="644")
        server.shell(name="Restart", commands=[f"cp {folder}/etc/config {folder}/running"], _if=written.did_change)
        running = files.file(name="Running", path=f"{folder}/running", mode="600")
        server.shell(name="Report", commands=["true"], _if=running.did_change)
        late = bool(host.get_fact(Command, command=f"test -e {folder}/late && echo yes || true"))
        server.shell(name="Late", commands=[f"rm {folder}/late"], _if=lambda: late or written.did_change())
        files.file(name="Bystander", path=f"{folder}/bystander", mode="600")

    return site


def outcomes(folder: Path, setting: str = "a") -> dict[str, str]:
    """What was foreseen, after a converge that did nothing else."""
    state = prepared(daemon(folder, setting))
    predicted = {name: each.outcome for name, each in foresee(state).items()}
    state.set_stage(StateStage.Execute)
    (folder / "late").touch()  # so that its removal does not fail
    run_ops(state, parts_of(state))
    done = {change.operation for change in performed_changes(state)}
    assert not state.failed_hosts
    assert [name for name in done if predicted[name] == "same"] == []
    assert [name for name, outcome in predicted.items() if outcome == "changes" and name not in done] == []
    return predicted


def test_no_change_is_predicted_if_nothing_differs(tmp_path: Path) -> None:
    outcomes(tmp_path)
    (tmp_path / "late").unlink(missing_ok=True)
    assert set(outcomes(tmp_path).values()) == {"same"}


def test_operations_that_an_earlier_change_affects_are_conditional(tmp_path: Path) -> None:
    predicted = outcomes(tmp_path)
    assert (predicted["Write"], predicted["Restart"], predicted["Bystander"]) == ("changes", "changes", "changes")
    assert predicted["Running"] == "depends"


def test_a_changed_setting_does_not_affect_unrelated_operations(tmp_path: Path) -> None:
    outcomes(tmp_path)
    (tmp_path / "late").unlink(missing_ok=True)
    predicted = outcomes(tmp_path, "b")
    assert predicted == {
        "Folder": "same",
        "Write": "changes",
        "Restart": "changes",
        "Running": "depends",
        "Report": "depends",
        "Late": "changes",
        "Bystander": "same",
    }


def test_consequences_of_a_change_are_distinguished_from_independent_changes(tmp_path: Path) -> None:
    outcomes(tmp_path)
    (tmp_path / "late").touch()
    found = foresee(prepared(daemon(tmp_path, "b")))
    assert {name for name, each in found.items() if each.outcome == "changes" and not each.follows} == {"Write", "Late"}


def test_an_uncertain_operation_names_the_one_that_decides(tmp_path: Path) -> None:
    found = foresee(prepared(daemon(tmp_path)))
    assert (found["Running"].on, found["Report"].on) == ("Restart", "Running")


def test_an_uncertain_operation_only_follows_if_it_has_nothing_to_do_yet(tmp_path: Path) -> None:
    outcomes(tmp_path)
    assert foresee(prepared(daemon(tmp_path, "b")))["Running"].follows
    (tmp_path / "running").chmod(0o644)
    running = foresee(prepared(daemon(tmp_path, "b")))["Running"]
    assert (running.outcome, running.follows) == ("depends", False)


def test_the_digest_changes_with_a_masked_line_on_the_host(tmp_path: Path) -> None:
    def planned(password: str) -> tuple[list[str], str]:
        (tmp_path / "etc/config").write_text(f"password = {password}\n")
        state = prepared(daemon(tmp_path))
        here, commands = next(iter(state.inventory)), foresee(state)["Write"].commands
        with ctx_host.use(here):
            return differences(here, commands, Masks(list)), digest(here, commands)

    outcomes(tmp_path)
    first, again, other = planned("one"), planned("one"), planned("two")
    assert first == again
    assert first[0] == other[0] and first[1] != other[1]


def test_a_file_that_two_operations_declare_is_one_difference(tmp_path: Path) -> None:
    def site() -> None:
        files.put(name="First", src=StringIO("x"), dest=f"{tmp_path}/tool", mode="755")
        files.put(name="Second", src=StringIO("x"), dest=f"{tmp_path}/tool", mode="755")

    state = prepared(site)
    plan = planned_operations(state, list(foresee(state).values()), Masks(list))
    assert [(each["files"], each["follows"]) for each in plan] == [([f"{tmp_path}/tool: new file"], False), ([], True)]


def test_a_new_mode_or_folder_is_described(tmp_path: Path) -> None:
    def described(operation: str) -> list[str]:
        state = prepared(daemon(tmp_path))
        return differences(next(iter(state.inventory)), foresee(state)[operation].commands, Masks(list))

    assert described("Folder") == [f"{tmp_path}/etc: new folder", f"{tmp_path}/etc: mode becomes 755"]
    outcomes(tmp_path)
    (tmp_path / "etc/config").chmod(0o666)
    assert described("Write") == [f"{tmp_path}/etc/config: mode becomes 644"]


def test_a_secret_file_is_named_without_its_content(tmp_path: Path) -> None:
    state = prepared(lambda: secret_file(name="Write", content=Value("a", "hunter2"), dest=f"{tmp_path}/a", mode="400"))
    found = differences(next(iter(state.inventory)), foresee(state)["Write"].commands, Masks(list))
    assert found == [f"{tmp_path}/a: written (a secret, so no diff)"]


def test_a_difference_shows_lines_without_their_secrets(tmp_path: Path) -> None:
    outcomes(tmp_path, "the-old-secret")
    state = prepared(daemon(tmp_path, "the-new-secret\npassword = hunter2"))
    write = foresee(state)["Write"]
    masks = Masks(lambda: ["the-new-secret"])
    with ctx_host.use(next(iter(state.inventory))):
        [difference] = differences(next(iter(state.inventory)), write.commands, masks)
    assert difference.splitlines()[3:] == ["-x = the-old-secret", "+x = ***", "+password = ***"]
    assert services(write.commands) == []


def test_a_file_that_only_a_real_converge_fetches_is_shown_and_planned(tmp_path: Path) -> None:
    [here] = prepared(lambda: None).inventory
    uploads = [[FileUploadCommand(str(tmp_path / name), str(tmp_path / "debs.tar"))] for name in ("a.tar", "b.tar")]
    assert digest(here, uploads[0]) != digest(here, uploads[1])
    (tmp_path / "debs.tar").write_text("left by an interrupted converge")
    assert "debs.tar: changed" in differences(here, uploads[0], Masks([]))[0]
