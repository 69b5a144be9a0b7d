"""The live page, which shows a cluster in real time, and triggers bursts and faults.

cluster_readers.py → poller.py → a snapshot → JSON by server-sent events → page/. The cluster is polled once for all
browsers, and only while the page is open. machine.py decides what each key does, director.py holds the state, and
actions.py implements the keys.
"""
