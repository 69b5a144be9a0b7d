"""Plans a trial, runs its steps, and cleans up after any ending."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime

from primetime.core import program
from primetime.core.errors import PrimetimeError, UsageError
from primetime.core.messages.progress import Reporter
from primetime.core.records.steps import ERROR, FAILED, OK, StepResult, proof, run_step
from primetime.core.records.verdict import Verdict
from primetime.drivers.aws.errors import AwsError
from primetime.project.aws_trial import cleanup, declaration, report
from primetime.project.aws_trial.declaration import LIFETIME, Scale
from primetime.project.aws_trial.report import Result
from primetime.project.aws_trial.steps import STEPS, TrialStep
from primetime.project.aws_trial.trial import Trial
from primetime.providers.ec2.planning import preview
from primetime.providers.ec2.resources.existing import Aws
from primetime.topology import cloud_of

ESTIMATED_MINUTES = 95


def prepare(services: Aws, scale: Scale, controllers: Sequence[str], dns: str, reporter: Reporter) -> Trial:
    """Print the cost, and create nothing. PrimetimeError if the account cannot hold the trial."""
    if services.sts.caller().endswith(":root"):
        raise UsageError("the account's root user cannot assume a role", hint="use the credentials of an administrator")
    data = declaration.topology(services, scale, controllers or [declaration.NOBODY], dns)
    trial = Trial(services, data, scale, datetime.now(UTC).replace(microsecond=0) + LIFETIME, reporter.progress)
    topology = trial.topology
    region = services.ec2.region_name
    if cloud_of(topology).private_controllers:
        raise UsageError("--controllers has a private network", hint="write this machine's public address")
    planned = preview.make_plan(services, topology)
    trial.measured["images"] = sorted(set(planned.images.values()))
    with suppress(AwsError):  # the cost names unknown prices
        preview.refresh_prices(planned)
    collector = data["groups"]["collector"]
    generators = scale.crowd_on_air.generators if scale.crowd_on_air else 0
    peak = replace(planned.costs.peak, sizes=(*planned.costs.peak.sizes, *collector["size"][:1] * generators))
    cost = peak.cost(region)
    reporter.print(
        f"up to {len(peak.sizes)} instances in {region} of account {services.account.number} cost "
        f"${cost.per_hour:.2f} an hour, ${cost.per_hour * ESTIMATED_MINUTES / 60:.2f} for an estimated "
        f"{ESTIMATED_MINUTES} minutes (on demand, without {', '.join([*cost.unknown, 'traffic'])})"
    )
    groups = data["groups"] | {"collector": collector | dict.fromkeys(("min", "max"), scale.collectors + generators)}
    # As a minimum, so that a quota below the peak is refused instead of warned of.
    preflight = preview.check_preflight(services, replace(trial, data=data | {"groups": groups}).topology, planned)
    for warning in preflight.warned:
        reporter.print(f"warning: {warning}")
    if refused := (*preflight.refused, *planned.plan.conflicts, *planned.plan.missing):
        raise PrimetimeError(f"AWS would refuse the test, so nothing was created: {'; '.join(refused)}")
    return trial


def run(trial: Trial, reporter: Reporter) -> list[Result]:
    """Run the steps. After any ending, the report is written and all resources are deleted."""
    results = {step.name: Result(step, Verdict.not_proved(f"{step.name}: not reached")) for step in STEPS}
    done = {""}
    trial.folder.mkdir(parents=True, mode=0o700)
    try:
        try:
            for step in STEPS:
                if step.needs in done:
                    results[step.name] = _attempt(step, trial, reporter)
                    if not results[step.name].verdict.is_failed:
                        done.add(step.name)
        finally:
            report.write(trial.folder, report.build(trial, list(results.values())))
    finally:
        clean(trial.services, trial.name, reporter)
    return list(results.values())


def _attempt(step: TrialStep, trial: Trial, reporter: Reporter) -> Result:
    def action() -> StepResult:
        with reporter.stage(step.name):
            unknown = step.run(trial)
        return (ERROR, [unknown]) if unknown else (OK, [])

    done = run_step(step.name, action, judge=lambda error: (FAILED, [error.message]))
    if not done.has_problem:
        return Result(step, Verdict.proved(step.claim), done.seconds)
    verdict = proof([done])
    reporter.print(verdict.sentence(""))
    return Result(step, verdict, done.seconds)


def clean(services: Aws, name: str, reporter: Reporter) -> None:
    """Delete a trial's resources. An error or interruption names the command that continues."""

    def progress(text: str) -> None:
        with suppress(OSError):  # the terminal may be closed
            reporter.progress(text)

    again = program.command_line(["test", "--aws", services.ec2.region_name, "--clean"])
    try:
        progress(f"deleting what is left of {name}")
        cleanup.remove(services, name, progress)
    except PrimetimeError as error:
        raise PrimetimeError(f"{name} may still cost money: {error.message}", hint=f"run {again}") from error
    except KeyboardInterrupt as interrupt:
        interrupt.add_note(f"{name} may still cost money, so run {again}")
        raise
