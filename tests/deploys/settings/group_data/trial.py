from lib.trial import TOP

_chdir = TOP
_env = {"A": "of the group"}
colour = "blue"
