#!/bin/sh
# Prints the seconds of the monotonic clock, and then for each argument a line `--` and the state of that unit.
python3 -IS -c 'import time; print(time.monotonic())'
properties=ActiveState,SubState,UnitFileState,Type,TriggeredBy,ConditionResult,NRestarts,Result
for unit; do
    echo --
    systemctl show --property=$properties,ExecMainStartTimestampMonotonic -- "$unit"
done
