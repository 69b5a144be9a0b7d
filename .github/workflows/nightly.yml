# Every night: each shard with its extended tests, which ci.yml leaves out, and with new random cases.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly  # a run may last longer than a day on a slow machine

jobs:
  all:
    # root on a Debian machine: the suite makes hosts of its own, in namespaces
    runs-on: [self-hosted, debian]
    timeout-minutes: 360
    strategy:
      fail-fast: false
      max-parallel: 1  # one cluster at a time fits a machine
      matrix:
        shard: [quick, services, hosts, slow-machine, slow-cluster, slow-checks, slow-faults, ha, ec2, vms]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # the tests of upgrades check out earlier revisions
      - name: ${{ matrix.shard }}
        run: .ci/run --all --seed="$GITHUB_RUN_NUMBER" --shard ${{ matrix.shard }} --junit reports
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: reports-all-${{ matrix.shard }}
          path: reports/*.xml
