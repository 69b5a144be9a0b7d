"""The pause before an instance of a group ends, which its guard completes."""

from primetime.drivers.aws.autoscaling import LifecycleHook

# Without a word of the guard's it goes after five minutes: its spool is a volume that outlives it.
DRAIN = LifecycleHook("drain", "terminating", 300, "CONTINUE")
# A network load balancer sends new connections for this long after deregistration. It is also the deregistration delay
# of the collectors' target groups, because the hook starts only after that delay.
CONNECTION_TAIL_S = 130
