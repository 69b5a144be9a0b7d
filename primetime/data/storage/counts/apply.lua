#!lua
-- Atomically counts one batch of a source and advances its position. Does nothing if the position does not match.
-- KEYS[1] is the position, ARGV[1] the batch as JSON (encoding.py).
-- Returns {1, '', events counted, duplicates}, or {0, current position} on a mismatch, or {2, ''} while the fence is
-- held to compare the counts with HBase (primetime/shows/ledger/reconcile.py). In that case the caller retries.
-- Returns {3, ''} if a poll was opened or closed since the batch was prepared.
-- The batch of a repair has no position. With an `owner`, it gets {0, ''} if that repair was overtaken.

local call, unpack, find, sub = redis.call, unpack, string.find, string.sub
local batch = cjson.decode(ARGV[1])
local CHUNK = 1000 -- arguments per call; Lua's stack holds a few thousand
local ID_LENGTH, BUCKETS = 26, 1024 -- as in primetime/core/event.py

if call('EXISTS', 'fence') == 1 then
  return {2, ''}
end
if batch.owner then
  for _, basis in ipairs(batch.bases) do
    if call('HMGET', basis.key, 'owner')[1] ~= batch.owner then
      return {0, ''}
    end
  end
elseif KEYS[1] then
  local position = call('GET', KEYS[1]) or ''
  if position ~= batch.from then
    return {0, position}
  end
end
if batch.polls_version then
  local stored = redis.pcall('HMGET', 'polls', 'version') -- a project's copy of users.acl may not permit this key
  if not stored.err and (stored[1] or '') ~= batch.polls_version then
    return {3, ''}
  end
end

-- Adds the identities to the sets of their quarter, and returns the indexes of those that were counted before.
local function remember(own, has_own, others)
  local groups, members, keep_s, first, seen = batch.groups, batch.members, batch.keep_s, 1, {}
  local function look_up(key, last)
    local there = call('SMISMEMBER', key, unpack(members, first, last))
    for place = 1, #there do
      if there[place] == 1 then
        seen[first + place - 1] = true
      end
    end
  end
  for group = 1, #groups, 2 do
    local key, last = own .. groups[group], first + groups[group + 1] - 1
    for other = 1, #others do
      look_up(others[other] .. groups[group], last)
    end
    if has_own and first < last then -- for a single identity, the result of SADD is enough
      look_up(key, last)
    end
    if call('SADD', key, unpack(members, first, last)) == 0 and has_own then
      seen[first] = true
    end
    call('EXPIRE', key, keep_s, 'NX')
    first = last + 1
  end
  return seen
end

-- Once a quarter has `max_ids`, they replace those of the quarter before. A project's users.acl may not permit it.
local function forget_oldest(own, before)
  local sample = redis.pcall('SCARD', own .. ':0')
  if type(sample) == 'number' and sample * BUCKETS >= batch.max_ids then
    for bucket = 0, BUCKETS - 1 do
      redis.pcall('RENAME', own .. ':' .. bucket, before .. ':' .. bucket) -- fails for an empty bucket
    end
    call('SET', before, 1, 'EX', batch.keep_s)
  end
end

local repeated = 0
if #batch.members > 0 then
  local own, others = 'seen:' .. batch.quarters[1], {} -- `seen:<quarter>` exists if that quarter has any identity
  for index = 2, #batch.quarters do
    if call('EXISTS', 'seen:' .. batch.quarters[index]) == 1 then
      others[#others + 1] = 'seen:' .. batch.quarters[index] .. ':'
    end
  end
  for index in pairs(remember(own .. ':', call('EXISTS', own) == 1, others)) do
    local field = batch.fields[batch.field_of[index]]
    field[3] = field[3] - 1
    repeated = repeated + 1
  end
  call('SET', own, 1, 'EX', batch.keep_s)
  if batch.max_ids then
    forget_oldest(own, 'seen:' .. batch.quarters[2])
  end
end

local totals = {}
for _, field in ipairs(batch.fields) do
  local show, name, count = field[1], field[2], field[3]
  if count > 0 then
    call('HINCRBY', 'count:' .. show, name, count)
    totals[show] = (totals[show] or 0) + count
  end
end
for show, count in pairs(totals) do
  call('INCRBY', 'total:' .. show, count)
end

-- A vote is `<pos_ms>:<id>:<choice>`. The highest wins, so the order of arrival does not matter.
local function parts(vote)
  local pos_ms, id, choice = string.match(vote, '^(%d+):(%w+):(.*)$')
  return tonumber(pos_ms), id, choice
end

local function wins(vote, other)
  local pos_ms, id, choice = parts(vote)
  local other_pos_ms, other_id, other_choice = parts(other)
  if pos_ms ~= other_pos_ms then return pos_ms > other_pos_ms end
  if id ~= other_id then return id > other_id end
  return choice > other_choice
end

local function move_tally(tally, moves)
  for choice, move in pairs(moves) do
    if move ~= 0 and call('HINCRBY', tally, choice, move) == 0 then
      call('HDEL', tally, choice)
    end
  end
end

-- Withdraws the unverified votes of users who now vote with a valid token.
local function withdraw_unverified(poll, first, last)
  local vote, tally = unpack(poll.other)
  local standing = call('HMGET', vote, unpack(poll.users, first, last))
  local moves, gone = {}, {}
  for place = 1, #standing do
    if standing[place] then
      local _, _, choice = parts(standing[place])
      moves[choice] = (moves[choice] or 0) - 1
      gone[#gone + 1] = poll.users[first + place - 1]
    end
  end
  if #gone > 0 then
    call('HDEL', vote, unpack(gone))
    move_tally(tally, moves)
  end
end

local function cast(poll, first, last)
  local standing = call('HMGET', poll.vote, unpack(poll.users, first, last))
  local verified = {}
  if not poll.verified then
    verified = call('HMGET', poll.other[1], unpack(poll.users, first, last))
  elseif call('EXISTS', poll.other[1]) == 1 then
    withdraw_unverified(poll, first, last)
  end
  local users, votes, moves, changed, size = poll.users, poll.votes, {}, {}, 0
  for index = first, last do
    local before, after = standing[index - first + 1], votes[index]
    if not verified[index - first + 1] and (not before or wins(after, before)) then
      changed[size + 1], changed[size + 2], size = users[index], after, size + 2
      local choice = sub(after, find(after, ':', 1, true) + ID_LENGTH + 2)
      moves[choice] = (moves[choice] or 0) + 1
      if before then
        local _, _, old = parts(before)
        moves[old] = (moves[old] or 0) - 1
      end
    end
  end
  if #changed > 0 then
    call('HSET', poll.vote, unpack(changed))
  end
  move_tally(poll.tally, moves)
end

-- Votes that were taken or left out by other times than the counts so far leave a gap.
for _, basis in ipairs(batch.bases) do
  local rules, closed_ms, last_ms = unpack(call('HMGET', basis.key, 'rules', 'closed_ms', 'last_ms'))
  if (rules or '') ~= basis.rules or (closed_ms or '') ~= basis.closed_ms then
    call('HSET', basis.key, 'gap', 'times')
    call('HDEL', basis.key, 'owner')
  end
  if tonumber(batch.last_ms) > tonumber(last_ms or 0) then
    call('HSET', basis.key, 'last_ms', batch.last_ms)
  end
end

for _, poll in ipairs(batch.polls) do
  if batch.owner or call('EXISTS', poll.past) == 0 then -- without its ballots, a past show would count a viewer twice
    for first = 1, #poll.users, CHUNK do
      cast(poll, first, math.min(first + CHUNK - 1, #poll.users))
    end
  end
end

if batch.gap then
  call('HSET', batch.gap.key, batch.gap.from, batch.gap.to)
  call('HSET', 'tally:/upsets', 'losses', batch.gap.name)
end
if KEYS[1] then
  call('SET', KEYS[1], batch.to)
end
return {1, '', #batch.members - repeated, repeated}
