"""The worker of an application's queues: takes messages, has the app do them, and deletes what is done.

A job is a request to the app's `worker` process, or a process of its Procfile with the message on standard input. The
app need know nothing of queues: a message stays hidden while its job runs, comes again when the job fails, and is
deleted last, so that none is lost wherever a host, the app or this program dies. Run as
`python -m primetime.agents.worker`.

config: its file; job: one message, done by the app; taking: from the queue to the end of a job; timer: messages that
come by the clock; member: the instance of a scaling group that it runs on, by what care decides (pure).
"""
