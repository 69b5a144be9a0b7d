#!lua flags=allow-oom
-- Changes the basis of a poll's live counts. ARGV[1] is JSON (basis.py, repair.py and totals.py).
-- Returns 1, or 0 if the counts are not in the state that the action needs.

local call = redis.call
local request = cjson.decode(ARGV[1])
local basis = request.basis
local actions = {}

local function set(fields)
  for name, value in pairs(fields) do
    call('HSET', basis, name, value)
  end
end

local function remove_votes()
  call('UNLINK', unpack(request.tallies))
  call('UNLINK', unpack(request.ballots))
end

-- Whether Redis has seen only votes of the poll from before this time. Earlier versions did not note that.
local function has_votes_only_before(at_ms)
  local last_ms = call('HMGET', basis, 'last_ms')[1]
  if last_ms then
    return tonumber(last_ms) < at_ms
  end
  return call('EXISTS', unpack(request.tallies)) == 0
end

local function has_wrong_votes()
  local gap, reconciling = unpack(call('HMGET', basis, 'gap', 'reconciling'))
  return gap == 'times' or gap == 'restore' or reconciling
end

-- An opening from now on needs nothing from the past, so it also ends a gap.
function actions.open()
  if not has_votes_only_before(request.before_ms) then
    return 0
  end
  remove_votes()
  local upsets = call('HMGET', 'tally:/upsets', 'losses', 'restore')
  local server = call('INFO', 'replication'):match('master_replid:(%x+)')
  set(request.times)
  set({losses = upsets[1] or '', restore = upsets[2] or '', server = server})
  call('HDEL', basis, 'gap', 'owner', 'reconciling')
  return 1
end

function actions.close()
  local rules, closed_ms = unpack(call('HMGET', basis, 'rules', 'closed_ms'))
  if rules ~= request.times.rules or not has_votes_only_before(math.min(request.before_ms, tonumber(closed_ms))) then
    return 0
  end
  set(request.times)
  call('HDEL', basis, 'owner') -- a running repair has the old closing
  return 1
end

-- Begins a repair, unless what it has read is out of date. The gap stays until `finish`.
function actions.begin()
  local version = call('HMGET', 'polls', 'version')[1] or ''
  if version ~= request.polls_version or call('EXISTS', 'fence') == 1 then
    return 0
  end
  if request.removes_votes then
    remove_votes()
    set(request.times)
    call('HDEL', basis, 'reconciling')
  elseif has_wrong_votes() then
    return 0
  end
  set(request.present)
  set({gap = request.gap, owner = request.owner})
  return 1
end

function actions.finish()
  if call('HMGET', basis, 'owner')[1] ~= request.owner then
    return 0
  end
  if request.is_past then
    call('UNLINK', unpack(request.ballots))
  end
  call('HDEL', basis, 'gap', 'owner')
  call('UNLINK', request.old_gap)
  return 1
end

function actions.restore()
  if (call('HMGET', basis, 'restore')[1] or '') == request.state then
    return 0
  end
  set({restore = request.state})
  call('SET', 'tally:/restoring', 1)
  call('EXPIRE', 'tally:/restoring', request.running_s) -- 0 deletes it
  return 1
end

-- The two steps of totals.py. Its `basis` is the hash of upsets.
local function has_state()
  local losses, restore = unpack(call('HMGET', basis, 'losses', 'restore'))
  return request.state == (losses or '') .. '/' .. (restore or '') and call('EXISTS', 'fence') == 0
end

function actions.totals()
  if not has_state() or (call('GET', 'total:' .. request.show) or '') ~= request.before then
    return 0
  end
  call('UNLINK', 'count:' .. request.show)
  for name, count in pairs(request.counts) do
    call('HSET', 'count:' .. request.show, name, string.format('%d', count))
  end
  call('SET', 'total:' .. request.show, string.format('%d', request.total))
  return 1
end

function actions.totals_finish()
  if not has_state() then
    return 0
  end
  for _, key in ipairs(request.gaps) do
    call('UNLINK', key)
  end
  set({totals = request.state})
  return 1
end

return actions[request.action]()
