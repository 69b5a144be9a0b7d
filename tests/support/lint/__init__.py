"""The part of `test --lint` for shell, Lua, rendered templates, and the programs that meet a host's older Python."""
