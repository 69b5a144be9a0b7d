"""A topology's machines on EC2: plan, create, scale, roll and remove.

desired_state: resources from the topology; plan: their difference to what AWS has (pure); apply: carries out a plan;
up_down: the verbs; destroy, roll, roll_plan, lock, change_freeze, prices, cloudformation.

How a machine configures itself: config_bundle (signed), user_data (bootstrap.py and its settings), iam_policy. On the
machine: bootstrap (fetches, checks, completes the hook) and self_converge (converges, verifies). golden_images and
image_cleanup: images of converged machines, so that new members start faster. architectures: x86-64 and Graviton.
"""
