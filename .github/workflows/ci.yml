# Runs the steps of .ci/run as separate jobs. CONTRIBUTING.md describes them.
name: ci
on:
  push:
    branches: [main]
    tags: ["**"]
  pull_request:

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    outputs:
      cases: ${{ steps.list.outputs.cases }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - run: .ci/run --lint
      - run: bin/primetime check
      - id: list
        env:
          BASE: ${{ github.base_ref }}
        run: |
          cases=$(bin/primetime validate --on bookworm,trixie --list --json ${BASE:+--changed-since "origin/$BASE"})
          echo "cases=$cases" >>"$GITHUB_OUTPUT"

  quick:
    runs-on: ubuntu-24.04
    container: ${{ matrix.image }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:  # the oldest and the newest Python and Debian, and the runner, for which the launcher fetches Python
          - {name: python-3.14, image: "python:3.14-bookworm", python: /usr/local/bin/python3}
          - {name: python-3.15, image: "python:3.15-trixie", python: /usr/local/bin/python3}
          - {name: ubuntu, image: "", python: ""}
    env:
      PRIMETIME_PYTHON: ${{ matrix.python }}
    steps:
      - uses: actions/checkout@v7
      - if: matrix.name == 'python-3.15'  # orjson has no wheel for it
        uses: dtolnay/rust-toolchain@stable
      - run: bin/primetime test --junit reports
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-${{ matrix.name }}
          path: reports/*.xml

  suite:
    needs: checks
    # These need root, which forks do not get on our own machines.
    runs-on: [self-hosted, debian]
    if: ${{ !github.event.pull_request.head.repo.fork && github.ref_type != 'tag' }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      max-parallel: 1  # one cluster at a time fits a machine
      matrix:
        shard: [services, hosts, quick]  # quick again, with the privileges and programs that a container lacks
    steps:
      - uses: actions/checkout@v7
      - name: ${{ matrix.shard }}
        run: .ci/run --shard ${{ matrix.shard }} --junit reports
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-${{ matrix.shard }}
          path: reports/*.xml

  release:
    needs: checks
    runs-on: [self-hosted, debian]
    if: github.ref_type == 'tag'
    timeout-minutes: 1200
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the tests of upgrades check out the last release
      - run: .ci/run
      - run: .ci/run --release --junit reports
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-release
          path: reports/*.xml

  boxes:
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: |
          sudo apt-get update -q
          sudo apt-get install -qy qemu-user-static
      - run: |
          url="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME"
          docker run --rm -v "$PWD:/src" -w /src debian:12 .ci/boxes "$url"
      - env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See CHANGELOG.md."
          gh release upload --clobber "$GITHUB_REF_NAME" boxes/*.box
          gh release upload --clobber "$GITHUB_REF_NAME" boxes/*.json

  validate:
    needs: checks
    if: fromJSON(needs.checks.outputs.cases).include[0]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix: ${{ fromJSON(needs.checks.outputs.cases) }}
    steps:
      - uses: actions/checkout@v7
      - run: |
          sudo apt-get update -q
          sudo apt-get install -qy systemd-container mmdebstrap nftables maven debian-archive-keyring gpg
      - run: sudo --preserve-env=CI bin/primetime validate ${{ matrix.role }} --on ${{ matrix.on }} --junit validate.xml
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-validate-${{ matrix.role }}-${{ matrix.on }}
          path: validate.xml
