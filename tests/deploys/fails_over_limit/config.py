from pyinfra import config

config.FAIL_PERCENT = 0
