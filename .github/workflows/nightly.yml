# Every night: all tests, with new random cases.
name: nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency: nightly

jobs:
  all:
    # root on a Debian machine: the suite makes hosts of its own, in namespaces
    runs-on: [self-hosted, debian]
    timeout-minutes: 1200
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the tests of upgrades check out earlier revisions
      - run: .ci/run
      - run: .ci/run --release --junit reports
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-all
          path: reports/*.xml

  # The tests have only stand-ins. This starts Jenkins itself, with today's plugins and all jobs.
  jenkins:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - run: |
          sudo apt-get update -q
          sudo apt-get install -qy systemd-container mmdebstrap nftables maven debian-archive-keyring gpg
          "$(bin/get-python)" -m venv .venv
          .venv/bin/pip install -q -r requirements/run.lock
      - name: Lock the plugins, and declare jobs and a deploy agent
        run: |
          .venv/bin/python -m roles.jenkins.plugins
          echo "jenkins_jobs_from = '$GITHUB_SERVER_URL/$GITHUB_REPOSITORY'" >>group_data/jenkins.py
          echo "jenkins_deploy_agents = ['deploy-1']" >>group_data/jenkins.py
      - run: sudo --preserve-env=CI bin/primetime validate jenkins --on trixie --junit validate.xml
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: reports-jenkins
          path: validate.xml
