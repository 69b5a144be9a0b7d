Feature: Faults and changes that the drills of init do not have

  Scenario: a collector's disk is full
    Given 2000 viewers vote in poll disk within 30 s
    When the disk of collector-1 is full
    Then every event is acknowledged
    And no acknowledged event is missing

  Scenario: Redis is killed, and then its host
    Given the audience of quiz-20261114 from 15:00 to 15:10, half as large
    When the service redis on redis-1 is killed at 0:02
    And redis-1 dies at 0:05
    Then the alert TargetDown fires within 5 min
    When redis-1 starts again
    Then live counts resume within 10 min
    And no acknowledged event is missing

  Scenario: a collector comes and goes
    When a collector is added
    Then it takes at most 20 min
    Given a burst of 2000 events in 2 s
    When the added collector is removed
    Then no acknowledged event is missing

  Scenario: an app is deployed
    Given a burst of 2000 events in 10 s
    When the app is deployed
    And the app is rolled back
    And the cluster is converged
    Then every event is acknowledged
    And no acknowledged event is missing
