from pyinfra import config

config.SHELL = "bash"
config.PARALLEL = 1
config.TEMP_DIR = "/var/tmp"
