"""The guard of a collector on EC2: prevents scale-in from terminating an instance before its spool is shipped.

While a segment has waited too long, the instance is protected from scale-in. When the instance must terminate, the
guard deregisters it from the load balancer, drains the collector, and completes the lifecycle hook once everything is
shipped. The guard stores no state: it derives each action from what it observes, so it may die at any moment. It also
adopts the spool volumes of instances in its zone that died without draining (primetime.data.storage.spool.adoption).

Run as `python -m primetime.agents.guard` on the instance.

- agent: the control loop.
- decision: the pure function from state to actions.
- member: the EC2 calls for this instance.
- show_freeze: suspends the group's instance replacement during shows.
"""
