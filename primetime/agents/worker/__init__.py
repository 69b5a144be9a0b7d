"""The queue worker: receives an application's SQS messages, runs a job for each, and deletes it after success.

A job is an HTTP request to the app's `worker` process, or a Procfile process that gets the message on standard input.
The app needs no queue code. A message stays invisible while its job runs, is redelivered if the job fails, and is
deleted last. So no message is lost, whenever the host, the app or this program dies.

Run as `python -m primetime.agents.worker`.

- config: the configuration file.
- consumer: receives messages and runs their jobs.
- job: the two kinds of job.
- timer: sends scheduled messages.
- member: scale-in protection and termination of the instance.
- decision: the pure function behind `member`.
"""
