# A stand-in for Jenkins, for the walk of the role's promises; tests/support/servers/hudson.py says what it runs.
name: test-jenkins-walk
provider: nspawn
image: trixie
shows: [rehearsal]
groups:
  jenkins: {roles: [jenkins], count: 1, memory_mb: 1024}
